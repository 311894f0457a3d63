package backup

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/replica"
)

// Status is the state of the cluster's backup, as one broker knows it.
type Status struct {
	Enabled bool
	// Age is the time since the newest point was last seen to equal the cluster, so it stays
	// small while the cluster is idle. Unless Known, it counts from the start of this broker.
	Known bool
	Age   time.Duration
	// Problem says why points are overdue, if they are.
	Problem string
}

// news is what a broker has heard from the writer.
type news struct {
	known   bool
	current time.Duration // the Elapsed from which the age counts
	problem string
}

// overdue is the age at which points are overdue, in intervals.
const overdue = 6

// Status does no I/O. s may be nil.
func (s *Service) Status() Status {
	if s == nil || !s.o.Config.BrokerRole {
		return Status{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !controller.BackupEnabled(s.o.Image()) {
		s.news = news{current: s.o.Elapsed()}
		return Status{}
	}
	status := Status{Enabled: true, Known: s.news.known, Age: s.o.Elapsed() - s.news.current}
	if status.Age > overdue*s.o.Config.Backup.Interval {
		status.Problem = cmp.Or(s.news.problem, "the bucket is slow, or the leader of "+metadata.TierTopic+" does not report")
	}
	return status
}

// newsRequest is followed by the text of the last attempt's error.
type newsRequest struct {
	Known bool
	Age   time.Duration
	// Ending says that the next series begins soon, which packs all tails again.
	Ending bool
}

// announce tells all brokers the outcome of an attempt.
func (w *writer) announce(ctx context.Context, began time.Duration, failure error) {
	req, problem := newsRequest{Known: true, Age: w.o.Elapsed() - began}, ""
	if status := w.Status(); failure != nil {
		req.Known, req.Age, problem = status.Known, status.Age, failure.Error()
		if status.Problem != "" {
			w.o.Log.Warn("no complete restore point can be made", "for", status.Age.Round(time.Second), "error", failure)
		} else {
			w.o.Log.Debug("a restore point is tried again", "error", failure)
		}
	}
	if w.endsWithin(1) && !w.series.ending {
		req.Ending, w.series.ending = true, true
	}
	bodies := map[int32][]byte{}
	for b := range w.o.Image().Brokers() {
		if !b.Fenced {
			bodies[b.ID] = append(appendValue([]byte{kindNews}, req), problem...)
		}
	}
	_ = eachBroker(bodies, func(broker int32, body []byte) error { // a broker without news reports that
		_, err := w.ask(ctx, broker, askTimeout, body)
		return err
	})
}

func (s *Service) serveNews(r *kbin.Reader) error {
	req := readValue[newsRequest](r)
	if req.Ending {
		s.uploadLongTails()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if current := s.o.Elapsed() - req.Age; req.Known && (!s.news.known || current > s.news.current) {
		s.news.known, s.news.current = true, current
	}
	s.news.problem = string(r.Src)
	return r.Complete()
}

// uploadLongTails lets the heads take what is worth an object of its own.
func (s *Service) uploadLongTails() {
	for p := range s.o.Replicas.All() {
		if head, ok := s.tier.Head(p); ok && p.Leads(replica.NoEpoch) == nil {
			if bytes, _ := p.Log().BytesFrom(head.End); bytes >= pieceBytes {
				s.tier.UploadNow(p)
			}
		}
	}
}
