package console

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/recordschema"
	"ottla/internal/share"
)

func TestEveryGroupRecordHasItsTypes(t *testing.T) {
	for _, pkg := range []string{"group", "group/streams"} {
		text, err := os.ReadFile("../../" + pkg + "/schema.txt")
		keys := regexp.MustCompile(`(?m)^key (\w+)Key (\d+)`).FindAllStringSubmatch(string(text), -1)
		if len(keys) == 0 {
			t.Fatalf("%s has no keys: %v", pkg, err)
		}
		for _, declared := range keys {
			kind, _ := strconv.Atoi(declared[2])
			key, value := groupRecord(uint16(kind))
			if got := fmt.Sprintf("%T %T", key, value); strings.Count(got, "."+declared[1]) != 2 {
				t.Errorf("%s is read as %s", declared[0], got)
			}
		}
	}
}

func TestInternalRecords(t *testing.T) {
	key := (&share.UpdateKey{GroupID: "g", TopicID: recordschema.UUID{15: 1}}).Append(nil)
	value := recordschema.AppendVersioned(nil, &share.UpdateValue{StartOffset: 7}, 0)
	for want, r := range map[string]*kgo.Record{
		`"TopicID":"AAAAAAAAAAAAAAAAAAAAAQ"`: {Topic: "__share_group_state", Key: key},
		`"StartOffset":7`:                    {Topic: "__share_group_state", Key: key, Value: value},
		`"Type":"UpdateKey"},null]`:          {Topic: "__share_group_state", Key: key, Value: value[:5]},
		`[null,null]`:                        {Topic: "orders", Key: key, Value: value},
	} {
		key, value := Internal(r)
		if got, _ := json.Marshal([]any{key, value}); !strings.Contains(string(got), want) {
			t.Errorf("%s lacks %s", got, want)
		}
	}
}
