package registry

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"ottla/interop/clients"
	"ottla/interop/target"
)

var (
	avroSeed   = flag.Uint64("avro.seed", 0, "the seed of TestAvroJava; 0 is a fresh one")
	avroShapes = flag.Int("avro.shapes", 300, "how many schemas TestAvroJava generates, each in several spellings")
)

// TestAvroJava: the registry accepts the schemas that Avro's Java library parses. Two of
// them are one version exactly if Java prints the same text, and that text finds it.
func TestAvroJava(t *testing.T) {
	if !target.Long() {
		t.Skip("needs OTTLA_TEST=long")
	}
	const spellings = 6
	target.Installed(t, "apicurio", "avro-1.12.1.jar")
	jars := filepath.Join(target.Installed(t, "apicurio"), "*")
	java := clients.Command{Argv: []string{target.Program(t, "java"), "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", jars, "avro/Schemas.java"}}
	seed := cmp.Or(*avroSeed, rand.Uint64())
	t.Logf("-avro.seed=%d", seed)
	schemas := make([]string, *avroShapes*spellings)
	for i := range schemas {
		g := avroGenerator{shape: rand.New(rand.NewPCG(seed, uint64(i/spellings))), spelling: rand.New(rand.NewPCG(^seed, uint64(i)))}
		schemas[i] = g.named("record", "", i/spellings%4)
	}
	b := target.Start(t, target.Options{Kind: target.Ottla, HTTP: true})
	printed := strings.Split(strings.TrimSpace(output(t, b, strings.Join(schemas, "\n"), java)), "\n")
	if len(printed) != len(schemas) {
		t.Fatalf("Java has answered %d of %d schemas", len(printed), len(schemas))
	}
	client := connect(t, b)
	check(t, client.Do(t.Context(), http.MethodPut, "/config", map[string]string{"compatibility": "NONE"}, nil))
	counts := map[string]int{}
	for i := 0; i < len(schemas); i += spellings {
		compareSpellings(t, client, fmt.Sprint("/subjects/s", i), schemas[i:i+spellings], printed[i:], counts)
	}
	t.Log(counts)
	for _, kind := range []string{"invalid", "same", "different"} {
		if counts[kind] < len(schemas)/20 {
			t.Errorf("too few schemas are %s", kind)
		}
	}
}

// compareSpellings registers schemas in one subject, up to the first disagreement.
func compareSpellings(t *testing.T, client *sr.Client, subject string, schemas, printed []string, counts map[string]int) {
	versions := map[string]int{} // by Java's text
	for i, schema := range schemas {
		java, kind := printed[i], "same"
		switch {
		case strings.HasPrefix(java, "!"):
			kind = "invalid"
		case len(versions) == 0:
			kind, versions[java] = "first", 1
		case versions[java] == 0:
			kind, versions[java] = "different", len(versions)+1
		}
		counts[kind]++
		got, err := postSchema(t, client, subject+"/versions", schema)
		if got == versions[java] && got > 0 {
			got, err = postSchema(t, client, subject, java)
		}
		if got != versions[java] {
			t.Errorf("version %d, want %d: %v\nsent %s\nJava %s", got, versions[java], err, schema, java)
			return
		}
	}
}

// postSchema returns the version in the answer, or 0 and the reason of a refusal.
func postSchema(t *testing.T, client *sr.Client, path, schema string) (int, error) {
	var reply struct{ Version int }
	err := client.Do(t.Context(), http.MethodPost, path, sr.Schema{Schema: schema}, &reply)
	if refusal, ok := errors.AsType[*sr.ResponseError](err); !ok || refusal.StatusCode >= http.StatusInternalServerError {
		check(t, err)
	}
	return reply.Version, err
}
