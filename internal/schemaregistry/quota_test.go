package schemaregistry_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/budgets"
	"ottla/internal/health"
	"ottla/internal/testkit/budgettest"
	"ottla/ottlatest"
)

// sized registers a schema of some kB as the owner of a subject.
func sized(subject string, kB int) string {
	return fmt.Sprintf("as w:%s POST /subjects/%[1]s/versions `{\"type\":\"int\",\"x\":%q}`", subject, strings.Repeat("x", 1000*kB))
}

func TestStorageQuotaHoldsOnEveryNode(t *testing.T) {
	seed := kgo.SeedBrokers(ottlatest.Start(t).Addr())
	expect(t, open(t, time.Now, seed), sized("a", 10), "200 ")
	r := open(t, time.Now, seed).BePatient().Limit(1<<20, 10_000)
	const refused, owner = "reached the storage quota", "as w:a,m:a "
	for _, step := range [][2]string{
		{sized("a", 1), refused},
		{owner + `PUT /config/a {"compatibility":"NONE"}`, refused},
		{owner + `PUT /mode/a {"mode":"READWRITE"}`, refused},
		{sized("a", 10), "200 "},
		{sized("b", 1), "200 "},
		{owner + "DELETE /subjects/a", "200 "},
		{sized("a", 1), refused},
		{owner + "DELETE /subjects/a?permanent=true", "200 "},
		{owner + `PUT /config/a {"x":"` + strings.Repeat("x", 10_000) + `"}`, "200 "},
		{sized("a", 1), refused},
	} {
		expect(t, r, step[0], step[1])
	}
}

func TestFullRegistryHasRoomForOtherTeams(t *testing.T) {
	r := open(t, time.Now, kgo.SeedBrokers(ottlatest.Start(t).Addr())).BePatient().Limit(100_000, 0)
	expect(t, r, sized("com.alpha", 99), "200 ")
	budgettest.Want(t, budgettest.Monitor(r.Budgets), budgets.Schemas, health.StateWarning, `"com.alpha"`)
	expect(t, r, sized("com.alpha", 1), "200 ")
	expect(t, r, sized("com.alpha", 2), "The registry holds more")
	expect(t, r, sized("com.beta", 13), "200 ")
	expect(t, r, sized("com.beta", 1), "The registry holds more")
	expect(t, r, sized("com.gamma", 13), "200 ")
	expect(t, r, sized("com.delta", 1), "The registry holds more")
	budgettest.Want(t, budgettest.Monitor(r.Budgets), budgets.Schemas, health.StateProblem, `"com.alpha"`)
}

func TestParsedSchemasStayWithinTheirBudget(t *testing.T) {
	const limit = 200_000
	r := open(t, time.Now, kgo.SeedBrokers(ottlatest.Start(t).Addr())).BePatient().CacheAtMost(limit)
	for i := range 20 {
		expect(t, r, fmt.Sprintf("POST /subjects/s%d/versions `{\"type\":\"enum\",\"name\":\"E%[1]d\",\"symbols\":[\"A\"]}`", i), "200 ")
		expect(t, r, fmt.Sprintf("GET /subjects/s%d/versions/1?format=resolved", i), "200 ")
	}
	budgettest.Want(t, budgettest.Monitor(r.Budgets), budgets.ParsedSchemas, health.StateOK, "")
	var uses budgets.Uses
	r.Budgets(&uses)
	if uses[budgets.ParsedSchemas].Used > limit {
		t.Errorf("the cache has %d bytes", uses[budgets.ParsedSchemas].Used)
	}
}
