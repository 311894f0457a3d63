package console

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestEachWriteObeysTheQuota(t *testing.T) {
	t.Parallel()
	writes := map[string]string{
		"produce": "POST do/produce name=jobs&value=" + strings.Repeat("x", 100),
		"replay":  "POST do/replay name=dlq.jobs&target=jobs&offset=0:4&confirm=dlq.jobs",
		"redrive": "POST do/redrive name=workers&missing=stop&confirm=workers",
	}
	for name, first := range writes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := openConsole(t, nil)
			b.writeLetters(b.client())
			_, err := kadm.NewClient(b.client()).AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
				Entity: kadm.ClientQuotaEntity{{Type: "client-id"}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1}},
			}})
			b.check(err)
			b.await("GET access", 200, "producer_byte_rate")
			b.expect(first, 200, "Done")
			for _, next := range writes {
				b.expect(next, 422, "nothing was written", "exceeded a quota")
			}
			b.expect("GET topic?name=dlq.jobs", 200, "5 shown")
		})
	}
}
