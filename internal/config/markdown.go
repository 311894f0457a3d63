package config

import (
	"io"
	"math"
	"strconv"
	"strings"
	"time"
)

// preface is the beginning of docs/configuration.md.
const preface = `# Configuration

This page is generated from the table in ` + "`internal/config`" + `; ` + "`ottla config docs`" + ` prints it.

Sources of a node's configuration, highest priority first:

1. ` + "`--set name=value`" + `
2. flags such as ` + "`--listen` and `--data`" + `
3. environment variables: ` + "`OTTLA_FLUSH_METHOD` is `ottla.flush.method`" + `
4. environment variables by the rules of the apache/kafka image: ` + "`KAFKA_LOG_DIRS` is `log.dirs`" + `; ` + "`_`" + ` stands for a dot,
   ` + "`__` for `_`, `___` for `-`" + `. ` + "`CLUSTER_ID` is `ottla.cluster.id`, `KAFKA_LOG4J_ROOT_LOGLEVEL` is `ottla.log.level`" + `
5. the file given with ` + "`-c`" + `, in Java's properties format, as UTF-8 or as UTF-16 with a byte order mark; of two lines with one name the last counts, with a warning
6. the default

A source of higher priority also hides synonyms of a key: ` + "`log.retention.hours`" + ` in the environment overrides
` + "`log.retention.ms`" + ` in the file. Unknown names cause a warning. The [keys that are not used yet](#keys-that-are-not-used-yet) are accepted and have no
effect; a start and ` + "`ottla serve --check`" + ` name those that are set. A node does not start if a key names a Java class that protects
something and that Ottla cannot run; see [security](security.md).

At the command line and in the console a time or size may have a unit: ` + "`retention.ms=7d`, `segment.bytes=1.5GiB`" + `. The units are
ms, s, m, h, d, w; B, kB, MB, GB, TB; and KiB, MiB, GiB, TiB. Files and environment variables take Kafka's plain numbers.

"Alterable" says whether a running node accepts a new value by ` + "`kafka-configs --alter`" + `: per broker, or cluster-wide
(for one broker or for all); "no" requires a restart.
`

// unusedPreface begins the table of the keys without an effect.
const unusedPreface = `
## Keys that are not used yet

Ottla accepts these keys of Apache Kafka, so that an existing configuration still loads, but does not act on
them. ` + "`ottla config describe KEY`" + ` prints the type, default and range of a key.

| key | subject | meaning |
|---|---|---|
`

// WriteMarkdown writes docs/configuration.md from the table: one section per
// subject with an entry for each key that has an effect, and one table of the
// others. It leaves out internal keys.
func WriteMarkdown(w io.Writer) error {
	var out, unused strings.Builder
	out.WriteString(preface + memoryMarkdown)
	last := ""
	for _, s := range sections {
		heading := s.title
		switch s.scope {
		case ScopeTopic:
			heading = "Topic configs"
		case ScopeGroup:
			heading = "Group configs"
		}
		if heading != last {
			out.WriteString("\n## " + heading + "\n")
		}
		last = heading
		for _, row := range s.keys {
			switch k, _ := Lookup(s.scope, row.Name); {
			case row.Internal:
			case k.Used:
				out.WriteString("\n### `" + k.Name + "`\n\n" + k.Doc + "\n\n" + facts(&k) + "\n")
			default:
				unused.WriteString("| `" + k.Name + "` | " + heading + " | " + strings.ReplaceAll(k.Doc, "|", `\|`) + " |\n")
			}
		}
	}
	_, err := io.WriteString(w, out.String()+rollbackMarkdown()+unusedPreface+unused.String())
	return err
}

// facts is one line about a key: type, default, range, alterable.
func facts(k *Key) string {
	parts := []string{strings.ToLower(k.Type.String()), "default " + printedDefault(k)}
	if k.KafkaDefault == "REQUIRED" {
		parts = append(parts, "Kafka requires a value")
	} else if k.KafkaDefault != "" {
		parts = append(parts, "Kafka's default `"+k.KafkaDefault+"`")
	}
	if k.Valid != nil && k.Valid.String() != "" {
		parts = append(parts, "range `"+k.Valid.String()+"`")
	}
	if len(k.BrokerSynonyms) > 0 {
		names := make([]string, len(k.BrokerSynonyms))
		for i, s := range k.BrokerSynonyms {
			names[i] = "`" + s.Name + "`"
		}
		parts = append(parts, "from the broker's "+strings.Join(names, ", "))
	}
	if k.Scope == ScopeBroker {
		parts = append(parts, "alterable: "+map[Dynamic]string{ReadOnly: "no", PerBroker: "per broker", ClusterWide: "cluster-wide"}[k.Dynamic])
	}
	if k.Sensitive {
		parts = append(parts, "never shown")
	}
	return strings.Join(parts, " · ")
}

// printedDefault is a default. Large periods and sizes are also shown in words.
func printedDefault(k *Key) string {
	if !k.HasDefault {
		return "none"
	}
	if k.Default == "" {
		return "empty"
	}
	printed := "`" + k.Default + "`"
	n, err := strconv.ParseInt(k.Default, 10, 64)
	if err != nil || n < 1024 {
		return printed
	}
	switch {
	case n == math.MaxInt64 || n == math.MaxInt32 && k.Type == Int:
		return printed + " (no limit)"
	case strings.HasSuffix(k.Name, ".ms"):
		return printed + " (" + period(n) + ")"
	case strings.Contains(k.Name, "bytes") || strings.Contains(k.Name, "buffer.size"):
		return printed + size(n)
	}
	return printed
}

// period prints a number of milliseconds in its largest whole unit.
func period(ms int64) string {
	for _, u := range []struct {
		length time.Duration
		name   string
	}{{24 * time.Hour, "day"}, {time.Hour, "hour"}, {time.Minute, "minute"}, {time.Second, "second"}} {
		if per := u.length.Milliseconds(); ms%per == 0 {
			if n := ms / per; n != 1 {
				return strconv.FormatInt(n, 10) + " " + u.name + "s"
			}
			return "1 " + u.name
		}
	}
	return strconv.FormatFloat(float64(ms)/1000, 'f', -1, 64) + " seconds"
}

// size prints a round number of bytes in its largest unit.
func size(n int64) string {
	for _, u := range []struct {
		bytes int64
		name  string
	}{{1 << 30, "GiB"}, {1 << 20, "MiB"}, {1 << 10, "KiB"}} {
		if n%u.bytes == 0 {
			return " (" + strconv.FormatInt(n/u.bytes, 10) + " " + u.name + ")"
		}
	}
	return ""
}
