package operations

import (
	"slices"
	"strings"
)

// action is something that an operator does.
type action struct {
	name string
	// weight is its share of the drawn steps.
	weight int
	// run returns false if there was nothing to do. All topics exist before and after it.
	run func(*world, choice) bool
	// commands are those that it may run to change the cluster.
	commands string
}

var actions = []action{
	{"add-partitions", 2, (*world).addPartitions, "topic add-partitions"},
	{"config", 7, (*world).changeConfig, "topic config, group config"},
	{"trim", 3, (*world).trim, "topic trim"},
	{"recreate", 2, (*world).recreate, "topic delete, topic create"},
	{"restore-topic", 4, (*world).restoreTopic, "topic delete, restore"},
	{"restore-as", 3, (*world).restoreAs, "restore"},
	{"restore-cluster", 1, (*world).restoreCluster, "restore"},
	{"redrive", 5, (*world).redrive, "group redrive"},
	{"skip", 1, (*world).skipDelayed, "delay skip"},
	{"reset-offsets", 1, (*world).resetOffsets, "group reset-offsets"},
	{"apply", 1, (*world).apply, "apply"},
	{"prune", 1, (*world).prune, "apply"},
	{"drain", 1, (*world).drain, "broker drain, broker remove"},
	{"restart", 1, (*world).restart, ""},
	{"days", 2, (*world).passDays, "config broker"},
	{"remedy", 3, (*world).followRemedies, "delay start, config broker, topic config, acl delete"},
	{"revoke", 0, (*world).revoke, "acl deny, acl delete"}, // Draw adds it to the other steps
}

// siteActions need two sites.
var siteActions = []action{
	{"link", 4, (*world).disturbLink, ""},
	{"pause", 3, (*world).pauseMirror, "mirror pause, mirror resume"},
	{"promote", 4, (*world).promote, "mirror promote"},
	{"failover", 10, (*world).failover, "mirror failover"},
	{"reverse", 9, (*world).reverse, "mirror reverse, quota set, quota delete"},
	{"false-alarm", 0, (*world).falseAlarm, "mirror failover, mirror resume"}, // Draw adds it to the other steps
}

// oneSiteOnly has the actions that the model cannot follow with two sites.
var oneSiteOnly = []string{
	"restore-cluster", // the source goes back behind its mirror
	"prune",           // it keeps the topics that a mirror has created
}

func actionsFor(twoSites bool) []action {
	if !twoSites {
		return actions
	}
	return slices.DeleteFunc(slices.Concat(actions, siteActions), func(a action) bool { return slices.Contains(oneSiteOnly, a.name) })
}

// idle is never drawn. Shrink puts it in place of other actions.
var idle = action{name: "idle", run: func(w *world, _ choice) bool {
	w.journal.command("# the application runs another round")
	return true
}}

func actionNamed(name string) action {
	all := slices.Concat(actions, siteActions)
	return all[slices.IndexFunc(all, func(a action) bool { return a.name == name })]
}

// DrawnCommands returns the commands with which the actions change a cluster, such as "topic trim".
func DrawnCommands() []string { return commandsOf(slices.Concat(actions, siteActions)) }

func commandsOf(actions []action) (commands []string) {
	for _, a := range actions {
		if a.commands != "" {
			commands = append(commands, strings.Split(a.commands, ", ")...)
		}
	}
	slices.Sort(commands)
	return slices.Compact(commands)
}
