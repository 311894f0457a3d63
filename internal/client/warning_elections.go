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
	var older []int32
	if len(meta.Topics) != 1 || meta.Topics[0].ErrorCode != kerr.UnknownTopicOrPartition.Code {
		older = decidingNoTransactions(statusRequest{controllers: true}.ask(ctx, cl, BrokerIDs(meta)))
	}
	return uncleanWarnings(plan, older), nil
}

// decidingNoTransactions returns the nodes that run Apache Kafka or a release up to 0.5.0.
func decidingNoTransactions(answers health.Answers) []int32 {
	answers.AddControllers()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(answers)), func(id int32) bool {
		a := answers[id]
		return a.Failure != "" || a.Status != nil && a.Status.FencesProducers
	})
}

func uncleanWarnings(plan []Election, older []int32) (all Warnings) {
	elected := TopicCounts{}
	for _, e := range plan {
		if e.Candidate >= 0 {
			elected[e.Topic]++
		}
	}
	for _, topic := range elected.topics() {
		w := Warning{Code: RecordsLost, Topic: topic, Unknown: true}
		all = append(all, w.Saying("in %s of %s, an unclean election loses the acknowledged records that the new leader lacks, "+
			"so committed transactions may lose a part and deleted keys may return", CountOf(elected[topic], "partition"), topic))
		if w.Code = AbortedRecordsExposed; len(older) > 0 {
			all = append(all, w.Saying("aborted records of %s may become committed, and a commit may lose records there, "+
				"because node %d runs Apache Kafka or a release up to 0.5.0. Upgrade all nodes first, if you can", topic, older[0]))
		}
	}
	return all
}
