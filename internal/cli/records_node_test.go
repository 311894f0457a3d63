package cli

import (
	"strings"
	"testing"

	"ottla/ottlatest"
)

// recordCommands starts a node. Its function runs a command whose standard error must have a text.
func recordCommands(t *testing.T) func(line, input string, code int, note string) string {
	node := ottlatest.Start(t, ottlatest.With(map[string]string{"ottla.http.listener": "127.0.0.1:0", "group.initial.rebalance.delay.ms": "0"}))
	env := []string{BootstrapEnv + "=" + node.Addr(), RegistryEnv + "=http://" + node.HTTPAddr()}
	return func(line, input string, want int, note string) string {
		t.Helper()
		code, out, errs := run(t, Streams{Env: env, In: strings.NewReader(input)}, strings.Fields(line)...)
		if code != want || !strings.Contains(errs, note) {
			t.Fatalf("%s: exit %d, want %d and %q\n%s%s", line, code, want, note, out, errs)
		}
		return out
	}
}

func TestBinaryRecordsAsJSON(t *testing.T) {
	t.Parallel()
	ottla := recordCommands(t)
	const fields = "\"headers\":[\"\xfe\",null,\"\",\"\"],\"key\":\"\xff\",\"payload\":\"a\x80\"}\n"
	ottla("produce t -J", "{"+fields, 0, "")
	for _, command := range []string{"consume t -c 1", "get t ff --key-format hex"} {
		ottla("produce t -J", strings.ToValidUTF8(ottla(command+" --format json", "", 0, ""), "?"), 0, "")
		if doc := ottla(command+" --format yaml", "", 0, ""); !strings.Contains(doc, "key_base64: /w==") {
			t.Error(doc)
		}
	}
	lines := ottla("consume t -e -J", "", 0, "Use --format json")
	if strings.Count(lines, fields) != 3 {
		t.Errorf("%q", lines)
	}
	ottla("produce t -J", strings.ToValidUTF8(lines, "\ufffd"), 0, "U+FFFD may have replaced")
}

func TestFilterOfConsumeAndCopy(t *testing.T) {
	t.Parallel()
	ottla := recordCommands(t)
	ottla("topic create t u", "", 0, "")
	ottla("schema create t-value", `{"type":"record","name":"R","fields":[{"name":"n","type":"int"}]}`, 0, "")
	ottla("produce t --schema latest", "{\"n\":0}\n{\"n\":1}\n{\"n\":2}\n{\"n\":3}\n{\"n\":4}", 0, "")
	ottla("produce t", "junk", 0, "")
	const odd = " --filter record.value.n%2==1"
	for _, c := range []struct {
		line      string
		code      int
		out, note string
	}{
		{"consume t -f %o -e" + odd, 0, "13", "evaluated for them: 1."},
		{"consume t -f %o -c 2" + odd, 0, "13", ""},
		{"consume t -e --raw" + odd, 0, "", "evaluated for them: 6."},
		{"consume t -e --filter n", ExitUsage, "", "--filter"},
		{"consume t --share-group s" + odd, ExitUsage, "", "deliveries"},
		{"consume t -g g --filter record.value.m==1", ExitFailed, "", "not committed"},
		{"consume t -g g -f %o -c 1" + odd, 0, "1", "also commits"},
		{"consume t -g g -f %o -c 1", 0, "2", ""},
		{"consume t -g g -f %o" + odd, ExitFailed, "3", "not committed"},
		{"consume t -g g -f %o -c 1", 0, "5", ""},
		{"copy t u -q -c 2" + odd, 0, "", ""},
		{"consume u -e -f %s", 0, `{"n":1}{"n":3}`, ""},
	} {
		if out := ottla(c.line, "", c.code, c.note); out != c.out {
			t.Errorf("%s prints %q, want %q", c.line, out, c.out)
		}
	}
	if out := ottla("copy t u"+odd, "", 0, "could not be evaluated at partition 0, offset 5"); !strings.Contains(out, "next offset 6") {
		t.Error(out)
	}
}
