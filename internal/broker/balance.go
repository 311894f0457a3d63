package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync/atomic"
	"time"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/service"
	"ottla/internal/storage"
	"ottla/internal/xsync"
)

// loadReport carries a controller.LoadReport, and a controller.LoadAnswer as JSON. Brokers push
// it, because a dedicated controller has no login for their listener.
const loadReport service.Kind = 1

// balancing is a node's part in balancing.
type balancing struct {
	balancer *controller.Balancer
	// status is the controller's answer to the last report, or nil.
	status atomic.Pointer[health.Balance]
	// roomiest is the log dir whose disk the last report has offered for moves, or nil.
	roomiest atomic.Pointer[storage.Dir]
}

func (n *Node) openBalancer(context.Context) error {
	b := controller.NewBalancer(n.controller, n.config.Load)
	n.balancing.balancer = b
	n.router.Handle(loadReport.ControllerRoute(), func(_ context.Context, body []byte) ([]byte, error) {
		answer, err := b.Report(body)
		if err != nil {
			return nil, err
		}
		return json.Marshal(answer)
	})
	return nil
}

func (n *Node) startBalancing(ctx context.Context) {
	if n.static.ControllerRole {
		n.background.Go(func() { n.balancing.balancer.Run(ctx) })
	}
	if n.static.BrokerRole {
		n.background.Go(func() { n.reportLoads(ctx) })
	}
}

// reportLoads reports at the controller's pace until ctx is done. It balances the log dirs in the same rounds.
func (n *Node) reportLoads(ctx context.Context) {
	var meter trafficMeter
	var dirs dirBalancer
	var last controller.LoadAnswer
	for xsync.Sleep(ctx, cmp.Or(last.Interval, n.config.Load().Balance.Interval)) {
		answer, err := n.reportLoad(ctx, &meter, last)
		if err != nil {
			n.env.Log.Debug("the load is not reported", "error", err)
		} else {
			last = answer
		}
		n.balancing.status.Store(answer.Status)
		if answer.Status != nil && answer.Status.Mode == string(config.BalanceFull) {
			n.balanceDirs(&dirs, answer.DiskPercent)
		}
	}
}

// reportLoad sends nothing if this is the only broker and has one log dir, or if the controller would not understand it.
func (n *Node) reportLoad(ctx context.Context, meter *trafficMeter, last controller.LoadAnswer) (answer controller.LoadAnswer, _ error) {
	img, self := n.controller.Image(), n.static.NodeID
	to, err := n.router.Controller()
	if err != nil {
		return answer, err
	}
	if len(slices.Collect(img.Brokers())) < 2 && len(n.static.LogDirs) < 2 || to != self && !controller.TakesReports(img, to) {
		return answer, nil
	}
	body := loadReport.Prefix()
	if !last.Off {
		report := controller.LoadReport{Broker: self, Epoch: n.epoch, Replicas: n.replicaLoads(img, meter)}
		report.Disks, report.Spare = n.offerDisks(cmp.Or(last.DiskPercent, n.config.Load().Balance.DiskPercent))
		body = report.AppendTo(body)
	}
	text, err := n.router.Ask(ctx, to, loadReport.ControllerRoute(), body)
	if err != nil {
		return answer, err
	}
	err = json.Unmarshal(text, &answer)
	return answer, err
}

func (n *Node) replicaLoads(img *metadata.Image, meter *trafficMeter) (loads []controller.ReplicaLoad) {
	meter.begin(n.env.Elapsed())
	for log := range n.storage.All() {
		tp := log.TP()
		t, size := img.TopicByID(tp.TopicID), log.Size()
		if size == 0 || t == nil || t.Partition(tp.Partition) == nil || !slices.Contains(t.Partition(tp.Partition).Replicas, n.static.NodeID) {
			continue
		}
		load := controller.ReplicaLoad{Topic: t.ID, Partition: tp.Partition, Bytes: size}
		if slices.Contains(t.Partition(tp.Partition).ISR, n.static.NodeID) { // catching up is no traffic of producers
			end := log.EndOffset()
			load.Traffic = meter.measure(tp, end, float64(size)/float64(max(1, end-log.LocalStartOffset())))
		}
		loads = append(loads, load)
	}
	slices.SortFunc(loads, func(a, b controller.ReplicaLoad) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), slices.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
	})
	return loads[:min(len(loads), controller.MaxReportedReplicas)]
}

// trafficSamples is about the number of reports over which traffic is averaged.
const trafficSamples = 10

// trafficMeter estimates what producers write from the growth of the logs. That costs an append
// nothing, and followers know it too, so it outlasts a change of leader.
type trafficMeter struct {
	at, span   time.Duration
	last, next map[storage.TopicPartition]trafficSample
}

type trafficSample struct {
	end   int64
	count int
	rate  float64 // bytes per second
}

// begin starts a round of measurements, and forgets the partitions that the last one left out.
func (m *trafficMeter) begin(now time.Duration) {
	m.at, m.span = now, max(now-m.at, time.Millisecond)
	m.last, m.next = m.next, make(map[storage.TopicPartition]trafficSample, len(m.next))
}

func (m *trafficMeter) measure(tp storage.TopicPartition, end int64, recordBytes float64) int64 {
	s, known := m.last[tp]
	if known {
		s.count = min(s.count+1, trafficSamples)
		s.rate += (float64(max(0, end-s.end))*recordBytes/m.span.Seconds() - s.rate) / float64(s.count)
	}
	s.end = end
	m.next[tp] = s
	return int64(s.rate)
}
