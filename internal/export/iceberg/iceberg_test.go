package iceberg_test

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"
	"golang.org/x/oauth2/clientcredentials"

	"ottla/internal/export/iceberg"
	"ottla/internal/objstore"
	"ottla/internal/schemaregistry/column"
	"ottla/internal/testkit/tabletest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var byDay = iceberg.Definition{Columns: column.Of(column.Struct, column.Of(column.TimestampTZ).Named("at")), Timestamp: "at"}

func connect(t *testing.T, serve http.HandlerFunc) *iceberg.Catalog {
	c, err := iceberg.Connect(t.Context(), &http.Client{Transport: tabletest.Direct(serve)}, "http://catalog", "")
	must(t, err)
	return c
}

func commit(t *testing.T, table *iceberg.Table, bucket *objstore.Mem, files ...iceberg.DataFile) {
	t.Helper()
	a, err := table.Append(t.Context(), tabletest.Storage(bucket), files, time.Now())
	must(t, err)
	must(t, a.WriteList(t.Context()))
	must(t, a.Commit(t.Context()))
}

// newTable creates a table in memory. The function loads it.
func newTable(t *testing.T) (*tabletest.Catalog, func() *iceberg.Table) {
	server, name := tabletest.NewCatalog("s3://lake/t"), iceberg.Name{"kafka", "t"}
	c := connect(t, server.ServeHTTP)
	must(t, c.Create(t.Context(), name, byDay))
	return server, func() *iceberg.Table {
		table, err := c.Load(t.Context(), name, iceberg.AllSnapshots)
		must(t, err)
		return table
	}
}

// appendFiles commits files one by one. Rows and day of each are its sequence number.
func appendFiles(t *testing.T, load func() *iceberg.Table, bucket *objstore.Mem, n int) {
	for range n {
		table := load()
		sequence := column.IntValue(table.LastSequence + 1)
		stats := []column.Stats{{Field: &column.Field{ID: 1, Kind: column.Long}, Min: sequence, Max: sequence}}
		file := iceberg.NewDataFile(table.NewDataLocation(), iceberg.Partition{"at_day": int32(sequence.Int)}, sequence.Int, 1, stats)
		bucket.Set(strings.TrimPrefix(file.Location, "s3://lake/"), []byte("rows"))
		commit(t, table, bucket, file)
	}
}

func TestMergeKeepsEntries(t *testing.T) {
	_, load := newTable(t)
	bucket := objstore.NewMem()
	appendFiles(t, load, bucket, 10)
	before := tabletest.Entries(t, bucket, load().Current())
	appendFiles(t, load, bucket, 1)
	after := tabletest.Entries(t, bucket, load().Current())
	for i, e := range before {
		e["status"], e["sequence_number"], e["file_sequence_number"] = int32(0), int64(i+1), int64(i+1)
		if !reflect.DeepEqual(after[i], e) {
			t.Errorf("got %v\nwant %v", after[i], e)
		}
	}
	list := tabletest.Records(t, bucket, load().Current().ManifestList)
	got := fmt.Sprint(len(list), list[0]["min_sequence_number"], list[0]["existing_rows_count"], list[0]["partitions"])
	if got != "2 1 55 [map[contains_nan:false contains_null:false lower_bound:[1 0 0 0] upper_bound:[10 0 0 0]]]" {
		t.Error(got)
	}
}

func TestManifestsStayFew(t *testing.T) {
	if most := iceberg.MostManifests(10_000); most > 40 {
		t.Errorf("%d manifests", most)
	}
}

func TestAvroFilesAreDeflated(t *testing.T) {
	_, load := newTable(t)
	bucket := objstore.NewMem()
	appendFiles(t, load, bucket, 1)
	for _, o := range bucket.Objects("t/metadata/") {
		if data, _ := bucket.Bytes(o.Key); !bytes.Contains(data, []byte("avro.codec\x0edeflate")) {
			t.Errorf("PyIceberg would refuse %s", o.Key)
		}
	}
}

func TestManifestsOfOtherEnginesStay(t *testing.T) {
	_, load := newTable(t)
	bucket := objstore.NewMem()
	appendFiles(t, load, bucket, 1)
	location := load().Current().ManifestList
	foreign := tabletest.Records(t, bucket, location)[0]
	foreign["manifest_path"], foreign["content"], foreign["key_metadata"] = "s3://lake/t/metadata/spark-m0.avro", int32(1), []byte("k")

	r, err := ocf.NewReader(bytes.NewReader(tabletest.File(t, bucket, location)))
	must(t, err)
	var file bytes.Buffer
	schema := string(r.Metadata()["avro.schema"])
	w, err := ocf.NewWriter(&file, avro.MustParse(schema), ocf.WithSchema(strings.ReplaceAll(schema, "_files_count", "_data_files_count")))
	must(t, err)
	must(t, errors.Join(w.Encode(foreign), w.Close()))
	bucket.Set(strings.TrimPrefix(location, "s3://lake/"), file.Bytes())

	appendFiles(t, load, bucket, 11)
	if list := tabletest.Records(t, bucket, load().Current().ManifestList); len(list) != 3 || !reflect.DeepEqual(list[0], foreign) {
		t.Errorf("got %v\nwant first %v", list, foreign)
	}
}

