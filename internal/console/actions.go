package console

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"ottla/internal/acl"
	"ottla/internal/client"
)

// action is a change that a form asks for. Its first field names what it is about.
type action struct {
	title string
	run   func(*call) error
	// command begins the hint. Without it, run sets the hint.
	command string
	// next is the path of the page to go on with.
	next   string
	risk   risk
	need   need
	fields []field
}

type risk uint8

const (
	harmless    risk = iota
	destructive      // the user must type the name
	previewed        // the same, after a dry run
	guarded          // the same, after the warnings of run if it has any
)

func named(label string) field {
	return field{Name: "name", Label: label, Required: true, use: asArgument}
}

var (
	schemaFields = []field{
		named("Subject"), {Name: "type", Label: "Type", Choices: []string{"avro", "protobuf", "json"}},
		{Name: "schema", Label: "Schema", Type: textarea, Required: true, use: asInput},
	}
	partitionsField = field{Name: "partition", Label: "Partitions", Hint: "all"}
)

// actions lists everything that the console can change.
var actions = map[string]action{
	"create-topic": {"Create a topic", (*call).createTopic, "topic create", "topic", guarded, need{{acl.Create, anyTopic}, {acl.Create, theCluster}}, []field{
		named("Name"), {Name: "partitions", Label: "Partitions", Hint: "default"}, {Name: "replication-factor", Label: "Replicas", Hint: "default"},
		{Name: "config", Label: "Configs, one a line", Hint: "cleanup.policy=compact", Type: textarea},
	}},
	// With this delimiter the command too takes a value of several lines as one record.
	"produce": {"Produce", (*call).produce, `produce --delimiter=\0`, "topic", harmless, need{{acl.Write, theTopic}}, []field{
		named("Topic"), {Name: "key", Label: "Key", Hint: "null"},
		{Name: "value", Label: "Value", Type: textarea, Required: true, use: asInput},
		{Name: "key-schema", Label: "Schema of the key", Hint: "none, latest or an id", use: asSchema},
		{Name: "schema", Label: "Schema of the value", Hint: "none, latest or an id", use: asSchema},
		{Name: "partition", Label: "Partition", Hint: "by key"},
		{Name: "partitioner", Label: "Partitioner, if not Java's", Choices: append([]string{""}, client.Partitioners...), optional: true},
		{Name: "header", Label: "Headers, one a line", Hint: "name=value", Type: textarea},
	}},
	"replay": {"Replay", (*call).replay, "copy", "topic", previewed, need{{acl.Write, anyTopic}}, replayFields},
	"add-partitions": {"Add partitions", (*call).addPartitions, "topic add-partitions", "topic/partitions", guarded, need{{acl.Alter, theTopic}}, []field{
		named("Topic"), {Name: "count", Label: "Partitions", Hint: "12 or +3", Required: true, use: asArgument},
	}},
	// A config can delete records: retention.ms=1.
	"alter-topic": {"Change a config", (*call).alterTopic, "topic config", "topic/config", guarded, configureTopic, []field{
		named("Topic"), {Name: "set", Label: "Set", Hint: "retention.ms=7 days"}, {Name: "delete", Label: "Reset to its default", Hint: "segment.bytes"},
	}},
	"set-config":   {"Change the config", (*call).setConfig, "", "topic/config", guarded, configureTopic, configFields},
	"reset-config": {"Reset the config", (*call).resetConfig, "", "topic/config", guarded, configureTopic, configFields[:2]},
	"delete-records": {"Delete records", (*call).deleteRecords, "topic trim", "topic/partitions", previewed, need{{acl.Delete, theTopic}}, []field{
		named("Topic"), {Name: "before", Label: "Before", Hint: "42, @-7d, end", Required: true}, partitionsField,
	}},
	"delete-topic": {"Delete the topic", (*call).deleteTopic, "topic delete", "topics", guarded, need{{acl.Delete, theTopic}, {acl.Delete, theCluster}}, []field{named("Topic")}},
	"reset-offsets": {"Reset offsets", (*call).resetOffsets, "group reset-offsets", "group", previewed, need{{acl.Read, theGroup}}, []field{
		named("Group"), {Name: "topic", Label: "Topic", Hint: "orders or orders:0,3", Required: true},
		{Name: "goal", Label: "Goal", Choices: []string{"to-earliest", "to-latest", "to-offset", "shift-by", "to-datetime", "by-duration"}, use: asChoice},
		{Name: "to", Label: "Its value, if it has one", Hint: "42, -100, 2026-01-31, 1h", use: asNothing},
	}},
	"redrive":         {"Redrive all", (*call).redriveAll, "group redrive", "group/letters", previewed, useTransactions, redriveFields},
	"redrive-letters": {"Redrive letters", (*call).redriveChosen, "group redrive", "group/letters", previewed, useTransactions, redriveChosenFields},
	"delete-group":    {"Delete the group", (*call).deleteGroup, "group delete", "groups", guarded, need{{acl.Delete, theGroup}}, []field{named("Group")}},
	"create-schema":   {"Register a schema", withRegistry((*call).createSchema), "schema create", "subject", harmless, need{{acl.Write, theSubject}}, schemaFields},
	"check-schema":    {"Check compatibility", withRegistry((*call).checkSchema), "schema check", "subject", harmless, need{{acl.Describe, theSubject}}, schemaFields},
	"set-compatibility": {"Set compatibility", withRegistry((*call).setCompatibility), "schema config", "subject", harmless, manageSubject, []field{
		named("Subject"),
		{Name: "compatibility", Label: "Level", Choices: []string{"backward", "backward_transitive", "forward", "forward_transitive", "full", "full_transitive", "none"}},
	}},
	"delete-subject":    {"Delete", withRegistry((*call).deleteSubject), "schema delete", "schemas", destructive, manageSubject, []field{named("Subject"), {Name: "version", Label: "Version", Hint: "all"}}},
	"abort-transaction": {"Abort the transaction", (*call).abortTransaction, "txn abort", "transaction", guarded, need{{acl.Write, theTxn}}, []field{named("Transactional id")}},
	"abort-hanging": {"Abort a hanging transaction", (*call).abortHanging, "txn abort", "transactions", guarded, need{{acl.Alter, theCluster}, {acl.ClusterAction, theCluster}}, []field{
		{Name: "topic", Label: "Topic", Required: true}, {Name: "partition", Label: "Partition", Required: true},
		{Name: "first-offset", Label: "First offset", Required: true},
	}},
	"create-acl":   {"Create an ACL", (*call).createACL, "", "access", guarded, alterCluster, aclFields},
	"change-acl":   {"Change the ACL", (*call).changeACL, "", "access", guarded, alterCluster, append(slices.Clone(aclFields), idField)},
	"delete-acl":   {"Delete the ACL", (*call).deleteACL, "", "access", guarded, alterCluster, []field{{Name: "name", Label: "Principal", Type: hidden, Required: true}, idField}},
	"create-user":  {"Create a user", (*call).createUser, setUser, "access", harmless, alterCluster, userFields},
	"set-password": {"Change the password", (*call).setPassword, setUser, "access", destructive, alterCluster, ofRow(userFields)},
	"delete-user":  {"Delete the user", (*call).deleteUser, "user delete", "access", guarded, alterCluster, ofRow(userFields[:1])},
	"set-quota":    {"Set a quota", (*call).setQuota, "", "access", harmless, configureCluster, quotaFields},
	"change-quota": {"Change the quota", (*call).changeQuota, "", "access", harmless, configureCluster, []field{idField, quotaValue}},
	"delete-quota": {"Delete the quota", (*call).deleteQuota, "", "access", harmless, configureCluster, []field{idField}},
}

