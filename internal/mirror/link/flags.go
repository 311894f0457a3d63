package link

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Flags returns those of 'ottla mirror create' that give these settings.
func (s *Settings) Flags() []string {
	flags := []string{"--from", strings.Join(s.From, ",")}
	add := func(flag string, values ...string) {
		for _, value := range values {
			flags = append(flags, flag, value)
		}
	}
	add("--topic", s.Topics...)
	add("--exclude", s.Exclude...)
	add("--group", s.Groups...)
	add("--principal", joined(s.Principals, "=>")...)
	add("--config", joined(s.Configs, "=")...)
	numbers := map[string]int64{"--replicas": int64(s.Replicas), "--rate": s.Rate, "--memory": s.Memory}
	for _, flag := range slices.Sorted(maps.Keys(numbers)) {
		if numbers[flag] != 0 {
			add(flag, strconv.FormatInt(numbers[flag], 10))
		}
	}
	set := map[string]bool{"--no-schemas": s.NoSchemas, "--acls": s.ACLs, "--quotas": s.Quotas, "--consistent": s.Consistent}
	return append(flags, slices.DeleteFunc(slices.Sorted(maps.Keys(set)), func(flag string) bool { return !set[flag] })...)
}

func joined(pairs map[string]string, separator string) (all []string) {
	for _, left := range slices.Sorted(maps.Keys(pairs)) {
		all = append(all, left+separator+pairs[left])
	}
	return all
}
