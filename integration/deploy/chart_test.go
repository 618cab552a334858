//go:build deploy && linux

package deploy

import (
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/protocol/listener/certs"
)

// wantCluster checks from inside a pod, with the variables that the chart sets for ottla's commands.
func (k *kubernetes) wantCluster(nodes int) {
	k.t.Helper()
	k.pods[0].mustExec("ottla", "cluster", "health", "--wait", "2m")
	out := k.pods[0].mustExec("ottla", "cluster", "describe")
	if strings.Count(out, " live") != nodes || strings.Count(out, "broker,controller") != min(nodes, 3) {
		k.t.Errorf("want %d live nodes:\n%s", nodes, out)
	}
}

func testChartDefaults(t *testing.T, archive string) {
	k := newKubernetes(t, archive)
	k.apply("replicas=3")
	k.wantCluster(3)
	k.pods[1].mustExec("sh", "-c", "echo hello | ottla produce kept")
	k.apply(`config.log\.retention\.ms=86400000000`)
	k.pods[0].mustExec("ottla", "cluster", "health", "--check") // no waiting: the readiness probe has done that
	wantText(t, k.pods[2].mustExec("ottla", "consume", "kept", "--exit-at-end"), "hello")
	wantText(t, k.pods[2].mustExec("ottla", "config", "list", "topic/kept", "--all"), "86400000000")

	for values, want := range map[string]string{
		"external.enabled=true": "would admit anyone",
		"external.enabled=true,sasl.secret=s,external.type=LoadBalancer": "one host for each",
		"tls.secrets=typo": "secrets",
	} {
		_, err := outputOf(exec.Command("helm", "template", chart, "--set", values))
		wantText(t, fmt.Sprint(err), want)
	}
}

func testChartGrows(t *testing.T, archive string) {
	k := newKubernetes(t, archive)
	k.apply("replicas=1")
	k.pods[0].mustExec("sh", "-c", "echo hello | ottla produce kept")
	k.apply("replicas=4")
	k.wantCluster(4)
	wantText(t, k.pods[3].mustExec("ottla", "consume", "kept", "--exit-at-end"), "hello")
}