var errReadOnly = errors.New("this console is read-only")

// offer adds the forms of actions to a page.
func (v *visit) offer(names ...string) {
	for _, name := range names {
		f := actions[name].form(name)
		if v.name != "" {
			f.Fields[0].Type, f.Fields[0].Value = hidden, v.name
		}
		v.page.Actions = append(v.page.Actions, f)
	}
}

func (a action) form(name string) *form {
	f := &form{ID: name, Title: a.title, Button: a.title, URL: Path + "do/" + name, Method: http.MethodPost, Fields: slices.Clone(a.fields)}
	switch a.risk {
	case previewed:
		f.Button = "Preview"
	case destructive:
		a.askForName(f)
	}
	return f
}

func (a action) askForName(f *form) {
	f.Button, f.Danger = a.title, true
	f.Fields = append(f.Fields, field{Name: "confirm", Label: "To confirm, type the name of the " + strings.ToLower(a.fields[0].Label), Required: true})
}

// act runs an action and shows its result. After an error it shows the form again.
func (v *visit) act(name string, a action) {
	v.page.Title = a.title
	if v.ReadOnly {
		v.page.status = http.StatusForbidden
		v.add("", errReadOnly)
		return
	}
	again := a.form(name)
	dryRun := (a.risk == previewed || a.risk == guarded) && !v.confirmed()
	p := v.execute(a, dryRun)
	v.filled(again.Fields) // a dry run may have set some
	switch {
	case p.Error != "":
		v.page.status, p.Form, p.Warnings = http.StatusUnprocessableEntity, again, nil
	case dryRun && (a.risk == previewed || p.Warnings != nil):
		for i := range again.Fields {
			again.Fields[i].Type = hidden
		}
		a.askForName(again)
		again.Fields[len(again.Fields)-1].Hint = v.name
		p.Title, p.Form, p.Links = "Nothing is changed yet", again, []link{{Text: "Cancel", URL: v.nextURL(a)}}
	default:
		p.Title, p.Warnings, p.Links = "Done", nil, []link{{Text: "Continue", URL: v.nextURL(a)}}
	}
}

