package mirror

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
)

func TestOriginsOfAnEarlierCopyStayUnknownInAFurtherCopy(t *testing.T) {
	type entries = []kmsg.DescribeConfigsResponseResourceConfig
	var all entries
	for _, name := range config.Deleting {
		all = append(all, entries{{Name: name, Value: new(valueOf(nil, name)), Source: kmsg.ConfigSourceDynamicTopicConfig}}...)
	}
	promoted := entries{{Name: config.FormerTopics, Value: new("t:id:0:mirror"), Source: kmsg.ConfigSourceDynamicTopicConfig}}
	known := entries{{Name: config.SourceDefaults, Value: new(""), Source: kmsg.ConfigSourceDefaultConfig}}
	for name, c := range map[string]struct {
		configs entries
		want    bool
	}{
		"ordinary topic": {all[1:], true}, "all configs": {all, false}, "promoted": {promoted, false}, "with origins": {append(known, all...), true},
	} {
		if got := tellsOrigins(c.configs); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
