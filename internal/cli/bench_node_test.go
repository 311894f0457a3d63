package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"ottla/ottlatest"
)

// TestBench runs each load against a node: what is counted is what is there,
// and no other number of records.
func TestBench(t *testing.T) {
	t.Parallel()
	node := ottlatest.Start(t)
	bench := func(args string) (r benchReport) {
		t.Helper()
		code, out, errs := run(t, Streams{Env: []string{BootstrapEnv + "=" + node.Addr()}}, strings.Fields("--format json bench "+args)...)
		if code != 0 {
			t.Fatalf("%s: exit %d, %s", args, code, errs)
		}
		if err := json.Unmarshal([]byte(out), &r); err != nil {
			t.Fatalf("%s: %v in %s", args, err, out)
		}
		return r
	}
	for _, c := range []struct {
		args              string
		records, requests int64
	}{
		{"produce t --partitions 3 --raw --connections 2 --records-per-batch 10 --record-bytes 100 --records 1000 --duration 0", 1000, 100},
		{"produce t --raw --acks 1 --batches-per-request 3 --records-per-batch 5 --record-bytes 10 --records 150 -z zstd --duration 0", 150, 10},
		{"produce t --raw --rate 1000 --records-per-batch 1 --records 50 --duration 0", 50, 50},
		{"produce t --records 100 --keys 7 --duration 0", 100, 0},
		{"produce t --records 100 --rate 10000 -z lz4 --linger 5ms --acks 1 --duration 0", 100, 0},
		{"consume t --once --duration 0", 1400, 0},
		{"consume t --raw --once --duration 0 --readers 2", 2800, -1},
		{"share t --members 4 --max-records 70 --duration 0", 1400, -1},
		{"share t --hold --duration 0", 1400, -1},
		{"e2e u --share --records 50 --rate 1000 --duration 0", 50, 0},
		{"e2e u --records 50 --rate 1000 --duration 0", 50, 0},
		{"e2e u --raw --records 50 --rate 1000 --duration 0", 50, 0},
		{"e2e u --raw --acks 1 --record-bytes 2000 --records 50 --rate 10000 --duration 0", 50, 0},
	} {
		r := bench(c.args)
		if r.Records != c.records || c.requests >= 0 && r.Requests != c.requests || r.Failed != 0 || r.Bytes == 0 || r.Seconds <= 0 {
			t.Errorf("%s: %+v", c.args, r)
		}
		if r.LatencyMs.Count == 0 || r.LatencyMs.P50 <= 0 || r.LatencyMs.P50 > r.LatencyMs.Max {
			t.Errorf("%s: latencies %+v", c.args, r.LatencyMs)
		}
	}
}

