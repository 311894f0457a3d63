package txn

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"ottla/interop/clients"
	"ottla/interop/target"
)

// startPostgres returns the port of a new server, and a function that runs SQL there.
func startPostgres(t *testing.T) (port int, sql func(string)) {
	program := func(name string, args ...string) clients.Command {
		argv := append([]string{target.Installed(t, "postgresql", "env", "bin", name)}, args...)
		if os.Geteuid() == 0 { // PostgreSQL refuses root
			argv = append([]string{target.Program(t, "unshare"), "--map-user=65534"}, argv...)
		}
		return clients.Command{Argv: argv}
	}
	port, err := target.FreePort()
	must(t, err)
	data := t.TempDir()
	run(t, program("initdb", "-D", data, "-U", "postgres", "--no-sync", "--no-locale", "-E", "UTF8"))
	spawnUntil(t, os.Interrupt, program("postgres", "-D", data, "-h", "127.0.0.1", "-p", strconv.Itoa(port), "-k", "", "-c", "wal_level=logical"))
	psql := program("psql", "-h", "127.0.0.1", "-p", strconv.Itoa(port), "-U", "postgres", "-c")
	await(t, func() error { cmd, _ := command(t.Context(), psql, []string{"select"}); return cmd.Run() })
	return port, func(text string) { run(t, psql, text) }
}

const debeziumConnector = `{"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput",
	"database.hostname": "127.0.0.1", "database.port": "%d", "database.user": "postgres", "database.dbname": "postgres",
	"topic.prefix": "shop", "topic.creation.default.partitions": "3", "topic.creation.default.replication.factor": "3",
	"exactly.once.support": "required", "tombstones.on.delete": "false", "max.batch.size": "100"}`

// TestDebezium wants the snapshot of a table and then each change of each row, once and in order.
func TestDebezium(t *testing.T) {
	if !target.Full() {
		t.Skip("full form only")
	}
	const rows = 5000
	port, sql := startPostgres(t)
	sql(fmt.Sprintf("create table orders (id int primary key, paid bool); insert into orders select generate_series(-%d, -1)", rows))
	c := target.StartCluster(t, 3, target.Options{Kind: target.Default(), Set: replicated})
	plugins := t.TempDir()
	must(t, os.Symlink(filepath.Dir(target.Installed(t, "debezium", ".stamp")), filepath.Join(plugins, "debezium")))
	start := connectWorker(t, strings.Join(c.Addrs(), ","), fmt.Sprintf(debeziumConnector, port), exactlyOnce+"plugin.path="+plugins+`
		key.converter=org.apache.kafka.connect.json.JsonConverter value.converter=org.apache.kafka.connect.json.JsonConverter
		value.converter.schemas.enable=false`)
	kill, read := start(), reader(t, c[0].Addr, "shop.public.orders")
	checkChanges(t, read(rows), -rows, rows, "r")
	for round, fault := range []func(){
		func() { c[1].Kill() },
		func() { kill(); replace(t, c[1], c[2]); start() },
		func() { replace(t, c[2], c[0]) },
		func() {}, // late duplicates show in this round
	} {
		sql(fmt.Sprintf(`do $$ begin for i in %d..%d by 50 loop
			insert into orders select generate_series(i, i + 49); commit;
			update orders set paid = true where id >= i; delete from orders where id >= i; commit;
			end loop; end $$`, round*rows, (round+1)*rows-1))
		first := read(1)
		fault()
		checkChanges(t, append(first, read(3*rows-1)...), round*rows, rows, "cud")
	}
}

// checkChanges wants the same operations for each of some rows.
func checkChanges(t *testing.T, events []string, first, rows int, want string) {
	t.Helper()
	got := map[int]string{}
	for _, text := range events {
		var e struct {
			Op            string
			Before, After struct{ ID int }
		}
		must(t, json.Unmarshal([]byte(text), &e))
		if e.Op == "d" {
			e.After = e.Before
		}
		got[e.After.ID] += e.Op
	}
	for id := first; id < first+rows; id++ {
		if got[id] != want {
			t.Fatalf("row %d has the operations %q, want %q", id, got[id], want)
		}
	}
}
