package tables

import (
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// checkOwnersTable lets Spark choose names, types and partitions. The filters of verify skip partitions.
func checkOwnersTable(l lake) {
	o := newOrders(l, "folder.owned")
	l.spark(`create table folder.owned (id bigint, name string, debt decimal(24,2), EXTRA0 decimal(18,4), _kafka_timestamp timestamp) using iceberg ` +
		`partitioned by (hours(_kafka_timestamp), bucket(3, name), truncate(1000, debt))`)
	o.evolve()
	for range 11 { // which merges manifests
		o.transact(true)
		o.catchUp("")
	}
	l.spark("alter table folder.owned replace partition field name_bucket with _kafka_partition")
	o.transact(true)
	o.catchUp("")
	o.verify()
	l.equal("specs", l.spark("select count(distinct _spec_id), max(extra0) from folder.owned"), "2 0.0000")
	l.equal("rows in wrong partitions", l.spark("select count(*) from folder.owned where _partition.name_bucket != system.bucket(3, name) "+
		"or _partition.debt_trunc != system.truncate(1000, debt) or _partition._kafka_timestamp_hour != system.hours(_kafka_timestamp)"), "0")
}

// expire runs a writer, which must expire snapshots and delete their files.
func (o *orders) expire() {
	o.Helper()
	out, err := o.command(o.ottlaArgs(writeLine(o.topic, o.table, o.catalog) + " --until-end")...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "expired ") || strings.Contains(string(out), "expiring snapshots:") {
		o.Errorf("%v: %s", err, out)
	}
}

// checkExpiry compares the files that the writer leaves with those that Spark finds in the snapshots.
func checkExpiry(l lake) {
	o := newOrders(l, "folder.expiring")
	for _, statement := range []string{
		"alter table folder.expiring create tag first",
		"alter table folder.expiring create branch second",
		"delete from folder.expiring where id = 0",
		"call system.rewrite_data_files(table => 'folder.expiring', options => map('rewrite-all', 'true'))",
		"alter table folder.expiring set tblproperties ('history.expire.max-snapshot-age-ms'='1')",
	} {
		o.transact(true)
		o.catchUp("")
		l.spark(statement)
	}
	o.ids = o.ids[1:]
	o.expire()
	o.verify()
	l.equal("snapshots", l.spark("select count(*) from folder.expiring.snapshots"), "3")
	l.equal("tag", l.spark("select count(distinct id) from folder.expiring version as of 'first'"), "100")
	l.equal("branch", l.spark("select count(distinct id) from folder.expiring version as of 'second'"), "200")
	stored, err := filepath.Glob(l.dir + "/warehouse/folder/expiring/*/ottla_*")
	l.must(err)
	l.equal("files", strings.Join(stored, "; "), l.spark("select * from (select file_path from folder.expiring.all_files "+
		"union select path from folder.expiring.all_manifests union select manifest_list from folder.expiring.snapshots) "+
		"where contains(file_path, '/ottla_') order by 1"))
}

// checkNewestRows runs the manual's query. Two keys change their partition, and the clock of one goes back.
func checkNewestRows(l lake) {
	producer := l.producer("newest", kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for _, r := range []struct {
		key       string
		value     []byte
		partition int32
		second    int64
	}{
		{"late", []byte("1"), 1, 9}, {"late", []byte("2"), 1, 1},
		{"moved", []byte("1"), 1, 1}, {"moved", []byte("2"), 0, 2},
		{"deleted", []byte("1"), 1, 1}, {"deleted", nil, 2, 2},
	} {
		record := &kgo.Record{Key: []byte(r.key), Value: r.value, Partition: r.partition, Timestamp: time.Unix(r.second, 0)}
		l.must(producer.ProduceSync(l.Context(), record).FirstErr())
	}
	l.ottla(writeLine("newest", "kafka.orders", l.catalog) + " --until-end")
	_, query, _ := strings.Cut(l.read("../../docs/tables.md"), "```sql\n")
	query, _, _ = strings.Cut(query, "```")
	l.equal("DuckDB", l.python("query_rows.py", l.catalog, query), "[('late', '2'), ('moved', '2')]")
	l.equal("Spark", l.spark("select _kafka_key, _kafka_json from ("+strings.ReplaceAll(query, "\n", " ")+") order by 1"), "late 2; moved 2")
}
