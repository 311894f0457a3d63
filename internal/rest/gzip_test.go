package rest_test

import (
	"compress/gzip"
	"io"
	"net/http"
	"strings"
	"testing"
)

func packed(text string) string {
	var out strings.Builder
	w := gzip.NewWriter(&out)
	io.WriteString(w, text)
	w.Close()
	return out.String()
}

func TestBodiesInGzip(t *testing.T) {
	t.Parallel()
	plain := start(t, nil)
	plain.createTopic("t", 1)
	u, padding := plain.with("Content-Encoding", "gzip"), packed(strings.Repeat(" ", 1<<20))
	const record = `{"value":{"type":"JSON","data":1}}`
	for request, body := range map[string]string{
		"POST /topics/t ":            `{"records":[{"value":1}]}`,
		"POST ~/topics/t/records ":   record,
		"POST /subjects/s/versions ": `{"schema":"\"int\""}`,
	} {
		whole := packed(body)
		u.expect(request+whole, 200)
		u.expect(request+body, 400, "gzip")
		u.expect(request+whole[:len(whole)-1], 400)
		tooLarge := 413
		if strings.Contains(request, "subjects") {
			tooLarge = 422
		}
		u.expect(request+whole+strings.Repeat(padding, 50), tooLarge, "has more than")
		u.expect(request+whole+strings.Repeat(packed(""), 14_000), 400, "without content")
	}
	u.expect("POST ~/topics/t/records "+packed(`{"valeu":1}`), 422)

	_, stream := u.open(http.MethodPost, "~/topics/t/records", io.MultiReader(strings.NewReader(packed(record+record)+record)))
	defer stream.Close()
	if text, _ := io.ReadAll(stream); !inOrder(string(text), []string{`"offset":2`, `"offset":3`, "gzip"}) {
		t.Errorf("a stream: %s", text)
	}
	u.await("GET /metrics", 200, `ottla_budget_used{budget="http_memory",key="ottla.memory.max",unit="bytes"} 0`)
}
