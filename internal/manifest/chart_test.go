package manifest

import (
	"encoding/json"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestChartKnowsTheFields(t *testing.T) {
	var schema struct {
		Definitions map[string]struct{ PropertyNames struct{ Enum []string } }
	}
	content, err := os.ReadFile("../../packaging/helm/ottla/values.schema.json")
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(content, &schema); err != nil {
		t.Fatal(err)
	}
	for _, entry := range []any{Cluster{}, Topic{}, User{}, ACL{}, Quota{}, Subject{}, Schema{}, Reference{}, Mirror{}} {
		var fields []string
		for f := range reflect.TypeOf(entry).Fields() {
			if name, _, _ := strings.Cut(f.Tag.Get("yaml"), ","); name != "" {
				fields = append(fields, name)
			}
		}
		name := strings.ToLower(reflect.TypeOf(entry).Name())
		if allowed := schema.Definitions[name].PropertyNames.Enum; !slices.Equal(allowed, fields) {
			t.Errorf("the chart allows %v for a %s, which has %v", allowed, name, fields)
		}
	}
}
