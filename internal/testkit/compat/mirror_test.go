package compat

import (
	"maps"
	"regexp"
	"strings"
)

// whileSlow matches the fields of a status that appear only while a site is slow to answer.
var whileSlow = regexp.MustCompile(`^ottla mirror status .*\.(consistent_cut_held_by|outdated|unknown) `)

// recordNextStep adds only the fields of the advice. The others depend on when the mirror has paused.
func (r *recorder) recordNextStep() {
	known := maps.Clone(r.fields)
	r.line("mirror status m => mirror resume")
	maps.DeleteFunc(r.fields, func(field string, _ bool) bool { return !known[field] && !strings.Contains(field, ".next.") })
}

// mirror takes a topic to a second node by a failover, and brings it back.
func (r *recorder) mirror(metrics entries) {
	var addrs, registries []string
	for _, name := range []string{"site-a", "site-b"} {
		_, ready := r.start("serve --data $DIR/" + name + setFlags(small+plain))
		r.connectTo(ready(), "")
		addrs, registries = append(addrs, r.bootstrap), append(registries, "http://"+r.http)
	}
	there, from := " -b "+addrs[0], " --from "+addrs[0]
	r.must("topic create orders" + there)
	r.must("a,b | produce orders" + there)
	r.line("mirror check m" + from)
	r.line("mirror create m --topic orders --exclude tmp* --group g* -c retention.ms=30d -r 1 --rate 1MiB --memory 1MiB --consistent" + from)
	for _, state := range []string{`"end_offset": 2,`, `"matches": true`, `"consistent_cut_age_seconds"`} {
		r.await("mirror status m --format json", state)
	}
	r.line("mirror status m => groups_copied_at")
	r.line("mirror schemas --from-registry " + registries[0] + " --registry " + registries[1])
	r.line("mirror verify m")
	r.scrape(metrics)
	r.line("mirror pause m")
	r.recordNextStep()
	r.line("! mirror promote m")
	r.line("! mirror delete m")
	r.line("mirror resume m")
	r.line("mirror failover m --consistent")
	r.line("mirror failover m --execute")
	r.must("c | produce orders" + there)
	r.must("d,e | produce orders") // or the reversal stops, because only the source has clients
	r.line("mirror reverse m --execute --from " + addrs[1] + there)
	maps.DeleteFunc(r.fields, func(field string, _ bool) bool { return whileSlow.MatchString(field) })
}
