package table

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"ottla/internal/export/iceberg"
)

// createTable creates it as its owner does. Each column is NAME:TYPE, and has its place as its id.
func (r *rig) createTable(columns string) {
	var fields []string
	for i, c := range strings.Fields(columns) {
		name, typ, _ := strings.Cut(c, ":")
		if !strings.HasPrefix(typ, "{") {
			typ = `"` + typ + `"`
		}
		fields = append(fields, fmt.Sprintf(`{"id":%d,"name":%q,"type":%s}`, i+1, name, typ))
	}
	r.catalog.Change(func(t *iceberg.Table) {
		t.UUID, t.LastColumnID, t.Specs = "owners", 99, []iceberg.Spec{{Fields: []iceberg.PartitionField{}}}
		t.Schemas = []json.RawMessage{[]byte(`{"type":"struct","fields":[` + strings.Join(fields, ",") + `]}`)}
	})
}

// partitionBy gives each of the first columns a transform.
func (r *rig) partitionBy(transforms ...string) {
	r.catalog.Change(func(t *iceberg.Table) {
		spec := iceberg.Spec{ID: len(t.Specs)}
		for i, transform := range transforms {
			spec.Fields = append(spec.Fields, iceberg.PartitionField{Source: i + 1, ID: 1000 + i, Name: fmt.Sprint("p", i), Transform: transform})
		}
		t.Specs, t.SpecID = append(t.Specs, spec), spec.ID
	})
}

// notesOf writes, and returns what the writer has said.
func (r *rig) notesOf(o Options) string {
	var notes strings.Builder
	o.Notef = func(format string, args ...any) { fmt.Fprintf(&notes, format+"\n", args...) }
	r.write(o)
	return notes.String()
}

func TestOwnersColumnsAreFilled(t *testing.T) {
	r := newRig(t)
	r.createTable("orderid:long created:timestamp uid:uuid total:decimal(18,4) weight:double price:decimal(4,2) opens:time due:date paid:date")
	encode := r.registry.Avro(t, "orderId=long", `created={"type":"long","logicalType":"timestamp-millis"}`, "uid=string",
		`total={"type":"bytes","logicalType":"decimal","precision":10,"scale":2}`, "weight=long", "price=double", "opens=string", "due=string", "paid=boolean")
	r.produce(0, encode(`{"orderId":1,"created":"1970-01-01T00:00:01Z","uid":"61616161-6161-6161-6161-616161616162","total":-1.50,
		"weight":2,"price":0.1,"opens":"00:00:01.5","due":"1970-01-03","paid":true}`))
	notes := r.notesOf(r.options())
	for _, want := range []string{"paid__2 (boolean)", "them: paid (date)\n", "--expire-snapshots"} {
		if !strings.Contains(notes, want) {
			t.Errorf("no %q in %s", want, notes)
		}
	}
	// After a restart, a value that would change leaves only its own cell null.
	r.produce(0, encode(`{"orderId":2,"created":"1970-01-01T00:00:02Z","uid":"none","total":1.28,
		"weight":9007199254740993,"price":0.125,"opens":"noon","due":"soon","paid":true}`))
	r.write(r.options())
	for name, want := range map[string]string{
		"orderid": "1 2", "created": "1000000 2000000", "uid": "aaaaaaaaaaaaaaab", "total": "-15000 12800",
		"weight": "2", "price": "10", "opens": "1500000", "due": "2",
	} {
		r.has(name, want)
	}
	if d := r.describe(); d.Bad != 1 || strings.Count(fmt.Sprint(d.Columns), "__2") != 1 || !strings.Contains(fmt.Sprint(d.Notes), "paid (date)") {
		t.Errorf("%+v", d)
	}
}

func TestWriterFollowsThePartitionSpec(t *testing.T) {
	r := newRig(t)
	r.createTable("n:long _kafka_timestamp:timestamptz")
	r.partitionBy("truncate[2]", "hour")
	encode := r.registry.Avro(t, "n=int")
	for _, n := range "0246813579" {
		r.produce(0, encode(`{"n":`+string(n)+`}`))
	}
	r.write(r.options())
	r.produce(0, encode(`{"n":7}`), nil)
	r.write(r.intercept(withRows, func(func()) bool {
		r.partitionBy("identity")
		return false
	}))
	var got []string
	for _, f := range r.files() {
		got = append(got, fmt.Sprint(f["partition"], f["record_count"]))
	}
	slices.Sort(got)
	want := "map[p0:0 H] 2 map[p0:2 H] 2 map[p0:4 H] 2 map[p0:6 H] 2 map[p0:7] 1 map[p0:8 H] 2 map[p0:<nil>] 1"
	if strings.Join(got, " ") != strings.ReplaceAll(want, "H", "p1:438300") {
		t.Error(got)
	}
}

