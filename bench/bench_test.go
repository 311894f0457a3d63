package main

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/interop/target"
)

func TestMain(m *testing.M) {
	runChild()
	os.Exit(target.Main(m))
}

// TestFloor: the floor accepts the records of `ottla bench` and returns the
// same number, flushed or not, lets consumers at the end of the log wait, and
// answers transactions.
func TestFloor(t *testing.T) {
	binary, err := target.Binary()
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go durableFloor(t, l, t.TempDir()).accept(l)
	for _, args := range []string{
		"produce load --raw --partitions 3 --connections 3 --records-per-batch 10 --record-bytes 100 --records 3000 --duration 0 --acks 1",
		"consume load --raw --once --duration 0",
		"e2e ping --raw --rate 10000 --records 3000 --duration 0",
		"txn orders --producers 3 --partitions 10 --records-per-txn 10 --records 3000 --duration 0",
		"txn orders --raw --producers 3 --partitions 10 --records-per-txn 10 --records 3000 --duration 0",
	} {
		out, err := exec.Command(binary, strings.Fields("bench "+args+" -q --format json -b "+l.Addr().String())...).Output()
		if err != nil {
			t.Fatalf("%s: %v", args, err)
		}
		var got loaded
		if err := json.Unmarshal(out, &got); err != nil || got.Records != 3000 {
			t.Errorf("%s: %v records (%v)", args, got.Records, err)
		}
	}
}

func durableFloor(t *testing.T, l net.Listener, dir string) *floorServer {
	t.Helper()
	s := newFloor(l, dir)
	var err error
	if s.journal, err = openJournal(t.TempDir()); err != nil {
		t.Fatal(err)
	}
	return s
}

// floorCluster starts three nodes of the floor that replicate. last serves in place of
// the third, if it is not nil.
func floorCluster(t *testing.T, last func(net.Listener)) (addrs, dirs []string) {
	t.Helper()
	var listeners []net.Listener
	for range clusterNodes {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		listeners, addrs, dirs = append(listeners, l), append(addrs, l.Addr().String()), append(dirs, t.TempDir())
	}
	for i, l := range listeners {
		s := durableFloor(t, l, dirs[i])
		if err := s.join(addrs, true); err != nil {
			t.Fatal(err)
		}
		if i == clusterNodes-1 && last != nil {
			go last(l)
		} else {
			go s.accept(l)
		}
	}
	return addrs, dirs
}

// produceTo writes 300 batches.
func produceTo(t *testing.T, addr string, partitions int) (sample, error) {
	t.Helper()
	binary, err := target.Binary()
	if err != nil {
		t.Fatal(err)
	}
	x := &side{kind: floor, binary: binary, addr: addr}
	return x.load(t.Context(), produceArgs(partitions, partitions, 5, 10, 1000, "all", "--records", "3000", "--duration", "0"))
}

// TestFloorReplicates: when the load has its answers, every node has every batch.
func TestFloorReplicates(t *testing.T) {
	const partitions = 6
	addrs, dirs := floorCluster(t, nil)
	got, err := produceTo(t, addrs[0], partitions)
	if err != nil {
		t.Fatal(err)
	}
	stored := 0
	for p := range partitions {
		var copies []string
		for _, dir := range dirs {
			content, err := os.ReadFile(filepath.Join(dir, fmt.Sprint("load-", p)))
			if err != nil {
				t.Fatal(err)
			}
			copies = append(copies, string(content))
		}
		if stored += len(copies[0]); len(slices.Compact(copies)) != 1 {
			t.Errorf("the copies of partition %d differ", p)
		}
	}
	if got.Records != 3000 || float64(stored) != got.Bytes {
		t.Errorf("%v records in %v bytes were acknowledged, %d bytes are stored", got.Records, got.Bytes, stored)
	}
}

// TestFloorWaitsForFollowers: batches that a follower does not confirm are not
// acknowledged. Otherwise the floor would do less than acks=all asks.
func TestFloorWaitsForFollowers(t *testing.T) {
	addrs, dirs := floorCluster(t, func(l net.Listener) {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() {
				defer conn.Close()
				var head [6]byte // size and key
				if _, err := io.ReadFull(conn, head[:]); err == nil && binary.BigEndian.Uint16(head[4:]) != floorCopy {
					conn.Write(head[:]) // for the relayed CreateTopics
					io.Copy(io.Discard, conn)
				}
			}()
		}
	})
	if got, err := produceTo(t, addrs[0], 1); err == nil {
		t.Errorf("%v records were acknowledged", got.Records)
	}
	if info, err := os.Stat(filepath.Join(dirs[0], "load-0")); err != nil || info.Size() == 0 {
		t.Errorf("the load failed before the leader had a batch (%v)", err)
	}
}

