package diagnosis

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"ottla/internal/facts"
)

func TestTransactions(t *testing.T) {
	starts := func(clients ...string) Transaction {
		txn := Transaction{Now: begin, Started: begin}
		for _, id := range clients {
			txn.Events = append(txn.Events, facts.Event{Time: begin, Kind: facts.ProducerStarted, Client: facts.Client{ID: id}})
		}
		return txn
	}
	expect(t, OfTransaction(starts("a", "b", "c")), "", "")
	expect(t, OfTransaction(starts("a", "b", "a")), "fencing", "a and b share")

	restarts := starts("a", "a", "a", "a")
	expect(t, OfTransaction(restarts), "", "")
	restarts.Events = append(restarts.Events, facts.Event{Time: begin, Kind: facts.Refused, Error: "PRODUCER_FENCED", Count: 3})
	expect(t, OfTransaction(restarts), "fencing", "probably")
	restarts.Events = append(restarts.Events, facts.Event{Time: begin, Kind: facts.TransactionTimedOut})
	expect(t, OfTransaction(restarts), "transaction_timed_out", "")

	expect(t, OfTransaction(Transaction{Now: begin, Started: begin.Add(-10 * time.Minute), Timeout: 15 * time.Minute}), "open_transaction", "times out in 5 minutes")
}

func TestClients(t *testing.T) {
	of := func(c facts.ClientLoad) Result {
		c.LastSeen = begin
		return OfClients(&facts.Report{Now: begin, Clients: []facts.ClientLoad{c}})
	}
	expect(t, of(facts.ClientLoad{ConnectRate: 2, Connects: 100, Connections: 100}), "", "")
	expect(t, of(facts.ClientLoad{ConnectRate: 2, Connects: 100}), "connection_churn", "120 connections a minute")
	expect(t, of(facts.ClientLoad{TooOld: "Produce v2"}), "old_client", "Produce v2")

	denied := func(c facts.Client) Result {
		return OfClients(&facts.Report{Now: begin, Denials: []facts.Event{{Time: begin, Client: c, Right: facts.Right{Operation: "Read", ResourceType: "Group", Resource: "g"}}}})
	}
	expect(t, denied(facts.Client{ID: "reporter"}), "denied", "Read on the group g")
	expect(t, denied(facts.Client{ID: "ottla-console", Software: "ottla 1"}), "", "")
}

func TestNameCannotBeAFlag(t *testing.T) {
	if got := strings.Join(command("group reset-offsets", "--execute", "--to-earliest"), " "); got != "group reset-offsets --to-earliest -- --execute" {
		t.Error(got)
	}
}

func TestManualHasEachCode(t *testing.T) {
	source, _ := os.ReadFile("diagnosis.go")
	manual, err := os.ReadFile("../../docs/troubleshooting.md")
	codes := regexp.MustCompile(`Code = "(\w+)"`).FindAllStringSubmatch(string(source), -1)
	if err != nil || len(codes) == 0 {
		t.Fatal(codes, err)
	}
	for _, code := range codes {
		if !strings.Contains(string(manual), "| `"+code[1]+"` |") {
			t.Errorf("docs/troubleshooting.md has no row for %s", code[1])
		}
	}
}

func TestOmittedDiagnosesAreMentioned(t *testing.T) {
	var r Result
	for i := range maxPerCode + 2 {
		r.add(Diagnosis{Code: Refused, Message: strings.Repeat("x", i)})
	}
	expect(t, Result{Notes: r.Notes}, "(omitted)", "refused")
}