func (v *visit) nextURL(a action) string {
	if slices.ContainsFunc(v.page.Sections, func(l link) bool { return l.URL == Path+a.next }) {
		return Path + a.next // a list is about no name
	}
	return about(a.next, v.name)
}

func (v *visit) execute(a action, dryRun bool) *panel {
	get := v.r.Form.Get
	if name := get(a.fields[0].Name); a.risk != harmless && !dryRun && get("confirm") != name {
		return v.add("", fmt.Errorf("nothing was changed: type %q to confirm", name))
	}
	if a.risk == previewed && !dryRun {
		a.command += " --execute"
	}
	for _, f := range a.fields {
		value := get(f.Name)
		if f.optional && value == "" {
			continue
		}
		if f.Required && value == "" || f.Choices != nil && !slices.Contains(f.Choices, value) {
			return v.add("", fmt.Errorf("the field %q needs a valid value", f.Label))
		}
	}
	defer v.snapshots.invalidate()
	return v.addPanel("", a.hint(v.value), a.run)
}

// confirmed tells a previewed action from its dry run. execute checks the typed name.
func (v *visit) confirmed() bool { return v.r.Form.Has("confirm") }

// warn notes what a guarded action is about to do.
func (c *call) warn(format string, args ...any) {
	c.panel.Warnings = append(c.panel.Warnings, fmt.Sprintf(format, args...))
}

// showWarnings adds those of a plan.
func (c *call) showWarnings(warnings client.Warnings) {
	c.panel.Warnings = append(c.panel.Warnings, warnings.Lines()...)
}

// warnOf shows the warnings of a proposal, until the user has confirmed it.
func (c *call) warnOf(p client.Proposal) {
	if !c.confirmed() {
		c.showWarnings(p.Warnings(c.ctx, c.kafka))
	}
}

// mustConfirm reports whether a guarded action must change nothing yet.
func (c *call) mustConfirm() bool { return c.panel.Warnings != nil && !c.confirmed() }