func TestSetColumnsKeepsTheOwners(t *testing.T) {
	server, load := newTable(t)
	const owners = `{"doc":"why","id":7,"name":"ids","required":false,"type":{"type":"list","element-id":8,"element":"fixed[3]","element-required":false}}`
	set := func(field string) {
		server.Change(func(t *iceberg.Table) {
			t.SchemaID, t.Schemas = 0, []json.RawMessage{[]byte(`{"type":"struct","fields":[` + field + `]}`)}
		})
	}
	set(owners)
	root, err := load().Columns()
	must(t, err)
	root.Fields = append(root.Fields, column.MapOf(column.Of(column.Int), &column.Field{Kind: column.Decimal, Precision: 9, Scale: 2}).Named("m"))
	a, err := load().Append(t.Context(), nil, nil, time.Now())
	must(t, err)
	must(t, a.SetColumns(root))
	must(t, a.Commit(t.Context()))
	again, err := load().Columns()
	must(t, err)
	if schema := string(load().Schemas[1]); !strings.Contains(schema, owners) || again.Type() != root.Type() || !slices.Equal(again.Fields[1].Identities, []string{"name:m"}) {
		t.Errorf("%s is read as %s", schema, again.Type())
	}
	set(strings.Replace(owners, "false", "true", 1))
	if _, err := load().Columns(); !errors.Is(err, iceberg.ErrUnsupported) {
		t.Errorf("a required column: %v", err)
	}
}

func TestLocations(t *testing.T) {
	for location, want := range map[string]string{
		"s3a://lake/t/data/f": "s3://lake t/data/f", "abfss://c@a.dfs.core.windows.net/t/data/f": "azure://a/c t/data/f",
		"/w/t/data/f": "file:///w/t data/f", "file:/w/5%/data/f": "file:///w/5%25 data/f", "file:///t/data/f": "file:///t data/f",
		"hdfs://host/t/data/f": " ", "file://host/t/data/f": " ",
	} {
		if url, key, err := iceberg.SplitLocation(location); url+" "+key != want || (err != nil) != (want == " ") {
			t.Errorf("%s: %s %s, %v", location, url, key, err)
		}
	}
}

// signature follows AWS's description of SigV4, for a request without a query.
func signature(req *http.Request, secret, scope string) string {
	body, _ := io.ReadAll(req.Body)
	canonical := req.Method + "\n" + strings.ReplaceAll(req.URL.EscapedPath(), "%", "%25") + "\n\n"
	_, names, _ := strings.Cut(req.Header.Get("Authorization"), "SignedHeaders=")
	names, _, _ = strings.Cut(names, ",")
	req.Header.Set("Host", req.URL.Host)
	for name := range strings.SplitSeq(names, ";") {
		canonical += name + ":" + req.Header.Get(name) + "\n"
	}
	canonical += fmt.Sprintf("\n%s\n%x", names, sha256.Sum256(body))
	date := req.Header.Get("X-Amz-Date")
	scope = date[:8] + "/" + scope
	key := []byte("AWS4" + secret)
	for _, part := range append(strings.Split(scope, "/"), fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", date, scope, sha256.Sum256([]byte(canonical)))) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(part))
		key = mac.Sum(nil)
	}
	return fmt.Sprintf("Signature=%x", key)
}

func TestLogins(t *testing.T) {
	key := func() (credentials.Value, error) {
		return credentials.Value{AccessKeyID: "id", SecretAccessKey: "secret"}, nil
	}
	for want, login := range map[string]iceberg.Login{
		"Bearer given":  {Token: "given"},
		"Bearer secret": {OAuth: &clientcredentials.Config{ClientID: "id", ClientSecret: "secret", TokenURL: "http://catalog/tokens"}},
		"":              {SigV4: &iceberg.SigV4{Service: "s3tables", Region: "r", Key: key}},
	} {
		client := login.Client(tabletest.Direct(func(w http.ResponseWriter, req *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			switch req.URL.RequestURI() {
			case "/tokens":
				_, secret, _ := req.BasicAuth()
				fmt.Fprintf(w, `{"access_token":%q}`, secret)
			case "/v1/config?warehouse=arn%3Aa%2Fb":
				io.WriteString(w, `{"defaults":{"prefix":"arn%3Aa%2Fb"}}`)
			case "/v1/arn%3Aa%2Fb/namespaces/a%1Fb/tables":
				if login.SigV4 != nil {
					want = signature(req, "secret", "r/s3tables/aws4_request")
				}
				if got := req.Header.Get("Authorization"); !strings.HasSuffix(got, want) {
					t.Errorf("got %s, want %s", got, want)
				}
			default:
				t.Errorf("a request for %s", req.URL)
			}
		}))
		c, err := iceberg.Connect(t.Context(), client, "http://catalog/", "arn:a/b")
		must(t, err)
		must(t, c.Create(t.Context(), iceberg.Name{"a", "b", "t"}, byDay))
	}
}
