//go:build deploy && linux

package deploy

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"
)

// smallPods lets the pods of several releases fit on one small node.
const smallPods = "resources.requests.cpu=20m,resources.requests.memory=64Mi"

// release is the Helm release "ottla" in a namespace of its own.
type release struct {
	*kubernetes
	t         *testing.T
	namespace string
	chart     string
	began     time.Time
}

func (k *kubernetes) newRelease(t *testing.T) *release {
	namespace := path.Base(t.Name()) + "-" + strings.ToLower(rand.Text()[:4])
	r := &release{kubernetes: k, t: t, namespace: namespace, chart: chart, began: time.Now()}
	r.kubectl("create", "namespace", namespace)
	r.kubectl("label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(r.try("kubectl", "get", "pods,pvc", "-o", "wide"))
			t.Log(r.try("kubectl", "events", "--types", "Warning"))
			t.Log(r.try("kubectl", "logs", "-l", "app.kubernetes.io/instance", "--all-containers", "--prefix",
				"--ignore-errors", "--tail", "40"))
		}
		r.uninstall()
		r.kubectl("delete", "namespace", namespace, "--wait=false")
	})
	return r
}

func (r *release) step(name string) {
	r.t.Helper()
	r.t.Logf("%3.0f s: %s", time.Since(r.began).Seconds(), name)
}

// try runs kubectl or helm in the release's namespace.
func (r *release) try(program string, args ...string) (string, error) {
	return outputOf(r.command(append([]string{program, "--namespace", r.namespace}, args...)...))
}

func (r *release) must(out string, err error) string {
	r.t.Helper()
	noError(r.t, err)
	return out
}

func (r *release) kubectl(args ...string) string {
	r.t.Helper()
	return r.must(r.try("kubectl", args...))
}

func (r *release) tryUpgrade(values string, flags ...string) (string, error) {
	args := []string{"upgrade", "--install", "ottla", r.chart, "--timeout", "8m", "--set", smallPods, "--set", values}
	return r.try("helm", append(args, flags...)...)
}

// upgrade installs or upgrades the release, waits for its pods, and returns the chart's notes.
func (r *release) upgrade(values string, flags ...string) string {
	r.t.Helper()
	return r.must(r.tryUpgrade(values, append(flags, "--wait")...))
}

// wantRefusal checks that Helm fails with a reason, and has changed nothing that a pod reads.
func (r *release) wantRefusal(values string, reason ...string) {
	r.t.Helper()
	state := func() string {
		return r.kubectl("get", "statefulset,configmap", "-o", "jsonpath={.items[*].spec}{.items[*].data}")
	}
	before := state()
	_, err := r.tryUpgrade(values)
	if err == nil || state() != before {
		r.t.Fatalf("%s has changed the release: %v", values, err)
	}
	wantText(r.t, err.Error(), reason...)
}

// uninstall also checks that no node waits for the others.
func (r *release) uninstall() {
	r.t.Helper()
	r.must(r.try("helm", "uninstall", "ottla", "--ignore-not-found"))
	r.kubectl("delete", "statefulset,job", "--all") // those that Helm does not own
	r.awaitText("pods:.", "get", "pods", "-o", "jsonpath=pods:{.items[*].metadata.name}.")
}

func pod(id int) string { return fmt.Sprint("ottla-", id) }

// shell runs a script in a pod, with the variables that the chart sets for ottla's commands.
func (r *release) shell(id int, script string) string {
	r.t.Helper()
	return r.kubectl("exec", pod(id), "--", "sh", "-ec", script)
}

func (r *release) createSecret(name string, data map[string]string) {
	args := []string{"create", "secret", "generic", name}
	for key, value := range data {
		args = append(args, "--from-literal="+key+"="+value)
	}
	r.kubectl(args...)
}

// incarnations changes whenever one of the pods, or its node, is replaced.
func (r *release) incarnations(ids ...int) string {
	args := []string{"get", "pod", "-o", "custom-columns=:metadata.uid,:status.containerStatuses[0].restartCount"}
	for _, id := range ids {
		args = append(args, pod(id))
	}
	return r.kubectl(args...)
}

// awaitText repeats a kubectl command until its output or its error has the text.
func (r *release) awaitText(text string, args ...string) {
	r.t.Helper()
	retry(r.t, strings.Join(args, " "), func() error {
		out, err := r.try("kubectl", args...)
		if got := fmt.Sprint(out, err); !strings.Contains(got, text) {
			time.Sleep(time.Second) // kubectl takes much CPU time
			return fmt.Errorf("want %q in:\n%s", text, got)
		}
		return nil
	})
}

func (r *release) awaitReady(id int) {
	r.t.Helper()
	r.kubectl("wait", "pod/"+pod(id), "--for", "create", "--timeout", "2m")
	r.kubectl("wait", "pod/"+pod(id), "--for", "condition=Ready", "--timeout", "4m")
}

// stopForMaintenance follows the manual.
func (r *release) stopForMaintenance(id int) {
	r.t.Helper()
	r.must(r.tryUpgrade(fmt.Sprintf("maintenance={%d}", id), "--reuse-values"))
	r.kubectl("delete", "pod", pod(id), "--timeout", "2m")
	r.awaitText("stays stopped", "logs", pod(id), "-c", "prepare")
}

func (r *release) endMaintenance(id int) {
	r.t.Helper()
	r.must(r.tryUpgrade("", "--reuse-values", "--set-json", "maintenance=[]"))
	r.kubectl("delete", "pod", pod(id), "--timeout", "2m")
}

// description is a part of the output of `ottla cluster describe`.
type description struct {
	Nodes  []struct{ Rack string }
	Quorum struct{ Voters []struct{ ID int } }
}

func (d description) votes(id int) bool {
	return slices.Contains(d.Quorum.Voters, struct{ ID int }{id})
}

// wantCluster waits for a healthy cluster of that many nodes.
func (r *release) wantCluster(nodes int) (d description) {
	r.t.Helper()
	for id := range nodes {
		r.awaitReady(id)
	}
	out := r.shell(0, "ottla cluster health --wait 4m >&2; ottla cluster describe --output json")
	noError(r.t, json.Unmarshal([]byte(out), &d))
	if len(d.Nodes) != nodes || len(d.Quorum.Voters) != min(nodes, 3) {
		r.t.Fatalf("want %d nodes:\n%s", nodes, out)
	}
	return d
}
