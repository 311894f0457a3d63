package schemaregistry_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/internal/config"
	"ottla/internal/record"
	"ottla/internal/schemaregistry"
	"ottla/internal/schemaregistry/format"
)

func orderSchema(n int) string {
	return fmt.Sprintf(`{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"id","type":"long"},`+
		`{"name":"customer","type":"string"},{"name":"note%d","type":["null","string"],"default":null}]}`, n)
}

// filled starts a node with that many schemas, ten in each subject.
func filled(b *testing.B, schemas int) kgo.Opt {
	seed := kgo.SeedBrokers(startNode(b, ottla.Config{}, "127.0.0.1:0").Addr())
	expect(b, open(b, time.Now, seed), `PUT /config {"compatibility":"BACKWARD"}`, "200 ")
	records := make([]*kgo.Record, schemas)
	for i := range records {
		name := fmt.Sprintf(`"subject":"t%d-value","version":%d`, i/10, i%10+1)
		records[i] = kgo.KeyStringRecord(`{"keytype":"SCHEMA",`+name+`,"magic":1}`, fmt.Sprintf(`{%s,"id":%d,"schema":%q,"deleted":false}`, name, i+1, orderSchema(i)))
	}
	check(b, newClient(b, seed, kgo.DefaultProduceTopic(schemaregistry.Topic)).ProduceSync(b.Context(), records...).FirstErr())
	return seed
}

// BenchmarkLoad is the first request to a registry of 100,000 schemas.
func BenchmarkLoad(b *testing.B) {
	seed := filled(b, 100_000)
	for b.Loop() {
		expect(b, open(b, time.Now, seed), "GET /schemas/ids/100000", "200 ")
	}
}

// BenchmarkRegister adds compatible versions, with page-cache durability.
func BenchmarkRegister(b *testing.B) {
	r := open(b, time.Now, filled(b, 0))
	var took []time.Duration
	for n := 0; b.Loop(); n++ {
		start := time.Now()
		expect(b, r, fmt.Sprintf("POST /subjects/s%d/versions `%s`", n/10, orderSchema(n)), "200 ")
		took = append(took, time.Since(start))
	}
	slices.Sort(took)
	b.ReportMetric(took[len(took)*99/100].Seconds()*1000, "p99-ms")
}

// BenchmarkLookup calls the handler from 16 clients for each processor, with
// 100,000 schemas. Run it with -cpu 1.
func BenchmarkLookup(b *testing.B) {
	r := open(b, time.Now, filled(b, 100_000))
	expect(b, r, "GET /config", "200 ")
	for _, c := range []struct{ name, method, path, body string }{
		{"id", http.MethodGet, "/schemas/ids/777", ""},
		{"latest", http.MethodGet, "/subjects/t77-value/versions/latest", ""},
		{"schema", http.MethodPost, "/subjects/t77-value", fmt.Sprintf(`{"schema":%q}`, orderSchema(777))},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.SetParallelism(16)
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					response := httptest.NewRecorder()
					r.ServeHTTP(response, httptest.NewRequest(c.method, c.path, strings.NewReader(c.body)))
					if response.Code != http.StatusOK {
						b.Error(response.Body)
					}
				}
			})
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "lookups/s")
		})
	}
}

// BenchmarkValidate checks batches of 100 values of about 100 bytes.
func BenchmarkValidate(b *testing.B) {
	r := open(b, time.Now, filled(b, 0))
	for i, c := range []struct {
		language format.Type
		text     string
	}{
		{format.Avro, orderSchema(0)},
		{format.Protobuf, `syntax = "proto3"; message Order { int64 id = 1; string customer = 2; }`},
		{format.JSON, `{"type":"object","properties":{"id":{"type":"integer"},"customer":{"type":"string"}}}`},
	} {
		expect(b, r, fmt.Sprintf(`POST /subjects/%s-value/versions {"schemaType":%[1]q,"schema":%q}`, c.language, c.text), "200 ")
		schema, err := format.Parse(b.Context(), c.language, format.Source{Text: c.text}, nil)
		check(b, err)
		value, err := schema.Encode(format.Prefix(int32(i+1)), format.Encoding{}, []byte(`{"id":7,"customer":"`+strings.Repeat("c", 90)+`"}`))
		check(b, err)
		builder := record.NewBuilder(record.BuilderOptions{})
		for range 100 {
			builder.Append(0, nil, value)
		}
		batch, err := builder.Build()
		check(b, err)
		for _, payloads := range []bool{false, true} {
			b.Run(fmt.Sprintf("%s/payloads=%v", c.language, payloads), func(b *testing.B) {
				rules := config.SchemaValidation{Value: config.SchemaRule{Enabled: true}, Payloads: payloads}
				for b.Loop() {
					if err := r.Validate(b.Context(), string(c.language), rules, batch.Records(nil), describesAll); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64(b.Elapsed())/float64(100*b.N), "ns/record")
			})
		}
	}
}
