package node_test

import (
	"strings"
	"testing"

	"ottla/internal/config"
	"ottla/internal/node"
)

func TestWhoServesREST(t *testing.T) {
	for settings, want := range map[string]bool{
		"": true, "http.listener=localhost:1": true, "http.listener=none": false,
		"http.listener=:1 http.insecure=true": false, "http.listener=:1 http.tls=true": false, "http.listener=:1 http.services=rest": false,
		"http.listener=:1 http.tls=true http.services=rest": true, "console.read.only=true http.services=rest": true,
		"http.services=console,registry": false, "http.services=": false, "http.hosts=proxy.example": false,
		"console.read.only=true": false, "registry.read.only=true": false, "console.masked.fields=card": false,
	} {
		flags := map[string]string{}
		for setting := range strings.FieldsSeq(settings) {
			key, value, _ := strings.Cut(setting, "=")
			flags["ottla."+key] = value
		}
		cfg, err := config.Load(config.Sources{Flags: flags})
		if err != nil {
			t.Fatal(err)
		}
		if got := node.Serves(cfg, node.REST); got != want {
			t.Errorf("%s: %v", settings, got)
		}
	}
}
