package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ottla/internal/facts"
)

// OfClients diagnoses the clients and the denials of a report.
func OfClients(report *facts.Report) (r Result) {
	const busyConnectRate = 0.5 // per second
	now := report.Now
	for _, e := range slices.Backward(report.Denials) {
		r.denial(now, e)
	}
	for _, c := range report.Clients {
		switch {
		case now.Sub(c.LastSeen) > recent || IsTool(c.Client):
		case c.TooOld != "":
			r.add(Diagnosis{Code: OldClient, Remedy: "Upgrade its library.", Message: fmt.Sprintf("Client %s sends %s, which the brokers no longer support.", who(c.Client), c.TooOld)})
		case c.Refusal != nil && now.Sub(c.Refusal.Time) < recent && (remedies[c.Refusal.Error] != "" || c.Refusal.Error == ""):
			last := *c.Refusal
			last.Request = "" // the count includes all kinds of requests
			r.add(refusal(now, c.Client, last))
		case c.ConnectRate >= busyConnectRate && c.Connects >= int64(c.Connections)+30:
			r.add(Diagnosis{
				Code:    ConnectionChurn,
				Message: fmt.Sprintf("Client %s opens %.0f connections a minute, and has %d open.", who(c.Client), 60*c.ConnectRate, c.Connections),
				Remedy:  "It probably creates a client for each task, or keeps restarting. Create one client, and share it.",
			})
		case c.Software == "" && c.WriteRate+c.ReadRate > 0:
			r.note(Diagnosis{Code: OldClient, Message: fmt.Sprintf("Client %s does not name its library, so it probably speaks a protocol from before Kafka 2.4.", who(c.Client))})
		}
	}
	return r
}

// IsTool reports whether a client is a command of ottla or the console. They tell their user of a
// failure themselves, and they try requests for which the user may have no right.
func IsTool(c facts.Client) bool {
	return (c.ID == "ottla" || c.ID == "ottla-console") && strings.HasPrefix(c.Software, "ottla")
}

// denials adds the denials that concern one resource.
func (r *Result) denials(now time.Time, all []facts.Event, resourceType, name string) {
	for _, e := range slices.Backward(all) {
		if strings.EqualFold(strings.ReplaceAll(e.Right.ResourceType, "_", ""), resourceType) && e.Right.Resource == name {
			r.denial(now, e)
		}
	}
}

// isCreation is true for the denial that a client gets if it starts before its topic exists. It means nothing afterwards.
func isCreation(e facts.Event) bool { return e.Right.Operation == "CREATE" }

func (r *Result) denial(now time.Time, e facts.Event) {
	if now.Sub(e.Time) > recent || IsTool(e.Client) {
		return
	}
	resource := strings.ToLower(strings.ReplaceAll(e.Right.ResourceType, "_", " ")) + " " + cmp.Or(e.Right.Resource, "that it has asked for by id")
	r.add(Diagnosis{
		Code:    Denied,
		Message: fmt.Sprintf("Client %s lacks the right %s on the %s.", who(e.Client), e.Right.Operation, resource),
		Remedy:  "An administrator can grant it with 'ottla acl allow', whose --producer and --consumer give all that such a client needs.",
	})
}

// remedies has advice for the errors that an application causes.
var remedies = map[string]string{
	"MESSAGE_TOO_LARGE":           "Raise the topic's max.message.bytes, or send smaller records.",
	"RECORD_LIST_TOO_LARGE":       "Raise the topic's segment.bytes, or send smaller batches.",
	"INVALID_RECORD":              "Correct the producer. It does not send these records again.",
	"INVALID_TIMESTAMP":           "Check the producer's clock, and that it sends milliseconds.",
	"INCONSISTENT_GROUP_PROTOCOL": "All members need one assignor in common. List both in partition.assignment.strategy, or stop the old members first.",
	"INVALID_SESSION_TIMEOUT":     "Choose a session.timeout.ms between the brokers' group.min.session.timeout.ms and group.max.session.timeout.ms.",
	"INVALID_TRANSACTION_TIMEOUT": "Lower transaction.timeout.ms, or raise the brokers' transaction.max.timeout.ms.",
	"FENCED_INSTANCE_ID":          "Give each instance its own group.instance.id.",
	"UNRELEASED_INSTANCE_ID":      "Give each instance its own group.instance.id.",
}

// refusedEvent leaves out errors that healthy clients get once, as when a new instance fences the old one.
func (r *Result) refusedEvent(now time.Time, e facts.Event) {
	persists := e.Count >= 3 && e.Time.Sub(e.First) >= brief
	d := refusal(now, e.Client, facts.Refusal{Time: e.Time, Count: e.Count, Request: e.Request, Error: e.Error, Detail: e.Detail})
	if d.Remedy == "" && e.Remedy != "" {
		d.Remedy = strings.ToUpper(e.Remedy[:1]) + e.Remedy[1:] + "."
	}
	if persists || d.Remedy != "" && !isFenced(e.Error) {
		r.add(d)
	}
}

func refusal(now time.Time, c facts.Client, f facts.Refusal) Diagnosis {
	reasons := filter([]string{f.Error, strings.TrimSuffix(f.Detail, ".")}, func(s string) bool { return s != "" })
	return Diagnosis{Code: Refused, Remedy: remedies[f.Error], Message: fmt.Sprintf("The brokers have refused %s of %s, the last one %s ago: %s.",
		count(f.Count, strings.TrimSpace(f.Request+" request")), who(c), span(now.Sub(f.Time)), cmp.Or(strings.Join(reasons, ": "), "the connection was closed"))}
}
