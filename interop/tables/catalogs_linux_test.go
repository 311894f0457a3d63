package tables

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/interop/target"
)

func TestNessie(t *testing.T) {
	if !isolated(t, "nessie") {
		return
	}
	s := newSite(t)
	tokens := s.startIssuer()
	url, token := s.startNessie(tokens), tokens.token(time.Hour)
	t.Setenv("ICEBERG_CATALOG_CREDENTIAL", "writer:secret")
	o := newOrders(vendingLake(s, url+"/iceberg", token, "--oauth-url "+tokens.url), "shop.europe.orders")
	writer := o.writeBesideAnEngine()
	o.await(writer, func() bool { return tokens.issued.Load() > 1 })
	o.changeWithoutWriter(writer)

	// A rollback takes offsets and schema back too.
	head := func() string {
		var answer struct{ Reference struct{ Hash string } }
		s.must(json.Unmarshal(s.request(http.MethodGet, url+"/api/v2/trees/main", token, ""), &answer))
		return answer.Reference.Hash
	}
	earlier := head()
	o.evolve()
	o.transact(true)
	o.catchUp("")
	s.request(http.MethodPut, url+"/api/v2/trees/main@"+head(), token, fmt.Sprintf(`{"type":"BRANCH","name":"main","hash":%q}`, earlier))
	o.catchUp("")
	o.verify()

	o.fails(writeLine(o.topic, "other.orders", o.catalog)+" --until-end --warehouse signing", "only remote signing")
}

func TestUnityCatalog(t *testing.T) {
	if !isolated(t, "unity") {
		return
	}
	s := newSite(t)
	url, token := s.startUnity()
	t.Setenv("ICEBERG_CATALOG_TOKEN", token)
	o := newOrders(vendingLake(s, url, token, ""), "shop.orders")
	o.changeWithoutWriter(o.writeBesideAnEngine())

	s.request(http.MethodPost, url+"/v1/catalogs/lake/namespaces/shop/tables/orders", token,
		`{"requirements":[],"updates":[{"action":"set-properties","updates":{"history.expire.max-snapshot-age-ms":"1"}}]}`)
	o.expire()
	o.verify()
}

// vendingLake has no Spark, and nobody in it has a key or an address of the bucket.
func vendingLake(s site, url, token, flags string) lake {
	s.save("bucket.properties", "")
	return lake{site: s, catalog: url + " --warehouse lake " + flags, properties: map[string]string{"uri": url, "token": token, "warehouse": "lake"}}
}

// changeRows starts PyIceberg, which deletes a range of ids and adds a row.
func (o *orders) changeRows(first, last int64) (done <-chan error) {
	added := 1_000_000 + first
	o.ids = append(slices.DeleteFunc(o.ids, func(id int64) bool { return first <= id && id <= last }), added)
	properties, _ := json.Marshal(o.properties)
	cmd := o.command(target.Installed(o, "tables", "bin", "python"), "-c", o.read("change_rows.py"),
		string(properties), o.table, fmt.Sprint(added), fmt.Sprintf("id >= %d and id <= %d", first, last))
	result := make(chan error, 1)
	go func() {
		out, err := cmd.CombinedOutput()
		if err != nil {
			err = fmt.Errorf("%w: %s", err, out)
		}
		result <- err
	}()
	return result
}

// writeBesideAnEngine returns a writer that has kept committing while PyIceberg changed the table.
func (o *orders) writeBesideAnEngine() *target.Broker {
	o.transact(true)
	o.transact(false) // it waits for the markers
	writer := o.spawn(o.ottlaArgs(writeLine(o.topic, o.table, o.catalog) + " --commit 2s")...)
	produced := len(o.ids) + o.bad
	caughtUp := func() bool {
		total := 0
		for line := range strings.Lines(writer.Log()) {
			rows := 0
			fmt.Sscanf(line, "committed %d row", &rows)
			total += rows
		}
		return total >= produced
	}
	o.await(writer, caughtUp)
	o.evolve()
	changed := o.changeRows(10, 19)
	for round := range 13 { // which merges manifests
		if round == 12 {
			o.must(<-changed)
		}
		o.transact(true)
		produced += 101
		o.await(writer, caughtUp)
	}
	return writer
}

// changeWithoutWriter deletes the newest rows, which looks most like a rollback.
func (o *orders) changeWithoutWriter(writer *target.Broker) {
	writer.Kill()
	o.must(<-o.changeRows(o.next-100, o.next))
	o.transact(true)
	o.catchUp("")
}