// TestBenchMixed: the broker stores batches that are sent again with new sequences. The
// groups of a second load begin after the first, and none is left over.
func TestBenchMixed(t *testing.T) {
	t.Parallel()
	node := ottlatest.Start(t, ottlatest.With(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
	ottla := func(args string) string {
		t.Helper()
		code, out, errs := run(t, Streams{Env: []string{BootstrapEnv + "=" + node.Addr()}}, strings.Fields(args+" --timeout 1m")...)
		if code != 0 {
			t.Fatalf("%s: exit %d, %s", args, code, errs)
		}
		return out
	}
	for range 2 {
		var r benchReport
		out := ottla("bench mixed t -p 3 --producers 2 --groups 2 --records-per-batch 2 --records 200 --duration 0 --rate 0 --commit-interval 1h --format json")
		if err := json.Unmarshal([]byte(out), &r); err != nil || r.Records != 200 || r.Requests != 100 || r.CommitMs.Count != 2 {
			t.Fatalf("%s (%v)", out, err)
		}
	}
	values := ottla("consume t -n 400")
	for value := range strings.Lines(values) {
		if !json.Valid([]byte(value)) {
			t.Fatalf("not JSON: %s", value)
		}
	}
	if n, groups := strings.Count(values, "\n"), ottla("group list"); n != 400 || strings.Contains(groups, "ottla-bench") {
		t.Errorf("%d records, and the groups %s", n, groups)
	}
}

// TestBenchRawTransactions: with several leaders and coordinators, each counted record is committed.
func TestBenchRawTransactions(t *testing.T) {
	t.Parallel()
	cluster := ottlatest.Start(t, ottlatest.Nodes(3), ottlatest.With(map[string]string{"transaction.state.log.num.partitions": "3"}))
	s := Streams{Env: []string{BootstrapEnv + "=" + cluster.Addr()}}
	code, out, errs := run(t, s, strings.Fields("bench txn t --raw --producers 4 -p 6 --records-per-txn 8 --records 160 --duration 0 --timeout 1m --format json")...)
	if code != 0 || !strings.Contains(out, `"requests": 20,`) {
		t.Fatalf("exit %d, %s%s", code, out, errs)
	}
	if code, out, errs = run(t, s, strings.Fields("consume t --isolation read_committed -n 160 --timeout 1m")...); code != 0 || strings.Count(out, "\n") != 160 {
		t.Errorf("exit %d, %d records, %s", code, strings.Count(out, "\n"), errs)
	}
	if code, _, errs = run(t, s, strings.Fields("bench txn t --raw -p 7 --records-per-txn 7 --timeout 1m")...); code != 1 || !strings.Contains(errs, "do not exist or have no leader: 1") {
		t.Errorf("a missing partition: exit %d, %s", code, errs)
	}
}

// TestBenchRefused: what the broker refuses is counted as failed, and the exit
// code says so.
func TestBenchRefused(t *testing.T) {
	t.Parallel()
	node := ottlatest.Start(t)
	s := Streams{Env: []string{BootstrapEnv + "=" + node.Addr()}}
	if code, _, errs := run(t, s, "topic", "create", "small", "-p", "1", "-c", "max.message.bytes=100"); code != 0 {
		t.Fatal(errs)
	}
	for _, c := range []struct {
		args string
		code int
		err  string
	}{
		{"bench produce small --raw --records 100 --duration 0", 1, "MESSAGE_TOO_LARGE"},
		{"bench produce small --records 1 --duration 0 --record-bytes 1000", 1, "MESSAGE_TOO_LARGE"},
		{"bench consume missing --once", 1, "UNKNOWN_TOPIC_OR_PARTITION"},
		{"bench consume small --raw --once", 1, "nothing to read"},
		{"bench produce small --raw --duration 0", 1, "needs an end"},
		{"bench produce small --raw --acks 0", 2, "none with --acks 0"},
		{"bench produce small --connections 0", 2, "--connections"},
		{"bench produce small --in-flight 0", 2, "--in-flight"},
		{"bench produce small --records-per-batch 0", 2, "at least"},
		{"bench produce small --record-bytes -1", 2, "--record-bytes"},
		{"bench produce small --warmup -1s", 2, "negative"},
		{"bench produce small --rate -1", 2, "negative"},
		{"bench produce small -z rar", 2, "not one of"},
		{"bench consume small --readers 0", 2, "--readers"},
		{"bench e2e small --rate 0", 2, "--rate"},
		{"bench e2e small --raw --acks 0", 2, "none with --acks 0"},
		{"bench e2e small --raw --record-bytes 1000", 1, "MESSAGE_TOO_LARGE"},
		{"bench mixed small --groups 0 --records 100 --duration 0 --producers 1", 1, "MESSAGE_TOO_LARGE"},
		{"bench mixed small --producers 0", 2, "--producers"},
		{"bench mixed small --groups -1", 2, "--groups"},
		{"bench mixed small --records-per-batch 2001", 2, "1 to 2000"},
		{"bench mixed small --rate -1", 2, "negative"},
		{"bench mixed small -z lz4,rar", 2, "not one of"},
		{"bench mixed small --compression=", 2, "needs a codec"},
		{"bench", 2, "needs a command"},
	} {
		code, _, errs := run(t, s, strings.Fields(c.args)...)
		if code != c.code || !strings.Contains(errs, c.err) {
			t.Errorf("%s: exit %d, %q; want %d and %q", c.args, code, errs, c.code, c.err)
		}
	}
}
