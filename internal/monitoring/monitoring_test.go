package monitoring

import (
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/metrics"
	"ottla/internal/raft"
	"ottla/internal/txn"
)

func testHandler(t testing.TB, node *Node) http.Handler {
	t.Helper()
	h, err := newScrapes(nil, &Collector{Node: func() *Node { return node }}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// get asks a handler as a caller at addr.
func get(h http.Handler, path, addr string) (int, string) {
	r := httptest.NewRequest(http.MethodGet, path, nil)
	r.RemoteAddr, r.Host = addr, "127.0.0.1:9644"
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

// TestMetrics: counters come out with Kafka's names, over all topics and of
// each, quantiles and native histograms of each API, and the lag of groups.
func TestMetrics(t *testing.T) {
	m := new(metrics.Metrics)
	m.Topics.BytesIn.Add(30)
	m.Topic("a").BytesIn.Add(10)
	m.Topic("b").MessagesIn.Add(3)
	for range 100 {
		m.API(0).Total.Observe(2 * time.Millisecond)
	}
	m.API(1).Refused.Add(1)
	m.API(1).Total.Observe(time.Millisecond)
	m.FollowerFetches.Observe(time.Second)
	m.FollowerFetches.Observe(time.Second)
	node := &Node{
		ID: 1, Version: "x", Metrics: m, Started: time.Unix(1, 0), Connections: func() int { return 7 },
		Groups: func() ([]Group, int) {
			return []Group{{ID: "g", Members: 2, Partitions: []GroupLag{
				{Topic: "a", Committed: 5, End: 8}, {Topic: "a", Partition: 1, Committed: 4, End: 4},
			}}, {ID: "idle", Members: 1, Partitions: []GroupLag{
				{Topic: "b", Committed: 1, End: -1}, {Topic: "b", Partition: 1, Committed: 1, End: 1},
			}}, {ID: "partly", Partitions: []GroupLag{
				{Topic: "c", Committed: 2, End: 9}, {Topic: "c", Partition: 1, Committed: 4, End: 9},
			}}}, 0
		},
		FirstRecords: answerWith(func(l *Lookup) int64 {
			if l.From == 2 {
				return sinceUnknown
			}
			return 1500
		}),
		DiskIO: func() (int64, int64, bool) { return 4096, 8192, true },
		Now:    func() time.Time { return time.UnixMilli(4000) }, PartitionsMax: 6,
	}
	code, text := get(testHandler(t, node), "/metrics", "192.0.2.7:5")
	if code != 200 {
		t.Fatal(code, text)
	}
	for _, line := range []string{
		"kafka_server_brokertopicmetrics_bytesin_total 30",
		`kafka_server_brokertopicmetrics_bytesin_total{topic="a"} 10`,
		`kafka_server_brokertopicmetrics_messagesin_total{topic="b"} 3`,
		`kafka_network_requestmetrics_requests_total{request="Produce"} 100`,
		`kafka_network_requestmetrics_errors_total{request="Fetch"} 1`,
		`ottla_request_duration_seconds_count{request="Produce"} 100`,
		"kafka_server_socket_server_metrics_connection_count 7",
		`kafka_server_kafkaserver_linux_disk_read_bytes 4096`,
		`kafka_server_kafkaserver_linux_disk_write_bytes 8192`,
		`kafka_consumergroup_lag{consumergroup="g",partition="0",topic="a"} 3`,
		`kafka_consumergroup_group_lag_seconds{group="g",partition="0",topic="a"} 2.5`,
		`kafka_consumergroup_group_lag_seconds{group="g",partition="1",topic="a"} 0`,
		`kafka_consumergroup_group_max_lag{group="g"} 3`,
		`kafka_consumergroup_group_max_lag_seconds{group="g"} 2.5`,
		`kafka_consumergroup_group_max_lag{group="partly"} 7`,
		`kafka_consumergroup_group_lag_seconds{group="partly",partition="1",topic="c"} 2.5`,
		`kafka_consumergroup_lag_sum{consumergroup="g",topic="a"} 3`,
		`kafka_consumergroup_current_offset_sum{consumergroup="g",topic="a"} 9`,
		`kafka_consumergroup_members{consumergroup="g"} 2`,
		`kafka_consumergroup_members{consumergroup="idle"} 1`,
		`ottla_build_info{version="x"} 1`,
		`ottla_metrics_omitted{kind="group_lags"} 2`,
		`kafka_network_requestmetrics_requests_total{request="Fetch"} 3`,
		`kafka_network_requestmetrics_requests_total{request="FetchConsumer"} 1`,
		`kafka_network_requestmetrics_requests_total{request="FetchFollower"} 2`,
		`ottla_request_duration_seconds_count{request="Fetch"} 3`,
	} {
		if !strings.Contains(text, line+"\n") {
			t.Errorf("no line %s", line)
		}
	}
	for _, name := range []string{`lag{consumergroup="idle",partition="0"`, `lag_seconds{group="idle",partition="0"`, `lag_sum{consumergroup="idle"`, `max_lag{group="idle"`} {
		if strings.Contains(text, name) {
			t.Errorf("%s is told, although the end of a partition is not known", name)
		}
	}
	for _, name := range []string{`kafka_consumergroup_group_lag_seconds{group="partly",partition="0"`, `kafka_consumergroup_group_max_lag_seconds{group="partly"`} {
		if strings.Contains(text, name) {
			t.Errorf("%s is told, although a log could not be read", name)
		}
	}
	node.PartitionsMax = 3
	_, few := get(testHandler(t, node), "/metrics", "192.0.2.7:5")
	if strings.Contains(few, `kafka_consumergroup_lag{`) || strings.Contains(few, `kafka_consumergroup_group_lag_seconds{`) || strings.Contains(few, `kafka_consumergroup_current_offset{`) ||
		!strings.Contains(few, `kafka_consumergroup_lag_sum{consumergroup="g",topic="a"} 3`+"\n") ||
		!strings.Contains(few, `kafka_consumergroup_group_max_lag_seconds{group="g"} 2.5`+"\n") {
		t.Errorf("above the limit:\n%s", few)
	}
	var p50 float64
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, `kafka_network_requestmetrics_totaltimems{quantile="0.50",request="Produce"} `); ok {
			if _, err := fmt.Sscan(rest, &p50); err != nil {
				t.Fatal(err)
			}
		}
	}
	if p50 < 2 || p50 > 2.2 {
		t.Errorf("the median of 2 ms is %v ms", p50)
	}
}

// TestQuorum: Kafka's raft-metrics, of a leader and of a follower.
func TestQuorum(t *testing.T) {
	nan := math.NaN()
	quorum := raft.Metrics{
		Status: raft.Status{LeaderID: 1, LeaderEpoch: 4, HighWatermark: 90, Voters: make([]raft.VoterStatus, 3)},
		State:  raft.Leader, Vote: 1, LogEndOffset: 92, LogEndEpoch: 3, UnknownVoters: 2, VoterChange: true,
		Appended: 1.5, CommitAvg: 2.5, CommitMax: 7, ElectionAvg: nan, ElectionMax: nan, Idle: 0.75,
	}
	node := &Node{ID: 1, Metrics: new(metrics.Metrics), Quorum: func() raft.Metrics { return quorum }}
	check := func(lines string) {
		t.Helper()
		_, text := get(testHandler(t, node), "/metrics", "192.0.2.7:5")
		var got []string
		for line := range strings.Lines(text) {
			if rest, ok := strings.CutPrefix(line, "kafka_server_raftmetrics_"); ok {
				got = append(got, strings.TrimSuffix(rest, "\n"))
			}
		}
		if want := strings.Split(lines, ", "); !slices.Equal(got, want) {
			t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
	check("append_records_rate 1.5, commit_latency_avg 2.5, commit_latency_max 7, current_epoch 4, current_leader 1, " +
		`current_state{current_state="leader"} 1, current_vote 1, election_latency_avg NaN, election_latency_max NaN, ` +
		"fetch_records_rate 0, high_watermark 90, log_end_epoch 3, log_end_offset 92, number_of_observers 0, number_of_voters 3, " +
		"number_unknown_voter_connections 2, poll_idle_ratio_avg 0.75, uncommitted_voter_change 1")
	node.ID, quorum.State, quorum.Vote, quorum.Fetched = 2, raft.Follower, -1, 3
	check("append_records_rate 1.5, commit_latency_avg 2.5, commit_latency_max 7, current_epoch 4, current_leader 1, " +
		`current_state{current_state="follower"} 1, current_vote -1, election_latency_avg NaN, election_latency_max NaN, ` +
		"fetch_records_rate 3, high_watermark 90, log_end_epoch 3, log_end_offset 92, number_of_voters 3, " +
		"number_unknown_voter_connections 2, poll_idle_ratio_avg 0.75")
}

// Each metric of transactions has its own name.
func TestTransactionMetrics(t *testing.T) {
	node := &Node{Broker: true, Metrics: new(metrics.Metrics), Transactions: func() txn.Metrics {
		return txn.Metrics{Hanging: 1, Unverified: 2, IDs: 3, Bytes: 4, Open: 5, Committed: 6, Aborted: 7, TimedOut: 8, HangingEnded: 9, MarkerRetries: 10}
	}}
	_, text := get(testHandler(t, node), "/metrics", "192.0.2.7:5")
	for _, line := range []string{
		"kafka_server_replicamanager_partitionswithlatetransactionscount 1",
		"kafka_server_addpartitionstotxnmanager_verificationfailurerate_count 2",
		"ottla_transactional_ids 3",
		"ottla_transactional_ids_bytes 4",
		"ottla_transactions_open 5",
		"ottla_transactions_committed_total 6",
		"ottla_transactions_aborted_total 7",
		"ottla_transactions_timed_out_total 8",
		"ottla_transactions_hanging_ended_total 9",
		"ottla_transaction_marker_retries_total 10",
	} {
		if !strings.Contains(text, "\n"+line+"\n") {
			t.Errorf("no line %s", line)
		}
	}
}
