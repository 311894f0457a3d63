package damage

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/interop/migration"
	"ottla/interop/target"
)

// TestRollback lets the previous release and Apache Kafka delete and rewrite segments. The present
// release must not take that for damage, whether that program was stopped or killed.
func TestRollback(t *testing.T) {
	t.Run(target.PreviousRelease, func(t *testing.T) {
		c := newCluster(t)
		c.rollBack(migration.Ottla, target.Release(t, target.PreviousRelease))
	})
	t.Run("kafka", func(t *testing.T) { newCluster(t).rollBack(migration.Kafka, "") })
}

func (c *cluster) rollBack(kind target.Kind, program string) {
	start := func(kind target.Kind, program string) {
		for _, n := range c.Nodes {
			n.Program = program
			n.Set("log.flush.start.offset.checkpoint.interval.ms=300")
			n.Set(fmt.Sprint("controlled.shutdown.enable=", kind != migration.Kafka)) // Kafka's last node would wait for a quorum
		}
		c.Start(kind, c.Nodes...)
		c.AwaitISRs()
	}
	for _, end := range []func(...*migration.Node){c.Stop, c.Kill} {
		c.Stop(c.Nodes...)
		c.wantNoRepair(c.Nodes...)
		start(kind, program)
		c.verify()
		c.compact()
		c.expire("plain")
		c.write()
		c.Eventually("the trim on all disks", c.trimSaved)
		end(c.Nodes...)
		start(migration.Ottla, "")
		for _, n := range c.Nodes {
			c.lead(n)
			c.verify()
			c.write()
		}
		c.Eventually("health", c.healthy)
	}
	c.wantNoRepair(c.Nodes...)
}

// trimSaved returns an error while a kill would undo the last trim. Kafka saves log starts only periodically,
// and only those that are above the base of the first segment.
func (c *cluster) trimSaved() error {
	start := slices.Min(slices.Collect(maps.Keys(c.want["trimmed"])))
	for _, n := range c.Nodes {
		saved, _ := os.ReadFile(filepath.Join(n.LogDirs[0], "log-start-offset-checkpoint")) // it may not exist yet
		segments, err := filepath.Glob(filepath.Join(n.LogDirs[0], "trimmed-0", "*.log"))
		c.check(err)
		atBase := len(segments) > 0 && filepath.Base(segments[0]) == fmt.Sprintf("%020d.log", start)
		if !atBase && !bytes.Contains(saved, fmt.Appendf(nil, "trimmed 0 %d\n", start)) {
			return fmt.Errorf("%v has not saved the start %d", n, start)
		}
	}
	return nil
}

// compact writes until no node has a replaced value of the earlier rounds.
func (c *cluster) compact() {
	value := fmt.Appendf(nil, "%s-round-%d-4", replaced, c.rounds)
	c.Eventually("compaction", func() error {
		c.write()
		return c.findInSegments("compacted", value)
	})
}

// expire lets retention delete all records of a topic. A program may keep the newer files for a while,
// so it waits only for the oldest record to leave all disks.
func (c *cluster) expire(topic string) {
	offsets := slices.Sorted(maps.Keys(c.want[topic]))
	oldest := []byte(c.want[topic][offsets[0]])
	c.setRetention(topic, time.Millisecond)
	c.Eventually("retention", func() error {
		starts, err := c.admin.ListStartOffsets(c.t.Context(), topic)
		if start := starts[topic][0].Offset; err != nil || start <= slices.Max(offsets) {
			return errors.Join(err, fmt.Errorf("%s starts at %d", topic, start))
		}
		return c.findInSegments(topic, oldest)
	})
	clear(c.want[topic])
	c.setRetention(topic, time.Hour)
	c.awaitRetention(topic, time.Hour)
}

// findInSegments returns an error that names a segment which has a value.
func (c *cluster) findInSegments(topic string, value []byte) error {
	for _, n := range c.Nodes {
		names, err := filepath.Glob(filepath.Join(n.LogDirs[0], topic+"-0", "*.log"))
		c.check(err)
		for _, name := range names {
			if content, err := os.ReadFile(name); err != nil || bytes.Contains(content, value) {
				return fmt.Errorf("%s is still there", name)
			}
		}
	}
	return nil
}

// awaitRetention asks each node, because one that lags would delete the next records too.
func (c *cluster) awaitRetention(topic string, d time.Duration) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{"retention.ms"}}}
	for _, n := range c.Nodes {
		c.Eventually("the retention on each node", func() error {
			resp, err := n.Request(req)
			if err != nil {
				return err
			}
			if got := resp.(*kmsg.DescribeConfigsResponse).Resources[0].Configs; len(got) == 0 || *got[0].Value != fmt.Sprint(d.Milliseconds()) {
				return fmt.Errorf("%v has the former one", n)
			}
			return nil
		})
	}
}
