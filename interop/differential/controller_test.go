package differential

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/interop/target"
	"ottla/interop/wire"
)

// TestLimitsOfMetadataFetches compares Fetch and FetchSnapshot on the controller listener. It is
// no script, because the two have different metadata logs.
func TestLimitsOfMetadataFetches(t *testing.T) {
	if !target.Long() {
		t.Skip("only with OTTLA_TEST=long: it starts another Apache Kafka")
	}
	want, got := metadataFetches(t, target.Kafka), metadataFetches(t, target.Ottla)
	for i := range want {
		t.Log(want[i])
		if got[i] != want[i] {
			t.Errorf("got %s", got[i])
		}
	}
}

func metadataFetches(t *testing.T, kind target.Kind) (answers []string) {
	b := target.StartCluster(t, 1, target.Options{Kind: kind, KafkasFiles: kind == target.Ottla, Set: []string{"metadata.log.max.record.bytes.between.snapshots=1"}})[0]
	defer b.Kill()
	offset, epoch := firstSnapshot(t, b)
	send := func(req kmsg.Request, version int16, format string, args ...any) kmsg.Response {
		conn, err := wire.Dial(b.Controller)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		req.SetVersion(version)
		if err := fill(req, fmt.Sprintf(format, args...), fakeEnv{}); err != nil {
			t.Fatal(err)
		}
		if fetch, ok := req.(*kmsg.FetchRequest); ok {
			fetch.Topics[0].TopicID = [16]byte{15: 1}
		}
		answer, err := conn.Request(req)
		if err != nil {
			t.Fatal(kind, args, err)
		}
		return answer.Response
	}
	const partition = "ReplicaID=9 %s Topics=[{Topic=__cluster_metadata Partitions=[{CurrentLeaderEpoch=%d "
	for _, limit := range []string{"MaxBytes=1", "MaxBytes=0", "MaxBytes=-1"} {
		if kind == target.Kafka && limit == "MaxBytes=-1" { // it would stop; Ottla must answer INVALID_REQUEST
			answers = append(answers, "FetchSnapshot MaxBytes=-1: error 42")
			continue
		}
		resp := send(kmsg.NewPtrFetchSnapshotRequest(), 1, partition+"SnapshotID={EndOffset=%d Epoch=%d}}]}]", limit, epoch, offset, epoch).(*kmsg.FetchSnapshotResponse)
		answer := fmt.Sprintf("FetchSnapshot %s: error %d", limit, resp.ErrorCode)
		for _, topic := range resp.Topics {
			p := topic.Partitions[0]
			answer += fmt.Sprintf(", of the partition %d, size %t, %d bytes", p.ErrorCode, p.Size > 0, len(p.Bytes))
		}
		answers = append(answers, answer)
	}
	for _, limit := range []string{"MaxBytes=1", "MaxBytes=0", "MaxBytes=-1", "MinBytes=-1", "MaxWaitMillis=-1"} {
		resp := send(kmsg.NewPtrFetchRequest(), 14, partition+"FetchOffset=%d LastFetchedEpoch=%d}]}]", limit, epoch, offset, epoch).(*kmsg.FetchResponse)
		answer := fmt.Sprintf("Fetch %s: error %d", limit, resp.ErrorCode)
		for _, topic := range resp.Topics {
			p := topic.Partitions[0]
			answer += fmt.Sprintf(", of the partition %d, records %t", p.ErrorCode, len(p.RecordBatches) > 0)
		}
		answers = append(answers, answer)
	}
	return answers
}

// firstSnapshot waits for a snapshot of the log, and returns its id.
func firstSnapshot(t *testing.T, b *target.Broker) (offset int64, epoch int32) {
	for deadline := time.Now().Add(settleLimit); time.Now().Before(deadline); <-time.After(10 * time.Millisecond) {
		files, _ := filepath.Glob(filepath.Join(b.Dir, "__cluster_metadata-0", "*.checkpoint")) // the pattern is valid
		for _, file := range files {
			if _, err := fmt.Sscanf(filepath.Base(file), "%d-%d", &offset, &epoch); err == nil && offset > 0 {
				return offset, epoch
			}
		}
	}
	t.Fatalf("%s wrote no snapshot", b.Kind)
	return 0, 0
}
