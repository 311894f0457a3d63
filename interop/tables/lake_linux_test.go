package tables

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"

	"ottla/internal/testkit/s3test"
	"ottla/interop/target"
)

// lake is a site with the example's catalog, MinIO and Spark.
type lake struct {
	site
	behind, catalog string // the catalog, and the proxy before it
	properties      map[string]string
	statements      io.Writer
	answers         *bufio.Scanner
	sparkLog        *target.Output
}

func newLake(s site) lake {
	l := lake{site: s, behind: s.startCatalog(), sparkLog: &target.Output{}}
	l.catalog = l.proxy(func(send func()) bool {
		send()
		return true
	})
	endpoint := "http://" + s3test.MinIO(s).Addr
	s.save("bucket.properties", fmt.Sprintf("ottla.bucket.endpoint=%s\nottla.bucket.region=%s\nottla.bucket.access.key=%s\nottla.bucket.secret.key=%s\n",
		endpoint, s3test.Region, s3test.AccessKey, s3test.SecretKey))
	l.properties = map[string]string{
		"type": "rest", "uri": l.catalog, "cache-enabled": "false", "s3.endpoint": endpoint, "s3.path-style-access": "true",
		"s3.region": s3test.Region, "client.region": s3test.Region, "s3.access-key-id": s3test.AccessKey, "s3.secret-access-key": s3test.SecretKey,
	}
	l.startSpark()
	return l
}

// proxy returns the URL of a proxy for the catalog, which hands each POST to a function.
// The catalog knows only folders, so the proxy moves the namespace "minio" to the bucket.
func (l lake) proxy(post func(send func()) (answer bool)) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if strings.Contains(req.URL.Path, "\x1f") { // Spark tries TABLE.snapshots as a nested name first, which this catalog refuses
			http.Error(w, `{"error":{"message":"no table","type":"NoSuchTableException","code":404}}`, http.StatusNotFound)
			return
		}
		body, _ := io.ReadAll(req.Body)
		status := http.StatusBadGateway
		send := func() {
			forward, _ := http.NewRequest(req.Method, l.behind+req.URL.RequestURI(), bytes.NewReader(body))
			if resp, err := http.DefaultClient.Do(forward); err == nil {
				defer resp.Body.Close()
				body, _ = io.ReadAll(resp.Body)
				status = resp.StatusCode
			}
		}
		if req.Method != http.MethodPost {
			send()
		} else if !post(send) {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		io.WriteString(w, strings.ReplaceAll(string(body), `"location":"`+l.dir+"/warehouse/minio", `"location":"s3://`+s3test.Bucket))
	}))
	l.Cleanup(server.Close)
	return server.URL
}

func (l *lake) startSpark() {
	args := strings.Fields(`-Xmx700m -XX:TieredStopAtLevel=1 -Dfile.encoding=UTF-8 -Duser.timezone=UTC
		-Dspark.master=local[1] -Dspark.ui.enabled=false -Dspark.driver.host=127.0.0.1 -Dspark.local.dir=spark -Dspark.sql.shuffle.partitions=1
		-Dspark.sql.extensions=org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions
		-Dspark.sql.defaultCatalog=lake -Dspark.sql.catalog.lake=org.apache.iceberg.spark.SparkCatalog`)
	for name := range strings.FieldsSeq("java.lang java.lang.invoke java.nio java.util sun.nio.ch sun.util.calendar") {
		args = append(args, "--add-opens=java.base/"+name+"=ALL-UNNAMED")
	}
	for name, value := range l.properties {
		args = append(args, "-Dspark.sql.catalog.lake."+name+"="+value)
	}
	l.save("Sql.java", l.read("spark/Sql.java"))
	cmd := l.command(l.java("spark", append(args, "Sql.java")...)...)
	in, err := cmd.StdinPipe()
	l.must(err)
	out, err := cmd.StdoutPipe()
	l.must(err)
	cmd.Stderr, l.statements, l.answers = l.sparkLog, in, bufio.NewScanner(out)
	l.must(cmd.Start())
	l.Cleanup(func() { cmd.Wait() })
}

func (l lake) spark(statement string) string {
	l.Helper()
	fmt.Fprintln(l.statements, statement)
	for l.answers.Scan() {
		if answer, ok := strings.CutPrefix(l.answers.Text(), "answer: "); ok {
			if strings.HasPrefix(answer, "failed: ") {
				l.Fatalf("%s %.2000s", statement, answer)
			}
			return answer
		}
	}
	l.Fatalf("Spark has ended:\n%s", l.sparkLog.Tail(40))
	return ""
}

func (l lake) pyIceberg(table string, filters ...string) string {
	l.Helper()
	properties, _ := json.Marshal(l.properties)
	return l.python("count_rows.py", append([]string{string(properties), table}, filters...)...)
}

func (l lake) equal(what, got, want string) {
	l.Helper()
	if got != want {
		l.Errorf("%s:\ngot  %s\nwant %s", what, got, want)
	}
}

func writeLine(topic, table, catalog string) string {
	return fmt.Sprintf("table write %s --table %s --catalog %s -c bucket.properties", topic, table, catalog)
}
