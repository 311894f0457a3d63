package cli

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/ottlatest"
)

// interrupter ends a command at its first message.
type interrupter func()

func (stop interrupter) Write(p []byte) (int, error) {
	stop()
	return len(p), nil
}

func TestTopicExport(t *testing.T) {
	t.Parallel()
	node := ottlatest.Start(t, ottlatest.With(map[string]string{"ottla.http.listener": "127.0.0.1:0"}))
	env := []string{BootstrapEnv + "=" + node.Addr(), RegistryEnv + "=http://" + node.HTTPAddr()}
	dir := t.TempDir()
	name := filepath.Join(dir, "t.csv")
	ottla := func(want int, input string, args ...string) string {
		t.Helper()
		s := Streams{Env: env, In: strings.NewReader(input), ReadFile: func(string) ([]byte, error) { return []byte(input), nil }}
		code, out, errs := run(t, s, args...)
		if code != want {
			t.Fatalf("%v: exit %d\n%s%s", args, code, out, errs)
		}
		return out + errs
	}
	for _, more := range []string{"", `,{"name":"s","type":"string","default":"new"}`} {
		ottla(0, `{"type":"record","name":"R","fields":[{"name":"n","type":"int"}`+more+`]}`, "schema", "create", "t-value", "r.avsc")
		ottla(0, "{\"n\":1}\n{\"n\":2}", "produce", "t", "--schema", "latest")
	}

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	code := New(Streams{Env: env, Out: io.Discard, Err: interrupter(stop)}).Execute(ctx, []string{"topic", "export", "t", name})
	if left, _ := os.ReadDir(dir); code != ExitFailed || len(left) > 0 {
		t.Fatalf("interrupted before the second reading: exit %d, and %v is left", code, left)
	}

	ottla(0, "=junk", "produce", "t")
	cl, err := kgo.NewClient(kgo.SeedBrokers(node.Addr()), kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	for _, value := range []string{"aborted", "open"} {
		cl.EndTransaction(t.Context(), kgo.TryAbort)
		cl.BeginTransaction()
		if err := cl.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		flags, says string
		lines       []string
	}{
		{"-X isolation.level=read_uncommitted", "a transaction is open", []string{`"n","s",`, "1,,0,0,", "2,,0,1,", `1,"new",0,2,`, `2,"new",0,3,`, ",,0,4,"}},
		{"--force --filter record.value.n>1", "evaluated for them: 1.", []string{`"n","s",`, "2,,0,1,", `2,"new",0,3,`}},
		{"--force -o 1:2", "wrote 1 row of", []string{`"n","_kafka_partition"`, "2,0,1,"}},
		{"--force -o 4 --type jsonl", "_kafka_error: 1;", []string{`{"_kafka_partition":0,"_kafka_offset":4`}},
		{"--force -o 4", "run them as formulas: 1.", []string{`"_kafka_partition"`, "0,4,"}},
		{"--force -o end", "wrote 0 rows", []string{`"_kafka_partition"`}},
	} {
		said := ottla(0, "", append([]string{"topic", "export", "t", name}, strings.Fields(c.flags)...)...)
		file, _ := os.ReadFile(name)
		lines := strings.Split(strings.TrimSpace(string(file)), "\n")
		right := strings.Contains(said, c.says) && len(lines) == len(c.lines)
		for i := 0; right && i < len(lines); i++ {
			right = strings.HasPrefix(lines[i], c.lines[i])
		}
		if !right {
			t.Errorf("%s says:\n%sand writes:\n%s", c.flags, said, file)
		}
	}
	ottla(0, `{"schema":{"type":"int32","name":"io.debezium.time.Date"},"payload":1}`+"\n{\"n\":1,\"m\":1}\n{\"n\":2.5,\"m\":true}\n[]\n{", "produce", "plain")
	for _, c := range []struct{ flags, says, writes string }{
		{"", "_kafka_json: 4; --connect-types", `"_kafka_partition"`},
		{"--connect-types", "_kafka_json: 3; --infer-types gives", "\n1970-01-02,0,0,"},
		{"--connect-types --infer-types", "all their values: m\n", "\n,1.0,\"1\",0,1,"},
		{"--infer-types --raw -o 1", "_kafka_json: 1; --infer-types needs", `,"{",,` + "\n"},
	} {
		said := ottla(0, "", append([]string{"topic", "export", "plain", name, "--force"}, strings.Fields(c.flags)...)...)
		if file, _ := os.ReadFile(name); !strings.Contains(said, c.says) || !strings.Contains(string(file), c.writes) {
			t.Errorf("%s says:\n%sand writes:\n%s", c.flags, said, file)
		}
	}
	ottla(ExitUsage, "", "topic", "export", "plain", name, "--force", "--infer-types", "--json-subject", "s")
	ottla(ExitFailed, "", "topic", "export", "t", name, "--force", "--filter", "record.value.typo > 1")
	ottla(ExitUsage, "", "topic", "export", "t", name)
	ottla(ExitUsage, "", "topic", "export", "t", name+".xlsx")
	ottla(ExitUsage, "", "topic", "export", "t", name, "--force", "--filter", "value > 1")
}
