package broker

import (
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/testkit/securitytest"
	"ottla/internal/vfs"
)

func (w *world) checkStart(set ...string) error {
	return CheckStart(w.Context(), load(w, set...), w.env())
}

func TestCheckOfAStartAgreesWithTheStart(t *testing.T) {
	t.Parallel()
	const overTLS, overSASL = "listeners=SSL://:9092", "listeners=SASL_PLAINTEXT://:9092"
	for want, set := range map[string][]string{
		"/missing.pem":            {overTLS, "inter.broker.listener.name=SSL", "ssl.keystore.location=/missing.pem"},
		"ssl.client.auth needs":   {overTLS, "inter.broker.listener.name=SSL", "ssl.keystore.location=/key.pem", "ssl.client.auth=required"},
		"jwks.endpoint.url":       {overSASL, "inter.broker.listener.name=SASL_PLAINTEXT", "sasl.enabled.mechanisms=OAUTHBEARER", "sasl.mechanism.inter.broker.protocol=OAUTHBEARER"},
		"DIGEST-MD5":              {overSASL, "inter.broker.listener.name=SASL_PLAINTEXT", "sasl.enabled.mechanisms=DIGEST-MD5", "sasl.mechanism.inter.broker.protocol=DIGEST-MD5"},
		"ottla.http.listener":     {"ottla.http.listener=no-port"},
		"belongs to node 1":       {"node.id=2"},
		"Leave ottla.cluster.id ": {"ottla.cluster.id=AAAAAAAAAAAAAAAAAAAAAQ"},
	} {
		bubble(t, func(_ *testing.T, w *world) {
			w.copyIn(filepath.Join(kafkaDir, "stopped"))
			replacing("/key.pem", securitytest.NewAuthority().KeyStore("node", 20, "localhost"))(w)
			w.wantRefusal(want, set...)
		})
	}
}

func TestCheckOfAStartReadsTheFoldersOfARunningKafka(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		w.copyIn(filepath.Join(kafkaDir, "killed"))
		lock, err := w.mem.Lock("/data/.lock")
		w.must(err)
		defer lock.Close()
		port, err := w.host.Listen("tcp", "127.0.0.1:9092")
		w.must(err)
		defer port.Close()
		before := w.files()
		w.faults.Add(vfs.Rule{Op: vfs.OpOpen, Path: ordersSegment, Err: fs.ErrNotExist, Count: 1}) // as by retention
		if err := w.checkStart(); err != nil || !maps.Equal(before, w.files()) {
			t.Errorf("the check found %v, or has changed a file", err)
		}

		replacing(ordersSegment, oldMessage(1))(w)
		err = w.checkStart("ottla.http.listener=no-port")
		for _, want := range []string{"magic 0 or 1", "ottla.http.listener"} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("the check found %v, want also %q", err, want)
			}
		}
	})
}

func TestFilesOfAnotherUserPreventATakeover(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		w.copyIn(filepath.Join(kafkaDir, "stopped"))
		w.must(w.mem.MkdirAll("/data/lost+found", 0o700))
		w.must(w.mem.MkdirAll("/other", 0o700))
		before, cfg := w.files(), load(w, "log.dirs=/data,/other/new/data")
		withForeign := func(foreign string) Env {
			env := w.env()
			env.Access = func(name string, write bool) error {
				if name == foreign && write {
					return fs.ErrPermission
				}
				_, err := w.mem.Stat(name)
				return err
			}
			return env
		}
		w.must(CheckStart(w.Context(), cfg, withForeign("/data/lost+found")))
		for _, foreign := range []string{"/data", "/data/__cluster_metadata-0", filepath.Dir(ordersSegment), ordersSegment, "/other"} {
			_, err := Start(w.Context(), cfg, withForeign(foreign))
			for _, err := range []error{err, CheckStart(w.Context(), cfg, withForeign(foreign))} {
				if err == nil || !strings.Contains(err.Error(), foreign+": permission denied") {
					t.Fatalf("with %s of another user: %v", foreign, err)
				}
			}
		}
		if !maps.Equal(before, w.files()) {
			t.Error("a file has changed")
		}
	})
}