func TestUnsupportedSpecLeavesAnEarlierOneInUse(t *testing.T) {
	r := newRig(t)
	r.createTable("n:int")
	r.partitionBy("zorder")
	r.produceJSON(0, "1")
	r.write(r.options())
	r.has("_kafka_json", "1")
	if notes := fmt.Sprint(r.describe().Notes); !strings.Contains(notes, "earlier partition spec") {
		t.Error(notes)
	}
	r.catalog.Change(func(t *iceberg.Table) { t.Specs = t.Specs[1:] })
	r.stops(`"zorder" is not supported`)
}

func TestReusedNameGetsAColumnOfItsOwn(t *testing.T) {
	r := newRig(t)
	const renamed = `b="int","aliases":["a"]`
	first := r.registry.Avro(t, "a=int")
	for _, value := range [][]byte{
		first(`{"a":1}`), r.registry.Avro(t, renamed)(`{"b":2}`), r.registry.Avro(t, "a=int", "b=int")(`{"a":9,"b":3}`), first(`{"a":4}`),
	} {
		r.produce(0, value)
		r.write(r.options())
	}
	r.has("a", "1 2 3 4")
	r.has("a__2", "9")
}

// Neither claim changes the schema.
func TestTwoWritersCannotClaimOneColumn(t *testing.T) {
	r := newRig(t)
	r.createTable("id:int")
	r.produce(0, nil)
	r.write(r.options())
	r.produce(0, r.registry.Avro(t, "ID=int")(`{"ID":1}`))
	r.write(r.intercept("ottla.columns", func(func()) bool {
		r.produce(1, r.registry.Avro(t, "id=int")(`{"id":2}`))
		r.must(r.writeOnly(r.options(), 1))
		return true
	}))
	r.has("id", "2")
	r.has("ID__2", "1")
}

func TestWidenedColumnHasExactPartitions(t *testing.T) {
	r := newRig(t)
	r.createTable("v:float")
	r.partitionBy("identity")
	r.produce(0, r.registry.Avro(t, "v=double")(`{"v":0.1}`))
	r.write(r.options())
	if got := r.files()[0]["partition"].(map[string]any)["p0"]; got != 0.1 {
		t.Error(got)
	}
}

func TestValueWithoutAPartitionIsABadCell(t *testing.T) {
	r := newRig(t)
	r.createTable("l:long i:int d:decimal(2,1)")
	r.partitionBy("truncate[10]", "truncate[10]", "truncate[50]")
	encode := r.registry.Avro(t, "l=long", "i=int", "d=double")
	r.produce(0, encode(`{"l":-9223372036854775808,"i":-2147483648,"d":-5}`), encode(`{"l":-9223372036854775800,"i":-2147483640,"d":-9.9}`))
	if notes := r.notesOf(r.options()); !strings.Contains(notes, "_kafka_error: 2; the first: the partition field p0") {
		t.Error(notes)
	}
	r.has("l", "-9223372036854775800")
	r.has("i", "-2147483640")
	r.has("d", "-50")
}

func TestMessagesHaveThePathOfAColumn(t *testing.T) {
	r := newRig(t)
	r.createTable(`days:{"type":"list","element-id":9,"element":"date","element-required":true}`)
	if _, err := Write(t.Context(), r.options()); !strings.Contains(fmt.Sprint(err), `"days.element" is required`) {
		t.Error(err)
	}
	r.createTable(`days:{"type":"list","element-id":9,"element":"date"}`)
	r.produce(0, r.registry.Avro(t, `days={"type":"array","items":"string"}`)(`{"days":["soon"]}`))
	r.write(r.options())
	r.has("_kafka_error", "column days.element of type date cannot hold its value")
}

func TestPlainJSONInAnOwnersTableGetsAHint(t *testing.T) {
	r := newRig(t)
	r.createTable("a:long")
	r.produceJSON(0, `{"a":1}`)
	if notes := r.notesOf(r.options()); !strings.Contains(notes, "--json-subject") || !strings.Contains(notes, "_kafka_json (string)") {
		t.Error(notes)
	}
}
