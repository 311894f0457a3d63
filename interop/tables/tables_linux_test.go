package tables

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/interop/target"
)

// TestTables shares one catalog and one Spark among its parts.
func TestTables(t *testing.T) {
	shared := newLake(newSite(t))
	part := func(name string, run func(lake)) {
		t.Run(name, func(t *testing.T) {
			l := shared
			l.T = t
			run(l)
		})
	}
	part("types", checkTypes)
	part("maintenance", checkMaintenance)
	part("owner", checkOwnersTable)
	part("expiry", checkExpiry)
	part("newest rows", checkNewestRows)
	part("faults from Ottla", func(l lake) { checkFaults(l, "minio.first") })
	part("faults from Kafka", func(l lake) {
		l.addr = l.startKafka()
		checkFaults(l, "folder.second")
	})
}

// Above a quota, Kafka answers a fetch without records. The last batches of all partitions are above it.
func TestTableUnderAQuotaOfKafka(t *testing.T) {
	s := newSite(t)
	s.addr = s.startKafka("quota.window.num=2")
	catalog, producer := s.startCatalog(), s.producer("slow", kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	s.ottla("quota set --default-client-id consumer_byte_rate=100000")
	for range 2 {
		for partition := range int32(4) {
			s.must(producer.ProduceSync(t.Context(), &kgo.Record{Partition: partition, Value: make([]byte, 80_000)}).FirstErr())
		}
		s.ottla("table write slow --raw --until-end --table kafka.slow --catalog " + catalog)
	}
	if described := s.ottla("table describe kafka.slow --format json --catalog " + catalog); !strings.Contains(described, `"rows": 8,`) {
		t.Error(described)
	}
}

func checkTypes(l lake) {
	l.produceSamples()
	for _, topic := range []string{"avro", "protobuf", "json"} {
		table := "folder." + topic
		l.ottla(writeLine(topic, table, l.catalog) + " --until-end")
		l.spark("select * from " + table) // it fails for a reserved name
		l.equal(table, l.pyIceberg(table, "day < '1970-01-01'"), "1 1 9007199254740993")
	}
	// PyIceberg reads a null list of structs as an empty one, so Spark judges.
	l.equal("nulls", l.spark("select to_json(lines), to_json(tags) from folder.avro order by id"),
		`null {}; [{"sku":"a","sizes":[1,2]},null,{"sku":"b","sizes":[]}] {"x":1,"y":null}`)
	l.equal("values", l.spark("select fee, total, wide, placed, wall from folder.avro where wide < 0"),
		"-0.005 -9999999999999999.99 -1234567890123456789012345678.0123456789 2026-01-02 03:04:05.678 1969-12-31T23:59:59.999999")
	l.equal("NaN", l.spark("select id from folder.avro where isnan(score)"), "2")
	l.equal("odd names", l.spark("select `a_b c`, ID__2 from folder.json where paid"), "odd upper")
}

// orders is a topic whose schema grows, and the ids of its committed records.
type orders struct {
	lake
	topic, table string
	client       *kgo.Client
	schemaIDs    []int
	next         int64
	ids          []int64
	bad          int
}

func newOrders(l lake, table string) *orders {
	_, topic, _ := strings.Cut(table, ".")
	o := &orders{lake: l, topic: topic, table: table}
	o.client = l.producer(topic, kgo.TransactionalID(topic), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	o.evolve()
	return o
}

// evolve adds a field. The second schema also widens two.
func (o *orders) evolve() {
	integer, digits := "int", 9
	if len(o.schemaIDs) > 0 {
		integer, digits = "long", 20
	}
	fields := fmt.Sprintf(`{"name":"id","type":%q},{"name":"name","type":"string"},{"name":"score","type":"double"},
		{"name":"debt","type":{"type":"bytes","logicalType":"decimal","precision":%d,"scale":2}}`, integer, digits)
	for i := range o.schemaIDs {
		fields += fmt.Sprintf(`,{"name":"extra%d","type":"int","default":0}`, i)
	}
	registry, err := sr.NewClient(sr.URLs(o.registry))
	o.must(err)
	o.must(registry.SetCompatibility(o.Context(), sr.SetCompatibility{Level: sr.CompatNone})[0].Err)
	schema, err := registry.CreateSchema(o.Context(), o.topic+"-value", sr.Schema{Schema: `{"type":"record","name":"Order","fields":[` + fields + `]}`})
	o.must(err)
	o.schemaIDs = append(o.schemaIDs, schema.ID)
}

func orderName(id int64) string { return fmt.Sprintf("a-long-name-%07d", id) }

func (o *orders) encode(id int64) []byte {
	version, score := rand.N(len(o.schemaIDs)), float64(id)
	if id%10 == 0 {
		score = math.NaN()
	}
	data := binary.BigEndian.AppendUint32([]byte{0}, uint32(o.schemaIDs[version]))
	data = binary.AppendVarint(data, id)
	data = append(binary.AppendVarint(data, int64(len(orderName(id)))), orderName(id)...)
	data = binary.LittleEndian.AppendUint64(data, math.Float64bits(score))
	data = binary.BigEndian.AppendUint32(binary.AppendVarint(data, 4), uint32(50-id))
	return append(data, make([]byte, version)...)
}

// transact writes 100 orders and a bad record. A new day begins after 250 orders.
func (o *orders) transact(commit bool) {
	day := func() time.Time { return time.Date(2000, 1, 1+int(o.next/250), 0, 0, 0, 0, time.UTC) }
	records, ids := []*kgo.Record{{Value: []byte("bad"), Timestamp: day()}}, o.ids
	for range 100 {
		records, ids = append(records, &kgo.Record{Value: o.encode(o.next), Timestamp: day()}), append(ids, o.next)
		o.next++
	}
	o.must(o.client.BeginTransaction())
	o.must(o.client.ProduceSync(o.Context(), records...).FirstErr())
	o.must(o.client.EndTransaction(o.Context(), kgo.TransactionEndTry(commit)))
	if commit {
		o.ids, o.bad = ids, o.bad+1
	}
}

// catchUp writes the table up to the end. The aborted transaction waits for the markers of the one before.
func (o *orders) catchUp(flags string) {
	o.transact(false)
	o.ottla(writeLine(o.topic, o.table, o.catalog) + " --until-end " + flags)
}

// verify has the readers scan all rows, and some that the bounds of files must not hide.
func (o *orders) verify() {
	o.Helper()
	var filters, wants []string
	for filter, matches := range map[string]func(id int64) bool{
		"_kafka_offset >= 0":             func(int64) bool { return true },
		"debt < 0.00 and debt > -2.00":   func(id int64) bool { return id > 50 && id < 250 },
		"name = '" + orderName(77) + "'": func(id int64) bool { return id == 77 },
		"score < 90.0":                   func(id int64) bool { return id < 90 && id%10 != 0 },
		"id >= 0 and _kafka_timestamp < '2000-01-02T00:00:00+00:00'": func(id int64) bool { return id < 250 },
	} {
		var count, sum, bad int64
		for _, id := range o.ids {
			if matches(id) {
				count, sum = count+1, sum+id
			}
		}
		if strings.HasPrefix(filter, "_kafka_offset") {
			bad = int64(o.bad)
		}
		want := fmt.Sprint(count+bad, count, sum)
		if o.statements != nil {
			o.equal("Spark, "+filter, o.spark("select count(*), count(distinct id), sum(id) from "+o.table+" where "+filter), want)
		} else { // iceberg-rust does not take the paths of the example's catalog, which have no scheme
			filters, wants = append(filters, "rust:"+filter), append(wants, want)
		}
		filters, wants = append(filters, filter), append(wants, want)
	}
	o.equal(fmt.Sprintf("PyIceberg and iceberg-rust, %q", filters), o.pyIceberg(o.table, filters...), strings.Join(wants, "\n"))
}

// compareWithRows takes the last records out of the state. describe must then find rows in the table's files.
func (o *orders) compareWithRows() {
	state := strings.TrimPrefix(o.spark("show tblproperties "+o.table+" ('ottla.state')"), "ottla.state ")
	without := regexp.MustCompile(`"epoch":\d+,"checksum":\d+`).ReplaceAllString(state, `"epoch":-1`)
	if without == state {
		o.Fatalf("no last record in %s", state)
	}
	o.spark("alter table " + o.table + " set tblproperties ('ottla.state'='" + without + "')")
	o.ottla("table describe -c bucket.properties --catalog " + o.catalog + " " + o.table)
}

// checkMaintenance lets Spark do what a table's owner does, between the commits of a writer.
func checkMaintenance(l lake) {
	o := newOrders(l, "folder.kept")
	write := func(commits int) {
		for range commits {
			o.transact(true)
			o.catchUp("")
		}
	}
	write(2)
	l.spark("delete from folder.kept where id = 0")
	l.spark("alter table folder.kept set tblproperties ('write.delete.mode'='merge-on-read')")
	l.spark("delete from folder.kept where id = 1 or id = 299")
	l.spark("alter table folder.kept add column remark string comment 'of the owner'")
	o.ids = o.ids[2:199]
	o.evolve()
	write(11) // which merges manifests
	o.verify()

	l.spark("call system.rewrite_data_files(table => 'folder.kept', options => map('rewrite-all', 'true'))")
	l.spark("call system.expire_snapshots(table => 'folder.kept', older_than => timestamp '2999-01-01 00:00:00')")
	o.compareWithRows()
	write(1)
	earlier := strings.Fields(l.spark("call system.ancestors_of('folder.kept')"))[0]
	write(1)
	l.spark("call system.rollback_to_snapshot('folder.kept', " + earlier + ")")
	l.fails(writeLine(o.topic, o.table, l.catalog)+" --until-end", "rolled back")
	o.catchUp("--accept-rollback")
	o.verify()
}

const (
	faultCount     = 100
	sessionTimeout = time.Second
)

// faults strikes writers when one of them commits.
type faults struct {
	mu      sync.Mutex
	writers []*target.Broker
	done    map[string]int
	count   int
	err     error
}

// strike draws a fault for a commit of a writer. It also returns the process that is struck.
func (f *faults) strike(writer int) (kind string, pid int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.count == faultCount || rand.N(3) == 0 {
		return "", 0
	}
	kind = []string{"kill", "kill of another", "pause", "lost reply", "lost request"}[rand.N(5)]
	f.count++
	f.done[kind]++
	if kind == "kill of another" {
		writer = (writer + 1 + rand.N(3)) % len(f.writers)
	}
	p := f.writers[writer]
	select {
	case <-p.Done():
		f.err = fmt.Errorf("writer %d has ended by itself", writer)
		return "", 0
	default:
	}
	switch kind {
	case "kill", "kill of another":
		p.Kill()
		f.err = errors.Join(f.err, p.Respawn())
	case "pause":
		syscall.Kill(p.PID(), syscall.SIGSTOP)
	}
	return kind, p.PID()
}

// commit sends the request of a paused writer only after its group has given up on it.
func (f *faults) commit(ctx context.Context, writer int, send func()) (answer bool) {
	kind, pid := f.strike(writer)
	if kind == "pause" {
		select {
		case <-time.After(2 * sessionTimeout):
		case <-ctx.Done():
		}
		defer syscall.Kill(pid, syscall.SIGCONT)
	}
	if kind != "lost request" {
		send()
	}
	return !strings.HasPrefix(kind, "lost")
}

func (f *faults) progress() (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.count, f.err
}

// checkFaults has four writers in two groups, so two of them compete for each partition.
func checkFaults(l lake, table string) {
	o, f := newOrders(l, table), &faults{done: map[string]int{}}
	f.mu.Lock()
	for i := range 4 {
		catalog := l.proxy(func(send func()) bool { return f.commit(l.Context(), i, send) })
		flags := fmt.Sprintf(" --commit 200ms --group-prefix g%d -X session.timeout.ms=%d -X heartbeat.interval.ms=100", i%2, sessionTimeout.Milliseconds())
		f.writers = append(f.writers, l.spawn(l.ottlaArgs(writeLine(o.topic, table, catalog)+flags)...))
	}
	f.mu.Unlock()
	end := time.Now().Add(limit)
	for now := range time.Tick(300 * time.Millisecond) {
		o.transact(o.next%400 != 300)
		count, err := f.progress()
		if err != nil || now.After(end) {
			l.Fatalf("after %d faults: %v", count, err)
		}
		if count == faultCount {
			break
		}
		if count/20 >= len(o.schemaIDs) {
			o.evolve()
		}
	}
	// The same writers must finish the work.
	o.transact(false)
	l.await(f.writers[0], func() bool {
		described := l.ottla("table describe --format json --catalog " + l.catalog + " " + table)
		return strings.Count(described, `"lag": 0`) == 4
	})
	for _, p := range f.writers {
		p.Kill()
	}
	o.verify()
	o.compareWithRows()
	l.Logf("%d orders, %d committed, %d bad records, %d schemas, after %v", o.next, len(o.ids), o.bad, len(o.schemaIDs), f.done)
}
