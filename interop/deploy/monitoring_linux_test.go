package deploy

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"ottla/interop/target"
)

func TestAlerts(t *testing.T) {
	begin(t)
	const tests = "testdata/alerts_test.yaml"
	run(t, target.Installed(t, "prometheus/usr/bin/promtool"), "test", "rules", tests)
	for _, rule := range parse(read(chart + "/files/alerts.yaml"))[0].list("groups")[0].list("rules") {
		contains(t, read(tests), `alertname="`+rule.text("alert")+`"`)
	}
}

func TestRecordingRules(t *testing.T) {
	begin(t)
	for _, name := range []string{"rules", "rules-confluent"} {
		run(t, target.Installed(t, "prometheus/usr/bin/promtool"), "test", "rules", "testdata/"+name+"_test.yaml")
		if strings.Contains(read(chart+"/files/"+name+".yaml"), "expr: *") {
			t.Errorf("%s.yaml has a YAML alias, which Prometheus takes for the name of a metric", name)
		}
	}
}

const prometheus = "127.0.0.1:9090"

// startPrometheus scrapes the pods as the PodMonitor says, and returns the name of the job.
func (r *release) startPrometheus(rules object) string {
	endpoint := r.get("podmonitor ottla").list("spec.podMetricsEndpoints")[0]
	job := endpoint.list("relabelings").where("targetLabel", "job").text("replacement")
	var targets objects
	for _, p := range r.pods() {
		targets = append(targets, object{"targets": []string{p.text("status.podIP") + ":9644"}, "labels": object{"instance": p.text("metadata.name")}})
	}
	write := func(o object) string { return file(r.T, string(must(yaml.Marshal(o)))) }
	config := write(object{"rule_files": []string{write(rules)}, "scrape_configs": objects{{
		"job_name": job, "scrape_interval": "1s", "scheme": endpoint["scheme"], "static_configs": targets,
		"tls_config": object{"server_name": endpoint.text("tlsConfig.serverName"), "ca_file": file(r.T, r.secret(endpoint.at("tlsConfig.ca.secret")))},
		"basic_auth": object{"username": r.secret(endpoint.at("basicAuth.username")), "password": r.secret(endpoint.at("basicAuth.password"))},
	}}})
	awaitLog(r.T, spawn(r.T, target.Installed(r.T, "prometheus/usr/bin/prometheus"), "--config.file", config, "--storage.tsdb.path", r.TempDir(), "--web.listen-address", prometheus), "Server is ready")
	return job
}

// checkQueries requires a number from each query of the dashboard and each series of an
// alert. No alert may hold.
func (r *release) checkQueries() {
	rules := r.get("prometheusrule ottla").at("spec")
	variables := strings.NewReplacer("$job", r.startPrometheus(rules), "$__rate_interval", "1m")
	queries := []string{fmt.Sprint("count(ottla_build_info) == ", len(r.pods()))}
	dashboard := r.get("configmap ottla-dashboard").at("data")["ottla.json"]
	for _, panel := range parse(dashboard.(string))[0].list("panels") {
		for _, query := range panel.list("targets") {
			queries = append(queries, variables.Replace(query.text("expr")))
		}
	}
	for _, rule := range rules.list("groups")[0].list("rules") {
		// This cluster has no mirror and no group in trouble. TestMirrorIsWatched and TestDiagnosisOfAStuckGroup find those series.
		if !strings.HasPrefix(rule.text("alert"), "OttlaMirror") && !strings.Contains(rule.text("expr"), "ottla_group_diagnosis") {
			queries = append(queries, regexp.MustCompile(`\w+\{.*?\}`).FindAllString(rule.text("expr"), -1)...)
		}
		if rule["alert"] != "OttlaDiskAlmostFull" { // that depends on the machine
			queries = append(queries, "absent("+rule.text("expr")+")")
		}
	}
	for _, query := range queries {
		eventually(r.T, func() error {
			answer, err := try("curl", "-fsS", "http://"+prometheus+"/api/v1/query?query="+url.QueryEscape(query))
			if err == nil && !slices.ContainsFunc(parse(answer)[0].list("data.result"), func(o object) bool { return !strings.Contains(o.text("value"), "NaN") }) {
				err = fmt.Errorf("no data for %s", query)
			}
			return err
		})
	}
	r.Logf("%d queries return data", len(queries))
}
