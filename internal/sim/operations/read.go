package operations

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file reads with single requests. A consumer would cost more, and cannot tell that it has all.

var decompressor = kgo.DefaultDecompressor()

// listTopics returns those that a user may describe.
func (w *world) listTopics(user string) ([]kmsg.MetadataResponseTopic, error) {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(context.Background(), w.site.client(user))
	if err != nil {
		return nil, err
	}
	return resp.Topics, nil
}

// topicReader reads what a consumer with read_committed gets of a topic.
type topicReader struct {
	client  *kgo.Client
	name    string
	records []*kgo.Record
	extent
	// onlyStable ends at an open transaction, which a mirror that is behind may have.
	onlyStable bool
}

func (r *topicReader) read(t kmsg.MetadataResponseTopic) error {
	r.id = t.TopicID
	err := kerr.ErrorForCode(t.ErrorCode)
	for _, p := range t.Partitions {
		err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode), r.readPartition(r.client.Broker(int(p.Leader)), p.Partition))
	}
	return err
}

// readPartition goes on to the high watermark, so it fails while a transaction is open.
func (r *topicReader) readPartition(leader *kgo.Broker, partition int32) error {
	first, err := r.logStart(leader, partition)
	if err != nil {
		return err
	}
	for next, wait := first, int32(0); ; wait = 500 {
		fetched, throttled, err := r.fetch(leader, partition, next, wait)
		if err != nil {
			return err
		}
		options := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: next, IsolationLevel: kgo.ReadCommitted(), Topic: r.name, Partition: partition}
		got, after := kgo.ProcessFetchPartition(options, fetched, decompressor, nil)
		r.add(got.Records)
		switch {
		case got.Err != nil:
			return got.Err
		case after >= fetched.HighWatermark, r.onlyStable && after >= fetched.LastStableOffset:
			r.offsets += fetched.HighWatermark - first
			r.written += fetched.HighWatermark
			return nil
		case after == next && wait > 0 && !throttled:
			return fmt.Errorf("partition %d gives nothing at offset %d, and ends at %d", partition, next, fetched.HighWatermark)
		}
		next = after
	}
}

func (r *topicReader) add(records []*kgo.Record) {
	for _, got := range records {
		if r.oldest.IsZero() || got.Timestamp.Before(r.oldest) {
			r.oldest = got.Timestamp
		}
		if !got.Attrs.IsControl() {
			r.records = append(r.records, got)
		}
	}
}

func (r *topicReader) logStart(leader *kgo.Broker, partition int32) (int64, error) {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = partition, -2
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: r.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	resp, err := req.RequestWith(context.Background(), leader)
	if err != nil {
		return 0, err
	}
	listed := resp.Topics[0].Partitions[0]
	return listed.Offset, kerr.ErrorForCode(listed.ErrorCode)
}

func (r *topicReader) fetch(leader *kgo.Broker, partition int32, offset int64, waitMs int32) (_ *kmsg.FetchResponseTopicPartition, throttled bool, _ error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel, req.MinBytes, req.MaxWaitMillis = 1, 1, waitMs
	req.Topics = []kmsg.FetchRequestTopic{{Topic: r.name, TopicID: r.id, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := req.RequestWith(context.Background(), leader)
	if err != nil {
		return nil, false, err
	}
	if len(resp.Topics) == 0 {
		return nil, false, fmt.Errorf("a fetch has no partition, and the error code %d", resp.ErrorCode)
	}
	fetched := &resp.Topics[0].Partitions[0]
	return fetched, resp.ThrottleMillis > 0, kerr.ErrorForCode(fetched.ErrorCode)
}

// header returns the value of a header, or "".
func header(r *kgo.Record, name string) string {
	for _, h := range r.Headers {
		if h.Key == name {
			return string(h.Value)
		}
	}
	return ""
}

// request calls the HTTP listener with JSON.
func (s *site) request(user, method, path string, body, result any) error {
	var sent bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&sent).Encode(body); err != nil {
			return err
		}
	}
	req, err := http.NewRequest(method, s.webURL()+path, &sent)
	if err != nil {
		return err
	}
	req.SetBasicAuth(user, password)
	resp, err := s.web.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return cmp.Or(err, fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text))
	}
	return json.Unmarshal(text, result)
}
