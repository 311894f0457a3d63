package bench

import (
	"fmt"
	"math/rand/v2"
	"time"

	"ottla/internal/record"
)

// orderBatch returns a batch of orders of a shop, as JSON of about 400 bytes with a key
// and a header. Names repeat and ids do not, so they compress as real events do.
func orderBatch(rng *rand.Rand, records int, o record.BuilderOptions) (record.Batch, error) {
	b, now := record.NewBuilder(o), time.Now().UTC()
	for i := range records {
		at, customer := now.Add(time.Duration(i)*50*time.Microsecond), rng.IntN(1_000_000)
		b.Append(at.UnixMilli(), fmt.Appendf(nil, "customer-%d", customer), order(rng, at, customer),
			record.Header{Key: []byte("content-type"), Value: []byte("application/json")})
	}
	return b.Build()
}

func order(rng *rand.Rand, at time.Time, customer int) []byte {
	oneOf := func(words ...string) string { return words[rng.IntN(len(words))] }
	v := fmt.Appendf(nil, `{"id":"%016x%016x","type":"order.%s","time":%q,"customer":{"id":%d,"country":%q,"returning":%t},"channel":%q,"items":[`,
		rng.Uint64(), rng.Uint64(), oneOf("created", "paid", "shipped", "delivered", "cancelled"), at.Format(time.RFC3339Nano),
		customer, oneOf("US", "DE", "GB", "FR", "JP", "BR", "IN", "CA"), rng.IntN(2) == 0, oneOf("web", "ios", "android", "store"))
	for i := range 1 + rng.IntN(3) {
		if i > 0 {
			v = append(v, ',')
		}
		v = fmt.Appendf(v, `{"sku":"SKU-%05d","name":"%s %s","quantity":%d,"price":%d.99}`, rng.IntN(20_000),
			oneOf("black", "white", "red", "large", "small", "wooden", "steel"), oneOf("chair", "lamp", "table", "shelf", "kettle", "mirror", "clock"),
			1+rng.IntN(4), rng.IntN(200))
	}
	return fmt.Appendf(v, `],"payment":{"method":%q,"currency":%q}}`, oneOf("card", "invoice", "transfer"), oneOf("USD", "EUR", "GBP"))
}