// A rate of the bare copy means something only if all bytes were written.
func TestBareCopy(t *testing.T) {
	const files, each = 3, 2*bareBlock + 5
	from := filepath.Join(t.TempDir(), "from")
	to, err := emptyFiles(t.TempDir(), files)
	if err := errors.Join(err, os.WriteFile(from, bytes.Repeat([]byte{7}, 100_000), 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := (&bareCopy{from: from, fromBytes: 100_000, to: to, files: files, each: each}).run(); err != nil {
		t.Fatal(err)
	}
	for _, path := range to {
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, bytes.Repeat([]byte{7}, each)) {
			t.Errorf("%s has %d bytes, want %d of the sender's (%v)", path, len(got), each, err)
		}
	}
	if err := (&bareCopy{from: from + "-missing", files: files, each: each}).run(); err == nil {
		t.Error("a failure of the sender is not reported")
	}
}

// TestRows: ratios are computed per round. They are above 1 when Ottla is
// better, for both directions of a figure. Goals are judged by the medians.
func TestRows(t *testing.T) {
	r := &result{
		testCase: &testCase{name: "x", metrics: []metric{
			metric{name: "cost"}.to("half", share(0.5)), metric{name: "speed", higher: true}.to("3 ×", times(3)), metric{name: "own"}.to("≤ 5", atMost(5)),
		}},
		values: []map[kind][]float64{
			{kafka: {10, 20, 40}, ottla: {5, 5, 20}}, {kafka: {10, 10, 10}, ottla: {20, 40, 10}}, {ottla: {4, 5, 6}},
		},
	}
	got := rows([]*result{r})
	for i, want := range []struct {
		ratio, low, high float64
		met              bool
	}{{2, 2, 4, true}, {2, 1, 4, false}, {0, 0, 0, true}} {
		if x := got[i]; x.Ratio != want.ratio || x.RatioLow != want.low || x.RatioHigh != want.high || *x.Met != want.met {
			t.Errorf("%s: %v (%v–%v), met %v", x.Metric, x.Ratio, x.RatioLow, x.RatioHigh, *x.Met)
		}
	}
	for _, format := range []string{"text", "markdown", "json"} {
		var b strings.Builder
		if err := report(&b, format, []*result{r}); err != nil || !strings.Contains(b.String(), "cost") {
			t.Errorf("%s: %v\n%s", format, err, b.String())
		}
	}
}

// TestNoVerdictWithoutKafka: a goal that is a share of Kafka's figure is neither met nor
// missed when Kafka did not run.
func TestNoVerdictWithoutKafka(t *testing.T) {
	got := rows([]*result{{
		testCase: &testCase{metrics: []metric{metric{}.to("half", share(0.5)), metric{higher: true}.to("3 ×", times(3)), metric{}.to("≤ 5", atMost(5))}},
		values:   []map[kind][]float64{{ottla: {6}}, {ottla: {6}}, {ottla: {6}}},
	}})
	for i, want := range []string{"half", "3 ×", "≤ 5: no"} {
		if text := got[i].goals(); text != want {
			t.Errorf("%q, want %q", text, want)
		}
	}
}

// TestPlot: every point lies inside the picture.
func TestPlot(t *testing.T) {
	var results []*result
	for i, n := range []float64{1, 100, 10000} {
		results = append(results, &result{
			testCase: &testCase{family: "partitions", at: n, metrics: []metric{cpuPerGB}},
			values:   []map[kind][]float64{{kafka: {3 * n}, ottla: {0.7 + float64(i)}}},
		})
	}
	svg := plot("partitions", "cost", 0, results)
	if strings.Count(svg, "<circle") != 6 || strings.Count(svg, "<polyline") != 2 || strings.Contains(svg, "NaN") || strings.Contains(svg, "Inf") {
		t.Error(svg)
	}
}

// TestCases: names are unique, and every case has figures.
func TestCases(t *testing.T) {
	seen := map[string]bool{}
	for _, c := range slices.Concat(cases(time.Second), clusterCases(time.Second), tierCases(time.Second)) {
		if seen[c.name] || len(c.metrics) == 0 || (c.load == nil) == (c.own == nil) {
			t.Errorf("%s: %+v", c.name, c)
		}
		seen[c.name] = true
	}
}
