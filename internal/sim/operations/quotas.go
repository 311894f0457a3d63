package operations

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// quota is a tight limit that lasts for a whole sequence. The mirror copies it to the standby.
type quota struct {
	name string
	// flags are for quota set. They are empty if an action sets the quota for a shorter time.
	flags string
}

// A batch of the application has about 130 bytes, so the rates allow one or a few in a second.
var quotas = []quota{
	{"command-reads", "--client-id ottla consumer_byte_rate=100"},
	{"command-writes", "--client-id ottla producer_byte_rate=100"},
	{mirrorReads, "--client-id ottla-mirror consumer_byte_rate=2000"},
	{"bank-writes", "--user bank producer_byte_rate=300"},
	{"shop-writes", "--user shop producer_byte_rate=1000"},
	{"shop-reads", "--user shop consumer_byte_rate=300"},
	{reversalReads, ""},
}

const mirrorReads = "mirror-reads"

// mirrorPatience is how long the mirror may take to catch up.
func (w *world) mirrorPatience() time.Duration {
	if slices.Contains(w.quotas, mirrorReads) {
		return 4 * patience
	}
	return patience
}

// reversalReads lasts only while a reversal saves records. One batch then costs more than the timeout of
// a request, and a client that connects again gets an empty answer.
const reversalReads = "reversal-reads"

// throttleReversal runs a reversal, under that quota if the sequence has it.
func (w *world) throttleReversal(reverse func()) {
	if !slices.Contains(w.quotas, reversalReads) {
		reverse()
		return
	}
	const rate = "--user " + admin + " --client-id ottla consumer_byte_rate"
	w.at(w.standby.site, func() { w.ottla("quota set %s=10", rate) })
	reverse()
	w.at(w.standby.site, func() { w.ottla("quota delete %s", rate) })
}

// tryWithinQuota runs a command that writes a transaction. If that times out under the quota, it
// follows the remedy of the error.
func (w *world) tryWithinQuota(line string) output {
	out := w.try("%s", line)
	if !slices.Contains(w.quotas, "command-writes") || !strings.Contains(out.stderr, "raise producer_byte_rate") {
		return out
	}
	const rate = "--client-id ottla producer_byte_rate"
	w.ottla("quota set %s=1000000", rate)
	out = w.try("%s", line)
	w.ottla("quota set %s=100", rate)
	return out
}

// drawQuotas leaves most sequences without any: a slow command meets fewer pending records.
func drawQuotas(r *rand.Rand) (names []string) {
	if r.IntN(3) > 0 {
		return nil
	}
	for _, q := range quotas {
		if r.IntN(2) == 0 {
			names = append(names, q.name)
		}
	}
	return names
}

// modelClient is the client id with which the model reads. It is not throttled, because a comparison must see all topics at one time.
const modelClient = "model"

func (w *world) setQuotas() {
	w.ottla("quota set --user shop ottla.quota.storage.bytes=10000000 producer_byte_rate=10000000")
	w.ottla("quota set --user shop --client-id %s consumer_byte_rate=1000000000", modelClient)
	w.journal.commands = nil // a failure lists only the tight quotas
	for _, q := range quotas {
		if slices.Contains(w.quotas, q.name) && q.flags != "" {
			w.ottla("quota set %s", q.flags)
		}
	}
}
