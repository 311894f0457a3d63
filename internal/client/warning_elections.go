package client

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/config"
	"ottla/internal/health"
)

// UncleanWarnings returns the warnings of a plan of unclean elections.
func UncleanWarnings(ctx context.Context, cl *kgo.Client, plan []Election) (Warnings, error) {
	meta, err := MetadataOf(ctx, cl, []string{config.TransactionsTopic})
	if err != nil {
		return nil, err
	}
	var kafka []int32
	if len(meta.Topics) != 1 || meta.Topics[0].ErrorCode != kerr.UnknownTopicOrPartition.Code {
		kafka = kafkaNodes(statusRequest{controllers: true}.ask(ctx, cl, BrokerIDs(meta)))
	}
	return uncleanWarnings(plan, kafka), nil
}

// kafkaNodes returns the nodes that answer without a status.
func kafkaNodes(answers health.Answers) []int32 {
	answers.AddControllers()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(answers)), func(id int32) bool { return answers[id] != health.Answer{} })
}

func uncleanWarnings(plan []Election, kafka []int32) (all Warnings) {
	elected, lost := TopicCounts{}, map[string]int64{}
	for _, e := range plan {
		if e.Candidate >= 0 {
			elected[e.Topic]++
		}
		if e.Loss != nil {
			lost[e.Topic] += e.Loss.Offsets
		}
	}
	for _, topic := range elected.topics() {
		w := Warning{Code: RecordsLost, Topic: topic, Records: lost[topic], Unknown: lost[topic] == 0}
		all = append(all, w.Saying("in %s of %s, an unclean election loses the acknowledged records that the new leader lacks, "+
			"so committed transactions may lose a part and deleted keys may return", CountOf(elected[topic], "partition"), topic))
		if w = (Warning{Code: AbortedRecordsExposed, Topic: topic, Unknown: true}); len(kafka) > 0 {
			all = append(all, w.Saying("aborted records of %s may become committed, and a commit may lose records there, "+
				"because node %d runs Apache Kafka. Run Ottla on all nodes first, if you can", topic, kafka[0]))
		}
	}
	return all
}
