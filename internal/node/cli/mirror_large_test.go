package cli

import (
	"fmt"
	"testing"
)

func TestStatusOfALargeMirror(t *testing.T) {
	t.Parallel()
	from, to := startSite(t, nil), startSite(t, nil)
	names := ""
	for i := range 32 {
		names += fmt.Sprint(" t", i)
	}
	from.want("topic create -p 2"+names, succeeds)
	from.want("produce t7 < a", succeeds)
	from.want("consume t7 -g g -e", succeeds)
	to.want("mirror create m --from "+from.node.Addr(), "!older than Kafka 2.1", succeeds)
	to.await("mirror status m", "Nothing needs you", " t0 mirroring 2 ", " t31 mirroring 2 ")
	to.want("group lag g", " t7 ")

	to.want("mirror pause m --topic t5", succeeds)
	to.terminal = true
	to.await("mirror status m", ` t5 paused 2 .* \(31 healthy topics\) mirroring 62 0 `, "! t0 ")
}
