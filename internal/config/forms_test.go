package config

import (
	"fmt"
	"strings"
	"testing"

	"ottla/internal/testkit/textforms"
)

func TestFormsOfFiles(t *testing.T) {
	const key, provider = "ssl.key.password", "config.providers=p\nconfig.providers.p.class="
	const properties = key + "=pässword\n# a comment\n"
	for name, c := range map[string]struct {
		clean   string
		sources func(content string) Sources
	}{
		"server.properties": {properties, func(s string) Sources { return Sources{File: s} }},
		"defaults":          {properties, func(s string) Sources { return Sources{Defaults: s} }},
		"file provider": {properties, func(string) Sources {
			return Sources{File: provider + "FileConfigProvider\n" + key + "=${p:f:" + key + "}"}
		}},
		"directory provider": {"pässword\n", func(string) Sources {
			return Sources{File: provider + "DirectoryConfigProvider\n" + key + "=${p:d:f}"}
		}},
		"credentials": {"pässword\n", func(string) Sources {
			return Sources{Env: []string{"KAFKA_ADVERTISED_LISTENERS=SSL://h:1", "KAFKA_SSL_KEY_CREDENTIALS=f"}}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			read := func(content []byte) (any, error) {
				s := c.sources(string(content))
				s.ReadFile = func(string) ([]byte, error) { return content, nil }
				b, err := Load(s)
				if err != nil {
					return nil, err
				}
				value, _, _ := b.Value(key)
				return trim(value), nil
			}
			textforms.Check(t, c.clean, "pässword", read)
			if got, err := read([]byte(strings.ReplaceAll(c.clean, "ä", "\xe4"))); !strings.Contains(fmt.Sprint(err), "line 1: the text is not UTF-8") {
				t.Errorf("Latin-1: %q, %v", got, err)
			}
			if got, err := read([]byte(c.clean + "# Zo\xeb")); c.clean == properties && got != "pässword" {
				t.Errorf("Latin-1 in a comment: %q, %v", got, err)
			}
		})
	}
}

func TestQuotesAroundAValueGetAWarning(t *testing.T) {
	l, fail := fromFile(FromFile, "f", "a=\"\nb=\"x\" \nc=\"x\",\"y\"\nd=x=\"y\"")
	if want := "f:2: " + QuotesWarning; fail != nil || len(l.warnings) != 1 || l.warnings[0] != want {
		t.Errorf("%q, %v; want %s", l.warnings, fail, want)
	}
}
