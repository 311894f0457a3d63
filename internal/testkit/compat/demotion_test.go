package compat

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// storeDemotion lets a broker lose its session twice, so that the controller demotes it.
func storeDemotion(s *shell, nodes []*exec.Cmd) {
	var quorum struct{ Leader int }
	check(s.t, json.Unmarshal([]byte(s.must("quorum describe --format json")), &quorum))
	victim := nodes[0] // the shell talks to the last node
	if quorum.Leader == 1 {
		victim = nodes[1]
	}
	signal := func(name string, brokers int) {
		check(s.t, exec.Command("kill", name, strconv.Itoa(victim.Process.Pid)).Run())
		s.awaitMetadata(func(m *kmsg.MetadataResponse) error {
			if len(m.Brokers) != brokers {
				return fmt.Errorf("%d brokers after kill %s", len(m.Brokers), name)
			}
			return nil
		})
	}
	for range 2 {
		signal("-STOP", len(nodes)-1)
		signal("-CONT", len(nodes))
	}
	s.awaitFinding("demoted")
}

// checkNoDemotion waits until every replica is in sync: a restart ends a demotion.
func checkNoDemotion(s *shell) {
	s.awaitMetadata(func(m *kmsg.MetadataResponse) error {
		for _, topic := range m.Topics {
			for _, p := range topic.Partitions {
				if len(p.ISR) != len(p.Replicas) {
					return fmt.Errorf("%s-%d has the ISR %v", *topic.Topic, p.Partition, p.ISR)
				}
			}
		}
		return nil
	})
}
