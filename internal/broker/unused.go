package broker

import (
	"maps"
	"slices"
	"strings"

	"ottla/internal/config"
	"ottla/internal/datadir"
	"ottla/internal/metadata"
)

// warnOfUnused names the settings of the start that have no effect.
func (n *Node) warnOfUnused() {
	for _, warning := range n.static.Warnings {
		n.env.Log.Warn(warning)
	}
	for _, s := range n.static.Settings() {
		if s.Known && !s.Used {
			n.env.Log.Warn(s.Name + " (set by " + s.Where + ") has no effect in Ottla")
		}
		if rest, ok := strings.CutPrefix(s.Name, "listener.name."); ok && s.Known {
			n.warnOfListener(rest, s.Name+" (set by "+s.Where+")")
		}
	}
}

// warnOfListener names a setting that is meant for no listener of this node. key begins with the listener.
func (n *Node) warnOfListener(key, setting string) {
	names := []string{n.static.Security.Controller.Name}
	for _, l := range n.static.Listeners {
		names = append(names, l.Name)
	}
	if n.static.Security.HTTPS {
		names = append(names, "HTTP")
	}
	names = strings.Fields(strings.ToLower(strings.Join(names, " ")))
	if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(key, name+".") }) {
		slices.Sort(names)
		n.env.Log.Warn(setting + " has no effect on this node. The name of a listener in a config key must be one of " + strings.Join(slices.Compact(names), ", "))
	}
}

// warnOfIgnored names what the metadata has and this node does not act on.
func (n *Node) warnOfIgnored(img *metadata.Image) {
	for _, ignored := range datadir.IgnoredIn(img) {
		if !ignored.UsedWith(n.static) {
			n.env.Log.Warn("the metadata has "+ignored.What+" that are kept and ignored", "count", ignored.Count, "effect", ignored.Effect)
		}
	}
	topics := map[string][]string{} // by config
	for t := range img.Topics() {
		for name := range img.Configs(metadata.ResourceTopic, t.Name) {
			if config.UnusedByTopics(name) {
				topics[name] = append(topics[name], t.Name)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		n.env.Log.Warn("the topic config "+name+" has no effect in Ottla", "topics", len(topics[name]), "first", slices.Min(topics[name]))
	}
}
