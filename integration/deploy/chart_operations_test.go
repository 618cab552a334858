//go:build deploy && linux

package deploy

import (
	"fmt"
	"strings"
)

// testDrain drains the only Kubernetes node, so the evicted pod has nowhere to go and the others must stay.
func testDrain(r *release) {
	r.upgrade("")
	if rack := r.wantCluster(3).Nodes[2].Rack; rack != "north" {
		r.t.Errorf("the rack is %q, want the zone of the Kubernetes node", rack)
	}
	w := r.startWorkload()
	defer r.kubectl("uncordon", "node")
	_, err := r.try("kubectl", "drain", "node", "--delete-emptydir-data", "--timeout", "20s")
	wantText(r.t, fmt.Sprint(err), "would violate the pod's disruption budget")
	r.awaitText("Pending", "get", "pods")
	w.check()
	if pods := r.kubectl("get", "pods"); strings.Count(pods, "Running") != 2 {
		r.t.Errorf("want two running pods:\n%s", pods)
	}
	r.kubectl("uncordon", "node")
	r.wantCluster(3)
	w.check()
}

func testScaling(r *release) {
	const values = "zoneLabel=example.org/zone,external.enabled=true,external.allowAnonymous=true," +
		"external.firstNodePort=31190,"
	moveToZone := func(zone string) { r.kubectl("label", "--overwrite", "node/node", "example.org/zone="+zone) }
	moveToZone("a")
	r.upgrade(values + "external.hosts={a,b,c}")
	r.wantCluster(3)
	w, first := r.startWorkload(), r.incarnations(0, 1, 2)
	r.shell(0, "ottla topic create wide --partitions 10")

	r.step("3 to 5, in another zone")
	const fiveHosts = values + "external.hosts={a,b,c,d,e},"
	moveToZone("b")
	r.upgrade(fiveHosts + "replicas=5")
	moveToZone("c")
	r.kubectl("delete", "pod", pod(4))
	retry(r.t, "a voter in each zone", func() error {
		if d := r.wantCluster(5); !d.votes(3) || !d.votes(4) {
			return fmt.Errorf("the cluster is %+v", d)
		}
		return nil
	})
	r.shell(0, "ottla cluster balance")
	w.check()

	r.step("mistakes")
	r.wantRefusal(fiveHosts, "leaves out these nodes of the cluster: 3 4", "scaleDownTo=3")
	r.wantRefusal(fiveHosts+"replicas=2,scaleDownTo=2", "replication factor")
	_, err := r.try("helm", "rollback", "ottla", "1")
	wantText(r.t, fmt.Sprint(err), "leaves out these nodes")
	r.must(r.try("helm", "rollback", "ottla", "2"))
	r.wantCluster(5)

	r.step("5 to 3")
	r.upgrade(fiveHosts + "scaleDownTo=3")
	r.wantCluster(3)
	w.check()

	r.step("3 to 5, on one old volume and one new")
	r.kubectl("delete", "pvc", "data-ottla-4")
	r.upgrade(fiveHosts + "replicas=5")
	r.wantCluster(5)

	r.step("kubectl scale bypasses Helm")
	r.shell(0, "ottla topic create everywhere --replication-factor 5 --config min.insync.replicas=4")
	r.kubectl("scale", "statefulset/ottla", "--replicas", "3")
	var held string
	retry(r.t, "one of the two pods to stop", func() error {
		pods := strings.Fields(r.kubectl("get", "pods", "-l", "apps.kubernetes.io/pod-index in (3,4)", "-o", "name"))
		if len(pods) != 1 {
			return fmt.Errorf("%v are left", pods)
		}
		held = pods[0]
		return nil
	})
	r.awaitText(waitsToStop, "logs", held)
	r.awaitText("allowed=0", "get", "pdb/ottla", "-o", "jsonpath=allowed={.status.disruptionsAllowed}")
	w.check()
	if r.incarnations(0, 1, 2) != first {
		r.t.Error("scaling has restarted a pod that stays")
	}
	r.kubectl("exec", held, "--", "ottla-stop")
	r.kubectl("wait", held, "--for", "delete", "--timeout", "2m")

	r.step("a new install must not leave out a kept volume")
	r.uninstall()
	r.wantRefusal(values, "data-ottla-3 belongs to a node")
}

// waitsToStop is in the log of a node that has been told to stop, and that the cluster cannot do without.
const waitsToStop = "waiting for a safe stop: "

// loseVolumes kills the pods, and starts them on new volumes.
func (r *release) loseVolumes(ids ...int) {
	kill := []string{"delete", "pod", "--now", "--timeout", "2m"}
	for _, id := range ids {
		r.kubectl("delete", "pvc", "data-"+pod(id), "--wait=false")
		kill = append(kill, pod(id))
	}
	r.kubectl(kill...)
}

func testLosses(r *release) {
	r.upgrade("")
	r.wantCluster(3)
	w := r.startWorkload()

	r.step("a deleted pod")
	r.kubectl("delete", "pod", pod(0))
	r.awaitReady(0)
	r.step("it is ready again")
	r.wantCluster(3)
	w.check()

	r.step("a deleted volume")
	r.loseVolumes(1)
	r.wantCluster(3)
	w.check()

	r.step("two deleted volumes")
	r.loseVolumes(0, 2)
	r.stopForMaintenance(1)
	r.kubectl("exec", pod(1), "-c", "prepare", "--", "ottla", "cluster", "recover", "--data", "/var/lib/kafka/data", "--yes")
	r.endMaintenance(1)
	r.awaitReady(1)
	r.shell(1, "ottla config unset cluster ottla.recovery.incomplete")
	r.wantCluster(3)
	w.check()
}

