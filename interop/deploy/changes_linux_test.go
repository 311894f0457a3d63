package deploy

import (
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"ottla/interop/target"
)

func TestManual(t *testing.T) {
	r := newRelease(t, "manual")
	r.follow("Kubernetes")
	r.follow("Settings and topics")
	stop := r.produce()
	r.follow("Add a broker")
	r.withoutRestart(func() {
		r.refuses("ottla broker drain 3", "upgrade --set brokers.count=3")
		r.refuses("still has replicas", "upgrade --set 'brokers.count=3,brokers.drained={3}'")
		refusal := r.sh("! helm rollback ottla 2 -n kafka")
		contains(t, refusal, "still has replicas")
		r.sh(regexp.MustCompile("helm rollback .*--no-hooks").FindString(refusal))
	})
	r.follow("Remove the last broker")
	r.follow("Replace a disk")
	r.withoutRestart(func() { r.follow("Enlarge disks") })
	r.wantValues(stop())
}

// The steps of the manual that stop the whole cluster.
func TestManualWithOutage(t *testing.T) {
	r := newRelease(t, "outage")
	r.install("--set stopWaitSeconds=3600") // a pod that waits in vain fails the test
	r.sh("seq 6 | ottla produce orders -b ottla.kafka.svc.cluster.local:9092")
	r.follow("Recover a lost quorum")
	r.sh("admin cluster elect --unclean --execute")
	r.healthy()
	r.follow("TLS and users")
	r.refuses("stop the nodes first", "upgrade -f values.yaml")
	r.follow("Turn TLS or users on later")
	r.wantValues(strings.Fields("1 2 3 4 5 6"))
	r.refuses("cannot turn tls", "helm rollback ottla -n kafka")

	r.sh("kubectl scale statefulset -n kafka ottla --replicas 2; kubectl wait -n kafka pod/ottla-2 --for=delete --timeout 5m")
	r.follow("Uninstall")
	r.sh("kubectl wait -n kafka pods -l ottla/controllers --for=delete --timeout 5m")
}

func TestBadChanges(t *testing.T) {
	const badValue = ` --set 'config.log\.retention\.hours=week'`
	r := newRelease(t, "bad")
	r.install("")
	stop := r.produce()
	r.withoutRestart(func() {
		r.refuses("log.retention.hours", "upgrade"+badValue)
		r.refuses("from 3-combined to 3-dedicated", "upgrade --set controllers.dedicated=true")
		r.refuses("set fullnameOverride=ottla", "upgrade --set nameOverride=events")
		for range 2 {
			r.refuses("retention.hours", `upgrade --set-json 'apply.topics=[{"name":"clicks","configs":{"retention.hours":1}}]'`)
		}
		r.sh(`upgrade --set-json 'apply.topics=[{"name":"clicks"}]'; admin topic describe clicks`)
	})
	r.signal("ottla-1", "STOP")
	r.healthy()

	volume := r.get("pv " + r.get("pvc data-ottla-1").text("spec.volumeName")).text("spec.local.path")
	check(t, os.Rename(volume, volume+".away"))
	r.sh("kubectl delete pod -n kafka ottla-1")
	r.refuses("would stop a second node", "upgrade --set pod.labels.team=shop")
	check(t, os.Rename(volume+".away", volume))
	r.sh("kubectl delete pod -n kafka ottla-1")
	r.healthy()
	values := stop()

	r.sh("upgrade; upgrade --no-hooks" + badValue)
	r.await("kubectl logs -n kafka ottla-2 | grep week")
	r.signal("ottla-0", "KILL")
	r.sh("helm rollback ottla -n kafka --wait")

	// The API server takes all of this but the StatefulSet.
	r.refuses("is invalid", "helm template ottla packaging/helm/ottla -n kafka --set image.repository=x,controllers.count=1 | kubectl apply --server-side --force-conflicts -f -")
	r.signal("ottla-2", "KILL")
	r.healthy()
	r.wantValues(values)
}

func TestUpgradeAndRollback(t *testing.T) {
	r, old := newRelease(t, "upgrade"), os.Getenv(releaseVariable)+"/old"
	if _, err := os.Stat(old); err != nil {
		target.Missing(t, "commit "+oldCommit+" in the history; run git fetch --unshallow")
	}
	check(t, push(old+"/dist/ottla_"+oldVersion+"_linux_"+runtime.GOARCH+".oci.tar", oldVersion, oldVersion))
	r.useChartOf(old)
	r.install("")
	stop := r.produce()
	r.useChartOf("../..")
	steps := strings.Split(strings.TrimSpace(blocks("Upgrade and roll back", "sh")[0]), "\n")
	for i, step := range append(steps, "upgrade --wait --set image.tag="+oldVersion) {
		r.sh(step)
		r.healthy()
		if got := r.sh("kubectl exec -n kafka ottla-0 -- ottla version"); strings.Contains(got, oldVersion) != (i > 0) {
			t.Errorf("after %s the first pod runs %s", step, got)
		}
	}
	r.wantValues(stop())
	if strings.Contains(r.producerLog.Tail(1<<30), "NOT_ENOUGH_REPLICAS") {
		t.Error("a roll has left a partition with too few replicas in sync")
	}
}

func TestOnlyController(t *testing.T) {
	r := newRelease(t, "single")
	r.install("-f " + file(t, read("testdata/single.yaml")) + " --set external.bootstrap.enabled=true,external.firstNodePort=31001")
	r.await("echo kept | ottla produce orders -b " + machine + ":31000")
	r.await("curl -sS http://ottla-http.kafka.svc.cluster.local:9644/subjects | grep -F '[]'") // kube-proxy learns of a ready pod a moment later
	r.sh("upgrade --wait --set brokers.count=2")
	r.wantValues([]string{"kept"})
	r.sh("kubectl delete pvc -n kafka data-ottla-0 --wait=false; kubectl delete pod -n kafka ottla-0")
	r.await("kubectl logs -n kafka ottla-0 | grep 'quorum recover'")
}
