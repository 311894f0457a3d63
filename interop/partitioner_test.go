package interop

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/IBM/sarama"

	"ottla/interop/target"
)

// TestPartitioners lets each real client and `ottla produce` write the same keys, and compares their partitions.
func TestPartitioners(t *testing.T) {
	binary, err := target.Binary()
	if err != nil {
		t.Fatal(err)
	}
	broker := target.Start(t, target.Options{Kind: target.Default()})
	run := func(t *testing.T, input, program, args string) []string {
		cmd := exec.CommandContext(callContext(t), program, append(strings.Fields(args), "-b", broker.Addr)...)
		cmd.Stdin = strings.NewReader(input)
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s %s: %v", program, args, err)
		}
		return strings.Fields(string(out))
	}
	var keys []string
	for i := range 200 {
		keys = append(keys, fmt.Sprint(strings.Repeat("ü", i%5), i))
	}
	lines := strings.Join(keys, ":v\n") + ":v\n"
	for partitioner, write := range map[string]func(t *testing.T, topic string){
		"java": func(t *testing.T, topic string) {
			run(t, lines, target.Program(t, "kcat"), "-P -K : -X partitioner=murmur2_random -t "+topic)
		},
		"librdkafka": func(t *testing.T, topic string) { run(t, lines, target.Program(t, "kcat"), "-P -K : -t "+topic) },
		"sarama":     func(t *testing.T, topic string) { writeKeysWithSarama(t, broker.Addr, topic, keys) },
	} {
		t.Run(partitioner, func(t *testing.T) {
			run(t, "", binary, "topic create -p 7 "+partitioner)
			write(t, partitioner)
			run(t, lines, binary, "produce -K : --partitioner "+partitioner+" "+partitioner)
			places := run(t, "", binary, `consume -e -f %k@%p\n `+partitioner)
			records := len(places)
			slices.Sort(places)
			if places = slices.Compact(places); records != 2*len(keys) || len(places) != len(keys) {
				t.Errorf("%d records of %d keys are in %d places", records, len(keys), len(places))
			}
		})
	}
}

func writeKeysWithSarama(t *testing.T, addr, topic string, keys []string) {
	cfg := sarama.NewConfig()
	cfg.Version, cfg.Producer.Return.Successes = sarama.MaxVersion, true
	producer, err := sarama.NewSyncProducer([]string{addr}, cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	var messages []*sarama.ProducerMessage
	for _, key := range keys {
		messages = append(messages, &sarama.ProducerMessage{Topic: topic, Key: sarama.StringEncoder(key), Value: sarama.StringEncoder("v")})
	}
	if err := producer.SendMessages(messages); err != nil {
		t.Fatal(err)
	}
}
