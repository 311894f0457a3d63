package controller

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// link is a leader's wait for a follower, as far as neither has an excuse.
type link struct {
	leader, follower int32
	wait             time.Duration
}

func (l link) has(broker int32) bool { return l.leader == broker || l.follower == broker }

type links []link

// noteSenders is called before heard is set.
func (s *symptoms) noteSenders(leaders []int32, now time.Duration) {
	maps.DeleteFunc(s.received, func(_ int32, at time.Duration) bool { return now-at > silentTime })
	for _, id := range leaders {
		if s.received == nil {
			s.received = map[int32]time.Duration{}
		}
		s.received[id] = s.heard
	}
}

// links returns those between brokers that both report.
func (c cluster) links(now time.Duration) (all links) {
	for id, leader := range c {
		for _, f := range leader.status.Followers {
			follower := c[f.Broker]
			if !leader.current(now) || !follower.current(now) {
				continue
			}
			// A follower that has died since its last heartbeat must not inherit partitions.
			wait := f.Wait - max(0, leader.heard-follower.heard-silentTime/4)
			all = append(all, link{id, f.Broker, min(wait, now-max(leader.excused, follower.excused, follower.received[id]))})
		}
	}
	return all
}

// blame returns the brokers that explain the links that are down:
//
//  1. A broker that is sick already explains its links.
//  2. Of the others, it is the one that has lost the most peers. So a leader that has lost
//     all its followers goes, and they stay.
//  3. Between two, it is the follower: clients reach the leader, and it has the newest records.
//  4. It is nobody unless most other links pass records without delay.
func (ls links) blame(sick func(broker int32) bool) (blamed []int32) {
	var rest links
	for _, l := range ls {
		switch {
		case !sick(l.leader) && !sick(l.follower):
			rest = append(rest, l)
		case l.wait < silentTime:
		case sick(l.follower):
			blamed = append(blamed, l.follower)
		default:
			blamed = append(blamed, l.leader)
		}
	}
	if worst, found := rest.worst(); found && rest.othersPass(worst) {
		blamed = append(blamed, worst)
	}
	return blamed
}

// worst does steps 2 and 3.
func (ls links) worst() (broker int32, found bool) {
	peers, follows, down := map[int32][]int32{}, map[int32]int{}, map[int32]bool{}
	for _, l := range ls {
		if l.wait >= silentTime/2 {
			peers[l.leader] = union(peers[l.leader], []int32{l.follower})
			peers[l.follower] = union(peers[l.follower], []int32{l.leader})
			follows[l.follower]++
		}
		if l.wait >= silentTime {
			down[l.leader], down[l.follower] = true, true
		}
	}
	if len(down) == 0 {
		return 0, false
	}
	return slices.MaxFunc(slices.Collect(maps.Keys(down)), func(a, b int32) int {
		return cmp.Or(cmp.Compare(len(peers[a]), len(peers[b])), cmp.Compare(follows[a], follows[b]), cmp.Compare(a, b))
	}), true
}

// othersPass does step 4.
func (ls links) othersPass(broker int32) bool {
	others, delayed := 0, 0
	for _, l := range ls {
		if l.has(broker) {
			continue
		}
		others++
		if l.wait > 0 {
			delayed++
		}
	}
	return 2*delayed < max(others, 1)
}
