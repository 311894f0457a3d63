package schemaregistry_test

import (
	"crypto/md5"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/record"
	"ottla/internal/schemaregistry/format"
	"ottla/ottlatest"
)

// TestBrokerValidates produces batches to a node without an HTTP listener. Another
// registry adds the schemas, each just before it is needed.
func TestBrokerValidates(t *testing.T) {
	seed := kgo.SeedBrokers(ottlatest.Start(t).Addr())
	r, client := open(t, time.Now, seed), newClient(t, seed)
	with := func(id int32, payload ...byte) []byte { return append(format.Prefix(id), payload...) }
	guid := md5.Sum([]byte(`"int"`))
	header := []record.Header{{Key: []byte(format.ValueHeader), Value: append([]byte{1}, guid[:]...)}}
	const (
		values   = "confluent.value.schema.validation=true "
		strategy = "confluent.value.subject.name.strategy="
		integer  = "/versions `\"int\"`"
		messages = "/versions {\"schemaType\":\"PROTOBUF\",\"schema\":`package p; message A {} message B {}`}"
	)
	for _, c := range []struct {
		topic, configs string
		before         []string
		records        []record.Record
		faults         []string
	}{
		{"off", "", nil, []record.Record{{Value: []byte("text")}}, nil},
		{"empty", values, nil, []record.Record{{Value: with(1)}}, []string{"0 The value has schema 1: it is not registered for this topic"}},
		{"good", values, []string{"POST /subjects/good-value" + integer},
			[]record.Record{{Key: []byte("text"), Value: with(1, 2, 2)}, {}, {Value: []byte{2}, Headers: header}}, nil},
		{"keys", "confluent.key.schema.validation=true", []string{"POST /subjects/keys-value" + integer},
			[]record.Record{{Value: []byte("text")}, {Key: []byte{}}, {Key: with(1)}},
			[]string{"1 The key does not start with a schema id", "2 The key has schema 1: it is not registered under subject keys-key"}},
		{"deleted", values, []string{"POST /subjects/deleted-value" + integer, "DELETE /subjects/deleted-value"},
			[]record.Record{{Value: with(1)}}, []string{"0 The value has schema 1: it is not registered under subject deleted-value"}},
		{"data", values + "ottla.schema.payload.validation=true", []string{"POST /subjects/data-value" + integer},
			[]record.Record{{Value: with(1, 2)}, {Value: with(1, 2, 2, 2)}}, []string{"1 The value does not fit schema 1: 2 bytes follow the value"}},
		{"named", values + strategy + "io.confluent.kafka.serializers.subject.RecordNameStrategy", []string{"POST /subjects/p.A" + messages},
			[]record.Record{{Value: with(2, 0)}, {Value: with(2, 2, 2)}}, []string{"1 The value has schema 2: it is not registered under subject p.B"}},
		{"both", values + strategy + "TopicRecordNameStrategy", []string{"POST /subjects/both-p.B" + messages},
			[]record.Record{{Value: with(2, 0)}, {Value: with(2, 2, 2)}}, []string{"0 The value has schema 2: it is not registered under subject both-p.A"}},
	} {
		configs := map[string]*string{}
		for _, config := range strings.Fields(c.configs) {
			name, value, _ := strings.Cut(config, "=")
			configs[name] = &value
		}
		topic, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, configs, c.topic)
		check(t, err)
		// The broker may refresh its state between these requests. The record with an
		// unknown id below makes it read them all.
		for _, line := range c.before {
			expect(t, r, line, "200 ")
		}
		produce := func(records ...record.Record) kmsg.ProduceResponseTopicPartition {
			builder := record.NewBuilder(record.BuilderOptions{Compression: record.Snappy, Codecs: record.NewCodecs()})
			for _, r := range records {
				builder.Append(time.Now().UnixMilli(), r.Key, r.Value, r.Headers...)
			}
			batch, err := builder.Build()
			check(t, err)
			request := kmsg.NewPtrProduceRequest()
			request.Topics = []kmsg.ProduceRequestTopic{{Topic: c.topic, TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
			response, err := request.RequestWith(t.Context(), client.SeedBrokers()[0])
			check(t, err)
			return response.Topics[0].Partitions[0]
		}
		if len(c.before) > 1 {
			produce(record.Record{Value: with(99)})
		}
		result := produce(c.records...)
		var faults []string
		for _, e := range result.ErrorRecords {
			faults = append(faults, fmt.Sprint(e.RelativeOffset, " ", *e.ErrorMessage))
		}
		code, written := int16(0), len(c.records)
		if c.faults != nil {
			code, written = kerr.InvalidRecord.Code, 0
		}
		if result.ErrorCode != code || !slices.Equal(faults, c.faults) {
			t.Errorf("%s: error %d with %q, want %d with %q", c.topic, result.ErrorCode, faults, code, c.faults)
		}
		if next := produce(record.Record{}).BaseOffset; next != int64(written) {
			t.Errorf("%s: %d records were written, want %d", c.topic, next, written)
		}
	}
}

func describesAll(string) bool { return true }

func TestValidationQuotesOnlyWhatItsReaderMayDescribe(t *testing.T) {
	r := open(t, time.Now, kgo.SeedBrokers(ottlatest.Start(t).Addr())).BePatient()
	expect(t, r, "POST /subjects/Secret/versions `"+`{"type":"record","name":"Secret","fields":[{"name":"SecretField","type":"int"}]}`+"`", "200 ")
	expect(t, r, `POST /subjects/t-value/versions {"schema":"[\"Secret\"]","references":[{"name":"Secret","subject":"Secret","version":1}]}`, "200 ")
	for _, c := range []struct {
		rule  config.SchemaRule
		value []byte
		want  string
	}{
		{config.SchemaRule{Strategy: config.TopicRecordNameStrategy}, format.Prefix(1), "not registered for this topic"},
		{config.SchemaRule{Strategy: config.RecordNameStrategy}, format.Prefix(1), "details are left out"},
		{config.SchemaRule{Strategy: config.TopicNameStrategy}, append(format.Prefix(2), 0), "details are left out"},
	} {
		c.rule.Enabled = true
		refusal := func(describes func(string) bool) string {
			records := func(yield func(record.Record, error) bool) { yield(record.Record{Value: c.value}, nil) }
			return fmt.Sprint(r.Validate(t.Context(), "t", config.SchemaValidation{Value: c.rule, Payloads: true}, records, describes))
		}
		whole, short := refusal(describesAll), refusal(func(topic string) bool { return topic == "t" })
		if strings.Contains(whole, c.want) || !strings.Contains(short, c.want) || strings.Contains(short, "Secret") {
			t.Errorf("%+v: %q with all rights, and %q without", c.rule, whole, short)
		}
	}
}
