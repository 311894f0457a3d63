package sites

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/client"
	"ottla/internal/mirror/link"
)

// settingsTopic names an empty topic that has the settings of another while a Reversal creates that again.
// So they outlive the command's process.
func settingsTopic(topic string) string {
	return fmt.Sprintf("%.200s%ssettings-%08x", topic, link.SavedInfix, crc32.ChecksumIEEE([]byte(topic)))
}

// keptSettings returns those that an earlier attempt has left, or nil.
func (r *Reversal) keptSettings(ctx context.Context, topic string) (*client.NewTopics, error) {
	name := settingsTopic(topic)
	meta, err := client.MetadataOf(ctx, r.Old, []string{name})
	if err != nil || len(meta.Topics) != 1 || len(meta.Topics[0].Partitions) == 0 {
		return nil, err
	}
	configs, err := kadm.NewClient(r.Old).DescribeTopicConfigs(ctx, name)
	described, missing := configs.On(name, nil)
	if err := cmp.Or(err, missing, described.Err); err != nil {
		return nil, fmt.Errorf("the settings of %s in the topic %s: %w", topic, name, err)
	}
	partitions := meta.Topics[0].Partitions
	return &client.NewTopics{
		Names: []string{topic}, Partitions: int32(len(partitions)), ReplicationFactor: int16(len(partitions[0].Replicas)),
		Configs: lastingConfigs(configs, name), Timeout: r.Timeout,
	}, nil
}

// finishRecreations creates the topics that an earlier attempt has only deleted.
func (r *Reversal) finishRecreations(ctx context.Context, hold link.Command) error {
	exist, errNew := topicIDs(ctx, r.New)
	old, errOld := topicIDs(ctx, r.Old)
	for _, name := range slices.Sorted(maps.Keys(exist)) {
		if old[name] != "" || old[settingsTopic(name)] == "" || !hold.Settings.SelectsTopic(name) {
			continue
		}
		own, err := r.keptSettings(ctx, name)
		if own != nil {
			err = r.recreate(ctx, &tail{SavedTopic: &SavedTopic{Topic: name}, own: own}, hold)
		}
		if err != nil {
			return fmt.Errorf("topic %s: %w", name, err)
		}
	}
	return cmp.Or(errNew, errOld)
}
