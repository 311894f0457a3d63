package manifest

import (
	"io/fs"
	"strings"
	"testing"

	"ottla/internal/testkit/textforms"
)

var noSources = Sources{ReadFile: func(string) ([]byte, error) { return nil, fs.ErrNotExist }, Getenv: func(string) string { return "" }}

func TestMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"# nothing":                                    "the file is empty",
		"topics:":                                      "line 1: topics must be a list",
		"topics: []\n---\nusers: []":                   "line 2: a second document",
		"topics: []\ntopics: []":                       "line 2: mapping key \"topics\" already defined",
		"topics:\n- name: a\n  partitons: 3":           "line 3: unknown field",
		"topics: [{name: a, partitions: 010}]":         "partitions must be a plain number",
		"topics: [{name: a, partitions: 1.5}]":         "partitions must be a plain number",
		"topics: [{name: a, partitions: 0}]":           "from 1 to 2147483647",
		"topics: [orders]":                             "an entry of topics must be pairs",
		"topics: [{partitions: 1}]":                    "topics: entry 1: name is missing",
		"topics: [{name: a}, {name: a}]":               "topics: a: it is listed twice",
		"topics: [{name: __consumer_offsets}]":         "the cluster manages",
		"topics: [{name: a, configs: {a: }}]":          "a must be one text",
		"topics: [&a {name: a}]\nacls: [*a]":           "field name not found",
		"cluster: {configs: {log.retention.ms: 1 mo}}": "write a duration",
		"cluster: {schemaCompatibility: backwards}":    "BACKWARD",
		"users: [{name: a, password: b}]":              "did you mean password",
		"users: [{name: a, passwordEnv: B}]":           "B has no password",
		"users: [{name: a, passwordFile: b}]":          "does not exist",
		"users: [{name: a, mechanisms: [PLAIN]}]":      "unknown mechanism",
		"acls: [{principal: a, allow: [read]}]":        "exactly one of",
		"acls: [{principal: a, topic: b}]":             "allow or deny",
		"acls: [{principal: a, topic: b, deny: [rd]}]": `"rd" is not an operation`,
		"quotas: [{limits: {}}]":                       "give user",
		"quotas: [{user: a, limits: {x: NaN}}]":        "not a number above 0",
		"schemas: [{subject: a, versions: [{}]}]":      "either file or schema",
	} {
		if _, err := Parse([]byte(text), noSources); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestTextStaysText(t *testing.T) {
	const text = "topics:\n- &a {name: 007, configs: {retention.ms: 1 hour, x: no}}\n- {<<: *a, name: 1e3}\nusers: [{name: zoë}]\n---\n"
	textforms.Check(t, text, "007 1e3 3600000 no zoë", func(content []byte) (any, error) {
		m, err := Parse(content, noSources)
		if err != nil {
			return nil, err
		}
		return strings.Join([]string{m.Topics[0].Name, m.Topics[1].Name, m.Topics[1].Configs["retention.ms"], m.Topics[1].Configs["x"], m.Users[0].Name}, " "), nil
	})
}

func TestSameValue(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"compact, delete", "compact,delete"}: true, {"TRUE", "true"}: true, {"1", "1.0"}: true, {"0.00001", "1.0E-5"}: true,
		{"9223372036854775807", "9223372036854775806"}: false, {"a", "A"}: false,
	} {
		if sameValue(pair[0], pair[1]) != want {
			t.Errorf("%q: want %v", pair, want)
		}
	}
}
