package mirror

import (
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/service"
)

const leaderEpoch = 3

var (
	topicID, sourceTopicID = metadata.UUID{1}, metadata.UUID{2}

	idHere, idThere = metadata.FormatUUID(topicID), metadata.FormatUUID(sourceTopicID)
)

// topicView has the topic "t" with one partition, and pairs of configs. Without a phase the mirror does not write it.
func topicView(t *testing.T, phase config.MirrorPhase, n note, configs ...string) view {
	records := []metadata.Message{&metadata.TopicRecord{Name: "t", TopicID: topicID}, partitionRecord(0)}
	if phase != "" {
		configs = append(configs, config.MirrorName, "m", config.MirrorState, string(phase))
	}
	for i := 0; i < len(configs); i += 2 {
		records = append(records, &metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "t", Name: configs[i], Value: &configs[i+1]})
	}
	return view{&state{notes: map[string]*note{"t": &n}, names: []string{"t"}}, "m", metadata.Empty()}.with(t, records...)
}

func partitionRecord(id int32) metadata.Message {
	p := metadata.NewPartitionRecord()
	p.TopicID, p.PartitionID, p.LeaderEpoch, p.PartitionEpoch = topicID, id, leaderEpoch, leaderEpoch
	p.Leader, p.Replicas, p.ISR, p.Directories = 1, []int32{1}, []int32{1}, make([]metadata.UUID, 1)
	return p
}

func (v view) with(t *testing.T, records ...metadata.Message) view {
	t.Helper()
	img, _, err := v.img.Apply(records, v.img.Offset+int64(len(records)), 1)
	if err != nil {
		t.Fatal(err)
	}
	return view{v.state, v.name, img}
}

func cutsAt(offsets ...int64) (cuts []link.Cut) {
	for _, offset := range offsets {
		cuts = append(cuts, link.Cut{Offset: offset})
	}
	return cuts
}

// idleMirror has only a config and a clock.
func idleMirror(t *testing.T) *mirror {
	c, err := config.Load(config.Sources{})
	if err != nil {
		t.Fatal(err)
	}
	return &mirror{Service: &Service{host: service.Host{Router: new(service.Router), Config: func() *config.Broker { return c }, Now: time.Now}}}
}