func testChartSecured(t *testing.T, archive string) {
	authority, err := certs.NewAuthority("test", 90*24*time.Hour)
	noError(t, err)
	pair, err := authority.Issue(certs.Request{Subject: pkix.Name{CommonName: "ottla"}, Hosts: []string{
		"ottla.shop.svc.cluster.local", "*.ottla-nodes.shop.svc.cluster.local", machineAddress,
	}})
	noError(t, err)
	k := newKubernetes(t, archive)
	const password = `two "words", [a=b]; $x\`
	k.data["shared"] = map[string]string{"secret": "a \"quoted\" secret from a file\\\n"}
	k.data["admin"] = map[string]string{"password": password}
	k.data["certificate"] = map[string]string{
		"tls.crt": string(pair.Certificate), "tls.key": string(pair.Key), "ca.crt": string(authority.Certificate),
	}
	values := "clusterSecret=shared,tls.secret=certificate,sasl.secret=admin,external.enabled=true"
	k.apply(values)
	k.wantCluster(3)
	outside := []kgo.Opt{
		kgo.SeedBrokers(machineAddress + ":31090"), kgo.SASL(scram.Auth{User: "admin", Pass: password}.AsSha512Mechanism()),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := k.dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return tls.Client(conn, &tls.Config{RootCAs: authority.Pool(), ServerName: machineAddress}), nil
		}),
	}
	exercise(t, "first", 3, outside...)
	k.apply(values + strings.ReplaceAll(",external.hosts={A,A,A}", "A", machineAddress))
	exercise(t, "second", 3, outside...)

	pod := k.pods[0]
	for _, port := range []string{"9092", "9093", "9094"} {
		script := `unset OTTLA_CLIENT_USER OTTLA_CLIENT_PASSWORD; ottla consume first --exit-at-end -b ${OTTLA_BROKERS%:*}:$0`
		if out, err := pod.exec("sh", "-c", script, port); err == nil {
			t.Errorf("port %s serves a client without a login: %s", port, out)
		}
	}
}

// TestChartSharesNoSettingThatAnEarlierPodCannotResolve covers a container that restarts during an upgrade: it reads
// the new ConfigMap with the variables of its old pod.
func TestChartSharesNoSettingThatAnEarlierPodCannotResolve(t *testing.T) {
	render := func(template, values string) string {
		return mustRun(t, "helm", "template", chart, "-s", "templates/"+template, "--set", "sasl.secret=s"+values)
	}
	shared := strings.NewReplacer("${env:OTTLA_SECRET}", "", "${env:OTTLA_CLIENT_PASSWORD}", "").
		Replace(render("configmap.yaml", ",tls.secret=t,external.enabled=true"))
	if strings.Contains(shared, "${env:") {
		t.Errorf("the ConfigMap needs a variable that earlier pods lack:\n%s", shared)
	}
	for values, want := range map[string]int{
		"":                                       2,
		`,config.ottla\.scram\.initial\.users=x`: 1,
		",extraEnv[0].name=OTTLA_SCRAM_INITIAL_USERS,extraEnv[0].value=x":       1,
		`,config.listener\.name\.internal\.scram-sha-512\.sasl\.jaas\.config=x`: 1,
	} {
		if got := strings.Count(render("statefulset.yaml", values), "${env:CHART_"); got != want {
			t.Errorf("%q: the pod's flags replace %d settings, want %d", values, got, want)
		}
	}
}

// TestChartExplainsHowToResizeTheVolumes lets Helm look the installed StatefulSet up in a mock of Kubernetes' API.
func TestChartExplainsHowToResizeTheVolumes(t *testing.T) {
	resources := func(groupVersion string, kinds ...string) string {
		for i, kind := range kinds {
			kinds[i] = fmt.Sprintf(`{"name":"%ss","namespaced":true,"kind":%q}`, strings.ToLower(kind), kind)
		}
		return fmt.Sprintf(`{"groupVersion":%q,"resources":[%s]}`, groupVersion, strings.Join(kinds, ","))
	}
	answers := map[string]string{
		"/version": `{"major":"1","minor":"33","gitVersion":"v1.33.0"}`,
		"/api":     `{"versions":["v1"]}`,
		"/apis": `{"groups":[{"name":"apps","versions":[{"groupVersion":"apps/v1","version":"v1"}]},
			{"name":"policy","versions":[{"groupVersion":"policy/v1","version":"v1"}]}]}`,
		"/api/v1":         resources("v1", "Secret", "ConfigMap", "Service"),
		"/apis/apps/v1":   resources("apps/v1", "StatefulSet"),
		"/apis/policy/v1": resources("policy/v1", "PodDisruptionBudget"),
		"/apis/apps/v1/namespaces/shop/statefulsets/ottla": `{"apiVersion":"apps/v1","kind":"StatefulSet",
			"metadata":{"name":"ottla"},
			"spec":{"replicas":2,"volumeClaimTemplates":[{"spec":{"resources":{"requests":{"storage":"1536Mi"}}}}]}}`,
	}
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if answers[r.URL.Path] == "" {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, answers[r.URL.Path])
	}))
	defer api.Close()
	dir := t.TempDir()
	writeFile(t, dir+"/config", "")
	render := func(namespace, size string) error {
		helm := exec.Command("helm", "template", "ottla", chart, "--dry-run=server", "--disable-openapi-validation",
			"--take-ownership", "--kubeconfig", dir+"/config", "--kube-apiserver", api.URL,
			"--namespace", namespace, "--set-string", "storage.size="+size)
		helm.Env = append(helm.Environ(), "KUBECACHEDIR="+dir)
		_, err := outputOf(helm)
		return err
	}
	for _, same := range []string{"1536Mi", "1.5Gi", "1610612736", "1610.612736M"} {
		noError(t, render("shop", same))
	}
	wantText(t, fmt.Sprint(render("shop", "1Gi")), "cannot shrink")
	noError(t, render("without-the-statefulset", "2Gi"))
	wantText(t, fmt.Sprint(render("shop", "2Gi")), "storage.size is 1536Mi",
		`kubectl -n shop patch pvc data-ottla-1 -p '{"spec":{"resources":{"requests":{"storage":"2Gi"}}}}' &&`,
		"kubectl -n shop delete statefulset ottla --cascade=orphan")
}
