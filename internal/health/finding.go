package health

import (
	"slices"
	"strings"

	"ottla/internal/words"
)

// Finding is one problem or warning. Only Topics and Detail hold names of topics.
type Finding struct {
	Code Code `json:"code"`
	// Node is the node that the finding is about. It is nil for one about the cluster, which is
	// shown once however many nodes report it.
	Node    *int32   `json:"node,omitempty"`
	Message string   `json:"message"`
	Topics  []string `json:"topics,omitempty"`
	Detail  string   `json:"detail,omitempty"`
	Remedy  string   `json:"remedy,omitempty"`
	// RefusesWrites makes a node's warning a problem for AnyNode. It does not forbid the stop of
	// a named node, which the remedy may need.
	RefusesWrites bool `json:"refuses_writes,omitempty"`
	// Demoted is the broker that the controller keeps out of the ISRs, if the finding is about one.
	Demoted *int32 `json:"demoted,omitempty"`
}

// maxNames limits the topics in the text of a finding.
const maxNames = 5

// String states the finding in one sentence and its remedy in another, followed by the code.
func (f Finding) String() string {
	text := f.Message
	if len(f.Topics) > 0 {
		text += " (" + words.List(f.Topics, maxNames) + ")"
	}
	if f.Detail != "" {
		text += ": " + f.Detail
	}
	if f.Remedy != "" {
		text = strings.TrimSuffix(text, ".") + ". " + capitalize(f.Remedy)
	}
	return text + " [" + f.Code.name + "]"
}

// capitalize begins a sentence with a capital letter, unless it begins with a command or a config key.
func capitalize(sentence string) string {
	word, _, _ := strings.Cut(sentence, " ")
	if word == "" || word == "ottla" || strings.ContainsFunc(strings.TrimRight(word, ",:"), func(r rune) bool { return r < 'a' || r > 'z' }) {
		return sentence
	}
	return strings.ToUpper(sentence[:1]) + sentence[1:]
}

// Same tells whether two findings have the same code, node and topics.
func (f Finding) Same(other Finding) bool {
	return f.Code == other.Code && f.node() == other.node() && slices.Equal(f.Topics, other.Topics)
}

func (f Finding) node() int32 {
	if f.Node == nil {
		return AnyNode
	}
	return *f.Node
}

// Code is the stable name of a kind of finding. It is no string, so that only Define makes one.
type Code struct{ name string }

func (c Code) String() string { return c.name }

// MarshalText implements encoding.TextMarshaler.
func (c Code) MarshalText() ([]byte, error) { return []byte(c.name), nil }

// UnmarshalText also takes the codes of later releases.
func (c *Code) UnmarshalText(text []byte) error {
	c.name = string(text)
	return nil
}

// Scope says where the findings of a code come from. It selects their alert.
type Scope string

// The scopes. Only a check finds those of OfCluster and OfMigration, so they have no metric.
const (
	OfCluster    Scope = "cluster"
	OfNode       Scope = "node"
	OfBucket     Scope = "bucket"
	OfController Scope = "controller"
	OfMigration  Scope = "migration"
)

// Definition is a row of the table of codes. A finding's own remedy is more specific.
type Definition struct {
	Code            Code
	Meaning, Remedy string
}

var definitions = map[Scope][]Definition{}

// Define adds a row to the table. It is for the variables of codes.go.
func Define(scope Scope, name, meaning, remedy string) Code {
	code := Code{name}
	definitions[scope] = append(definitions[scope], Definition{code, meaning, remedy})
	return code
}

// Definitions returns the rows of a scope.
func (s Scope) Definitions() []Definition { return definitions[s] }

// Select returns the findings whose code has this scope.
func (s Scope) Select(findings []Finding) (selected []Finding) {
	for _, f := range findings {
		if slices.ContainsFunc(definitions[s], func(d Definition) bool { return d.Code == f.Code }) {
			selected = append(selected, f)
		}
	}
	return selected
}

// IfAnyTopic returns the finding with its topics sorted and each once, or nothing if it has no topic.
func (f Finding) IfAnyTopic() []Finding {
	if f.Topics = slices.Compact(slices.Sorted(slices.Values(f.Topics))); len(f.Topics) == 0 {
		return nil
	}
	return []Finding{f}
}
