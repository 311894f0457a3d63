package config

import (
	"strings"
	"testing"
)

func TestRollbackTableLacksNoKey(t *testing.T) {
	table := rollbackMarkdown()
	for _, scope := range []Scope{ScopeBroker, ScopeTopic, ScopeGroup} {
		for _, k := range Keys(scope) {
			isNew := k.stored() && (k.Extension || k.Since44 || strings.HasPrefix(k.Name, "ottla."))
			if isNew && !strings.Contains(table, "`"+k.Name+"`") || isNew && !k.Since44 && k.Since == "" {
				t.Errorf("%s needs since() with its release", k.Name)
			}
		}
	}
}
