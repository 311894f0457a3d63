package cli

import (
	"archive/zip"
	"encoding/base64"
	"encoding/hex"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestMirrorIsWatched follows a mirror in the metrics and the console, up to a late writer.
func TestMirrorIsWatched(t *testing.T) {
	t.Parallel()
	from, to := startSite(t, nil), startSite(t, nil)
	to.want("/metrics", "ottla_build_info", "!ottla_mirror")
	to.want("/console/mirrors", "has no mirror")
	to.want("/console/mirror?name=m", "there is no mirror")
	from.want("produce orders < a\nb\n", succeeds)
	from.want("produce clicks < a\n", succeeds)
	to.want("mirror create m --from "+from.node.Addr(), succeeds)

	const orders = `\{mirror="m",topic="orders"\} `
	to.await("mirror status --partitions", "clicks mirroring 0 1 1 1 0.0 0 0 orders mirroring 0 1 2 2 0.0 0 0")
	metrics := to.await("/metrics", "ottla_mirror_lag_records"+orders+"0 ", "ottla_mirror_lag_seconds"+orders+"0 ", "ottla_mirror_stopped_partitions"+orders+"0 ",
		`copied_bytes_total\{mirror="m"\} [1-9]`, `converted_messages_total\{mirror="m"\} 0`, `mirror_paused\{mirror="m"\} 0`, `mirror_problems\{mirror="m"\} 0`)
	alerts, err := os.ReadFile("../../../packaging/helm/ottla/files/alerts.yaml")
	to.check(err)
	for _, series := range regexp.MustCompile(`ottla_mirror_\w+\{`).FindAllString(string(alerts), -1) {
		if !strings.Contains(metrics, series) {
			t.Errorf("an alert needs %s…}", series)
		}
	}
	const link = `href="/console/mirror\?name=m"`
	to.await("/console/mirrors", link, `state good">mirroring`, `"LAG">0<`)
	to.want("/console/topic?name=orders", "Read-only, copied by the mirror", link, "do/replay", "!do/produce")
	to.want("/console/topic/partitions?name=orders", link, "do/delete-topic", "!do/delete-records", "!do/add-partitions")

	to.want("mirror pause m --topic clicks", succeeds)
	to.await("/metrics", `mirror_paused\{mirror="m"\} 1`, `lag_seconds\{mirror="m",topic="clicks"\} [0.]*[1-9]`)
	to.await("/console/mirror?name=m", `state busy">paused`, `"LAG">unknown<`)
	to.want("mirror failover m --topic orders --execute", `^ottla: warning: \[records_lost\] orders `, succeeds)
	to.await("/console/topic?name=orders", "do/produce", "!"+link)
	from.want("produce orders < late\n", succeeds)
	to.want("topic create both", succeeds)
	from.want("topic create both", succeeds)
	to.await("/metrics", `late_offsets\{mirror="m"\} 1`, `mirror_problems\{mirror="m"\} 1`, "!"+orders)
	to.want("/console/mirror?name=m", `state bad">needs attention`, `offsets beyond the promotion \(1 in all\)`, "topic both: this cluster has a topic of that name")
}

// TestMirroredNamesStayText has the console name a group of the source, which has also run here.
func TestMirroredNamesStayText(t *testing.T) {
	t.Parallel()
	const group = "<img src=x>"
	from, to := startSite(t, nil), startSite(t, nil)
	commit := func(s *site, offset int64) {
		cl, err := kgo.NewClient(kgo.SeedBrokers(s.node.Addr()))
		s.check(err)
		defer cl.Close()
		s.check(kadm.NewClient(cl).CommitAllOffsets(t.Context(), group, kadm.Offsets{"orders": {0: {Topic: "orders", At: offset, LeaderEpoch: -1}}}))
	}
	from.want("produce orders < a\n", succeeds)
	to.want("mirror create m --from "+from.node.Addr(), succeeds)
	commit(to, 0)
	commit(from, 1)
	to.await("/console/mirror?name=m", "group &lt;img src=x&gt;: ", "!<img src=x")
}

func TestMirrorKeepsItsSecret(t *testing.T) {
	t.Parallel()
	const secret, wrong = "Tr0ub4dor-and-more", "Wr0ng-but-secret-too"
	login := func(password string) string {
		return "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" +
			`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="reader" password="` + password + `";` + "\n"
	}
	from, to := startSite(t, map[string]string{
		"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": "PLAIN", "connection.failed.authentication.delay.ms": "0",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_reader="` + secret + `";`,
	}), startSite(t, nil)
	good, bad := to.file("good.properties", login(secret)), to.file("bad.properties", login(wrong))
	from.flags += " -F " + good
	from.want("produce orders < a\n", succeeds)

	seen, source := map[string]string{}, " m --from "+from.node.Addr()+" --from-config "
	look := func(line string, patterns ...string) { seen[line] += to.await(line, patterns...) }
	manifest := func(file string) string {
		return " -f - < mirrors: [{name: m, from: [" + from.node.Addr() + "], loginFile: " + file + "}]"
	}
	const refused = "SASL_AUTHENTICATION_FAILED.* exit 1$"
	look("mirror create -v"+source+bad, refused)
	look("mirror check --format json"+source+good, succeeds)
	look("apply --execute --format json"+manifest(good), `"done": true`, succeeds)
	look("consume orders -e", "^a exit 0")
	look("mirror create --replace"+source+bad, refused)
	look("apply --reset-passwords"+manifest(bad), refused)
	look("apply --reset-passwords --execute"+manifest(good), "update mirror m login: that of", succeeds)
	for _, line := range []string{
		"mirror status --format json", "mirror check m --format json", "topic config orders --all", "topic describe orders --format json",
		"config broker --all", "config broker 1 --all", "export", "export --format json",
	} {
		look(line, succeeds)
	}
	look("cluster health --format json")
	for _, page := range []string{"", "mirrors", "mirror?name=m", "topic/config?name=orders", "topic/partitions?name=orders", "cluster", "broker?name=1", "node"} {
		look("/console/"+page, "status 200$")
	}
	look("/metrics", "ottla_mirror_lag_records")

	bundle := filepath.Join(t.TempDir(), "bundle.zip")
	look("debug bundle --cpu-profile 0 -o "+bundle, succeeds)
	archive, err := zip.OpenReader(bundle)
	to.check(err)
	defer archive.Close()
	for _, f := range archive.File {
		r, err := f.Open()
		to.check(err)
		content, err := io.ReadAll(r)
		to.check(err)
		seen[filepath.Base(f.Name)] += string(content)
	}
	if !strings.Contains(seen["mirrors.json"], `"orders"`) {
		t.Errorf("the bundle lacks the mirror: %s", seen["mirrors.json"])
	}

	seen["the log of the mirror"], seen["the log of the source"] = to.stop(), from.stop()
	to.flags = ""
	for _, flags := range []string{"--deep-iteration", "--print-data-log", "--print-data-log --format json"} {
		look("storage dump "+flags+" "+filepath.Join(to.data, "__cluster_metadata-0", "00000000000000000000.log"), `ottla\.mirror\.login`, succeeds)
	}
	for where, text := range seen {
		for _, form := range append(spellings(secret), spellings(wrong)...) {
			if strings.Contains(text, form) {
				t.Errorf("%s has the secret as %s", where, form)
			}
		}
	}
}

// spellings returns a text as it is, in hex, and in base64 at each of the three alignments.
func spellings(text string) []string {
	all := []string{text, hex.EncodeToString([]byte(text))}
	for skipped := range 3 {
		rest := text[skipped:]
		all = append(all, base64.StdEncoding.EncodeToString([]byte(rest[:len(rest)/3*3])))
	}
	return all
}
