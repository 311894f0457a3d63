package operations

import (
	"encoding/json"
	"slices"
	"strings"

	"ottla/internal/cli"
)

// manifest is a file of ottla apply.
type manifest map[string]any

func (w *world) export() (m manifest) {
	w.ottla("export").decode(&m)
	return m
}

// without returns the file without some of its topics.
func (m manifest) without(drop func(name string) bool) manifest {
	rest := manifest{}
	for section, entries := range m {
		rest[section] = entries
	}
	rest["topics"] = slices.DeleteFunc(slices.Clone(m["topics"].([]any)), func(entry any) bool {
		return drop(entry.(map[string]any)["name"].(string))
	})
	return rest
}

func (w *world) applyFile(m manifest) output {
	text, err := json.Marshal(m)
	if err != nil {
		panic(err) // it was JSON before
	}
	w.files["cluster.yaml"] = string(text)
	return w.try("apply -f cluster.yaml --prune --execute")
}

// keepPatterns all mean the topics of the bank. Only the first is written right.
var keepPatterns = []string{"bank.*", `^bank\..*`, "bank.*, dlq.bank.*"}

// apply applies an export, which must change nothing. In half of the cases a pattern keeps the bank's topics.
func (w *world) apply(c choice) bool {
	file, pattern := w.export(), keepPatterns[0]
	if c.IntN(2) == 0 {
		pattern = pick(c.Rand, keepPatterns)
		w.journal.command("# cluster.yaml is the export, with keep.topics [%q] in place of the bank's topics", pattern)
		file = file.without(func(name string) bool { return strings.HasPrefix(name, "bank.") })
		file["keep"] = map[string]any{"topics": []string{pattern}}
	}
	if out := w.applyFile(file); out.code != cli.ExitUsage || pattern == keepPatterns[0] {
		w.mustSucceed(out)
	}
	return true
}

// prune applies an export that lacks a topic, and then the whole export.
func (w *world) prune(c choice) bool {
	if target := w.settings.target(c.topic); target != "" && w.settings.partitions(target) != w.settings.partitions(c.topic) {
		return false // the cluster would refuse to create it again
	}
	file := w.export()
	w.journal.command("# cluster.yaml is the export without %s, and then all of it", c.topic)
	w.mustSucceed(w.applyFile(file.without(func(name string) bool { return name == c.topic })))
	own := w.deleteTopic(c.topic)
	w.mustSucceed(w.applyFile(file))
	w.createTopic(c.topic, own)
	return true
}