func TestHealthNamesAnOfflineLogDirWithoutReplicas(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		w.close(w.start())
		w.faults.Add(vfs.Rule{Path: "/other", Err: fs.ErrPermission})
		if got := w.start("log.dirs=/data,/other").warnings(); len(got) != 1 || got[0].Detail != "/other" {
			t.Errorf("the warnings are %v", got)
		}
	})
}

func TestEachSettingWithoutEffectIsNamed(t *testing.T) {
	t.Parallel()
	set := []string{
		"client.quota.callback.class=x.Quotas", "metric.reporters=x.Reporter", "replica.selector.class=x.Selector", "ssl.provider=FIPS",
		"listener.name.plaintxet.ssl.client.auth=required", "listener.name.plaintext.max.connections=99",
		"config.providers=env", "config.providers.env.class=EnvVarConfigProvider",
	}
	for name, run := range map[string]func(*world){
		"check": func(w *world) { w.must(w.checkStart(set...)) },
		"start": func(w *world) { w.start(set...) },
	} {
		bubble(t, func(t *testing.T, w *world) {
			w.copyIn(filepath.Join(kafkaDir, "stopped"))
			recording(&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "orders", Name: "message.format.version", Value: new("2.8")})(w)
			recording(&metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: "num.io.threads", Value: new("12")})(w)
			run(w)
			log := w.log.String()
			for _, key := range []string{"client.quota.callback.class", "metric.reporters", "replica.selector.class", "ssl.provider", "message.format.version", "num.io.threads", "plaintxet"} {
				if strings.Count(log, key) != 1 {
					t.Errorf("the %s does not name %s once:\n%s", name, key, log)
				}
			}
			if strings.Contains(log, "config.providers") || strings.Contains(log, "plaintext.max.connections") {
				t.Errorf("the %s names a key that has an effect:\n%s", name, log)
			}
		})
	}
}

func TestConfigOfAnEarlierKafkaBlocksNoChange(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		w.copyIn(filepath.Join(kafkaDir, "stopped"))
		recording(&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "orders", Name: "message.format.version", Value: new("2.8")})(w)
		req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new("999999999999")}},
		}}}
		resp := ask[*kmsg.IncrementalAlterConfigsResponse](w.connect(w.start()), 1, req)
		wantCode(t, "a change of retention.ms", resp.Resources[0].ErrorCode, protocol.None)
	})
}

func TestCheckOfAStartLogsInAtTheControllers(t *testing.T) {
	t.Parallel()
	check := func(s *secured) error {
		return s.world(2).checkStart(append(slices.Clone(s.set), "node.id=2", "process.roles=broker", "listeners=PLAINTEXT://:9092")...)
	}
	withSecurity(t, func(t *testing.T, s *secured) {
		if err := check(s); err != nil || !strings.Contains(s.world(2).log.String(), "n1:9093 was not checked") {
			t.Errorf("without a controller it found %v", err)
		}
		s.start(1)
		s.world(2).must(check(s))

		s.write(2, "/key.pem", securitytest.NewAuthority().KeyStore("admin", 20, "n2"))
		if err := check(s); err == nil || !strings.Contains(err.Error(), "n1:9093") {
			t.Errorf("with a foreign certificate it found %v", err)
		}
		s.write(2, "/key.pem", s.ca.KeyStore("alice", 20, "n2"))
		if err := check(s); err == nil || !strings.Contains(err.Error(), "super.users") {
			t.Errorf("without rights it found %v", err)
		}

		s.stop(1)
		s.write(1, "/key.pem", s.ca.WithoutHosts("n1"))
		s.start(1)
		if !strings.Contains(s.world(1).log.String(), "only a common name") {
			t.Error("the controller does not warn of its certificate")
		}
		if err := check(s); err == nil || !strings.Contains(err.Error(), "subject alternative name") {
			t.Errorf("beside a certificate with only a common name it found %v", err)
		}
	})
}