func testSettings(r *release) {
	r.wantRefusal(`config.log\.retention\.hours=1day`, "log.retention.hours")
	r.upgrade("storage.size=1536Mi")
	r.wantCluster(3)
	w := r.startWorkload()
	r.wantRefusal("storage.size=1Gi", "cannot shrink")
	r.wantRefusal("storage.size=2Gi", "storage.size is 1536Mi",
		`patch pvc data-ottla-1 -p '{"spec":{"resources":{"requests":{"storage":"2Gi"}}}}' &&`,
		"delete statefulset ottla --cascade=orphan")
	for _, same := range []string{"1.5Gi", "1610612736", "1610.612736M"} {
		r.must(r.tryUpgrade("", "--set-string", "storage.size="+same, "--dry-run=server"))
	}

	r.step("a bad setting")
	const values = "storage.size=1536Mi,"
	r.wantRefusal(values+`config.log\.retention\.hours=1day`, "log.retention.hours", "1day")
	r.wantRefusal(values+`config.log\.retention\.huors=1`, "not a broker setting")

	r.step("without the check, it reaches only one pod")
	r.must(r.tryUpgrade(values + `config.log\.retention\.hours=1day,skipChecks=true`))
	r.awaitText("1day", "logs", pod(2))
	r.crash(0)
	w.check()

	r.step("a rolling step waits for a lower pod")
	r.must(r.tryUpgrade(values))
	r.kubectl("delete", "pod", pod(2))
	r.wantCluster(3)
	r.stopForMaintenance(0)
	held := r.incarnations(2)
	r.must(r.tryUpgrade(`config.log\.retention\.ms=86400000000`, "--reuse-values"))
	r.awaitText(waitsToStop, "logs", pod(2))
	w.check()
	if r.incarnations(2) != held {
		r.t.Error("pod 2 has stopped while pod 0 was down")
	}
	r.endMaintenance(0)
	r.kubectl("rollout", "status", "statefulset/ottla", "--timeout", "5m")
	r.wantCluster(3)
	wantText(r.t, r.shell(1, "ottla config list topic/numbers --all"), "86400000000")
	w.check()
}

// crash kills a pod's node, and waits until it has restarted in the same pod.
func (r *release) crash(id int) {
	r.t.Helper()
	status := "jsonpath={.status.containerStatuses[0]['%s']}"
	container := r.kubectl("get", "pod", pod(id), "-o", fmt.Sprintf(status, "containerID"))
	container = strings.TrimPrefix(container, "containerd://")
	r.must(outputOf(r.command("ctr", "-n", "k8s.io", "task", "kill", "--signal", "KILL", container)))
	r.awaitText("1 true", "get", "pod", pod(id), "-o", fmt.Sprintf(status, "restartCount','ready"))
}

func testUpgrade(r *release) {
	var tag string
	r.chart, tag = r.loadEarlierRelease(r.t)
	r.createSecret("admin", map[string]string{"password": adminPassword})
	r.upgrade("sasl.secret=admin,image.tag=" + tag)
	r.wantCluster(3)
	w := r.startWorkload(adminLogin)

	r.step("this chart with the earlier image")
	r.chart = chart
	r.upgrade("", "--reuse-values")
	w.check()

	r.step("back, and then both at once")
	r.must(r.try("helm", "rollback", "ottla", "1", "--wait", "--timeout", "8m"))
	r.upgrade("sasl.secret=admin")
	r.shell(0, "ottla cluster finalize")
	r.wantCluster(3)
	w.check()
}

// sync does what Argo CD does: it renders the chart without access to Kubernetes, runs the hook, and applies the rest.
// It returns the hook's log if that refuses.
func (r *release) sync(values string) (refusal string) {
	dir := r.t.TempDir()
	r.must(r.try("helm", "template", "ottla", chart, "--output-dir", dir, "--set", smallPods, "--set", values))
	dir += "/ottla/templates"
	r.kubectl("apply", "-f", dir+"/check.yaml")
	defer r.kubectl("delete", "job/ottla-check")
	r.awaitText("True", "get", "job/ottla-check", "-o", "jsonpath={.status.conditions[*].status}")
	if strings.Contains(r.kubectl("get", "job/ottla-check", "-o", "jsonpath={.status.conditions[*].type}"), "Fail") {
		return r.kubectl("logs", "job/ottla-check")
	}
	r.kubectl("apply", "-f", dir)
	return ""
}

func testRenderedSync(r *release) {
	mustSync := func(values string) {
		if refusal := r.sync(values); refusal != "" {
			r.t.Fatal(refusal)
		}
	}
	mustSync("replicas=1,zoneLabel=")
	r.wantCluster(1)
	r.shell(0, "echo hello | ottla produce kept")
	wantText(r.t, r.sync("replicas=4,zoneLabel="), "would replace the nodes' secret")
	const values = "zoneLabel=,clusterSecret=ottla-cluster,"
	mustSync(values + "replicas=4")
	r.wantCluster(4)
	wantText(r.t, r.shell(3, "ottla consume kept --exit-at-end"), "hello")
	wantText(r.t, r.sync(values), "leaves out these nodes of the cluster: 3.")
	wantText(r.t, r.sync(values+"restore.enabled=true,objectStore.url=file:///store"), "would stop the nodes")

	r.step("a node that the operator has decommissioned may go")
	r.shell(0, "ottla cluster decommission --no-wait-for-stop 3")
	mustSync(values)
	r.shell(0, "ottla cluster decommission 3")
	r.wantCluster(3)
}
