package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"ottla/internal/metadata"
	"ottla/internal/record"
)

// changes are what the controller has decided in a round. They are read from the metadata log
// afterwards: that misses none, costs the round nothing, and is the same for Kafka.
type changes struct {
	demotions     float64
	isrs, leaders float64 // one for each partition and change
}

// changesIn takes the highest counts among the data folders, because a node may be behind.
func changesIn(dirs []string, from, to time.Time) (most changes, _ error) {
	for _, dir := range dirs {
		records, err := metadataRecords(dir, from, to)
		if err != nil {
			return most, fmt.Errorf("the metadata log in %s: %w", dir, err)
		}
		c := countChanges(records)
		most = changes{max(most.demotions, c.demotions), max(most.isrs, c.isrs), max(most.leaders, c.leaders)}
	}
	return most, nil
}

func countChanges(records []metadata.Message) (c changes) {
	demoted := map[int32]bool{}
	for _, m := range records {
		switch m := m.(type) {
		case *metadata.RegisterBrokerRecord:
			is := (&metadata.Broker{Features: m.Features}).Sickness().Demoted
			if is && !demoted[m.BrokerID] {
				c.demotions++
			}
			demoted[m.BrokerID] = is
		case *metadata.PartitionChangeRecord:
			if m.ISR != nil {
				c.isrs++
			}
			if m.Leader != metadata.NewPartitionChangeRecord().Leader {
				c.leaders++
			}
		}
	}
	return c
}

// metadataRecords returns those that were written between two times.
func metadataRecords(dir string, from, to time.Time) (list []metadata.Message, _ error) {
	segments, _ := filepath.Glob(filepath.Join(dir, "__cluster_metadata-0", "*.log")) // the pattern is valid
	codecs := record.NewCodecs()
	for _, name := range segments {
		content, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		// The node still runs, so the last batch may be incomplete.
		for batch, rest, err := record.Next(content); err == nil; batch, rest, err = record.Next(rest) {
			if at := time.UnixMilli(batch.MaxTimestamp()); batch.IsControl() || at.Before(from) || at.After(to) {
				continue
			}
			for r, err := range batch.Records(codecs) {
				if err != nil {
					return nil, err
				}
				m, err := metadata.ParseValue(r.Value)
				if err != nil {
					return nil, err
				}
				list = append(list, m)
			}
		}
	}
	return list, nil
}
