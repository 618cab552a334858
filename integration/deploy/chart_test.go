//go:build deploy && linux

package deploy

import (
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"go.yaml.in/yaml/v3"

	"ottla/protocol/listener/certs"
)

const chart = repository + "/deploy/helm/ottla"

// manifest has the fields of the chart's objects that the tests' stand-in for Kubernetes acts on.
type manifest struct {
	Kind     string
	Metadata struct{ Name string }
	Data     map[string]string
	Spec     struct {
		Replicas    int
		ServiceName string `yaml:"serviceName"`
		Selector    map[string]any
		Ports       []struct {
			Port     int
			NodePort int `yaml:"nodePort"`
		}
		Template struct{ Spec podSpec }
	}
}

type podSpec struct {
	Containers []struct {
		Args []string
		Env  []struct {
			Name, Value string
			From        struct {
				Field struct {
					Path string `yaml:"fieldPath"`
				} `yaml:"fieldRef"`
				Secret struct{ Name, Key string } `yaml:"secretKeyRef"`
				Config struct{ Name, Key string } `yaml:"configMapKeyRef"`
			} `yaml:"valueFrom"`
		}
		Liveness  probe `yaml:"livenessProbe"`
		Readiness probe `yaml:"readinessProbe"`
		Mounts    []struct {
			Name string
			Path string `yaml:"mountPath"`
		} `yaml:"volumeMounts"`
	}
	Volumes []struct {
		Name      string
		ConfigMap struct{ Name string } `yaml:"configMap"`
		Secret    struct {
			Name string `yaml:"secretName"`
		}
	}
}

type probe struct {
	Get struct{ Path string } `yaml:"httpGet"`
}

// kubernetes runs the pods of a rendered chart.
type kubernetes struct {
	t       *testing.T
	image   *unpackedImage
	network *network
	data    map[string]map[string]string // of secrets and config maps, by name
	pods    []*container
	routes  map[string]string // pods' HTTP ports and node ports
}

func newKubernetes(t *testing.T, image *unpackedImage) *kubernetes {
	return &kubernetes{
		t: t, image: image, network: newNetwork(t), data: map[string]map[string]string{}, routes: map[string]string{},
	}
}

// apply renders the chart and starts the pods that are missing. It then restarts the others as a rolling update does.
func (k *kubernetes) apply(values string) {
	mustRun(k.t, "helm", "lint", "--strict", chart, "--set", values)
	set, services := k.load(mustRun(k.t, "helm", "template", "ottla", chart, "--namespace", "shop", "--set", values))
	running := len(k.pods)
	for i := running; i < set.Spec.Replicas; i++ {
		pod := k.network.addContainer(k.image, fmt.Sprint(set.Metadata.Name, "-", i))
		pod.readOnly = true
		k.pods, k.routes[pod.hostname+":9080"] = append(k.pods, pod), pod.address+":9080"
		for _, s := range services {
			if port := s.Spec.Ports[0]; s.Spec.Selector["statefulset.kubernetes.io/pod-name"] == pod.hostname {
				k.routes[fmt.Sprint(machineAddress, ":", port.NodePort)] = fmt.Sprint(pod.address, ":", port.Port)
			}
		}
	}
	resolveNames("."+set.Spec.ServiceName+".shop.svc.cluster.local", k.pods...)
	spec := set.Spec.Template.Spec
	for i := running; i < len(k.pods); i++ {
		k.startPod(i, spec)
	}
	for i := len(k.pods) - 1; i >= 0; i-- {
		if i < running {
			k.pods[i].stop()
			k.startPod(i, spec)
		}
		for _, p := range []probe{spec.Containers[0].Liveness, spec.Containers[0].Readiness} {
			url := "http://" + k.pods[i].hostname + ":9080" + p.Get.Path
			retry(k.t, "probe", func() error { return fetchOK(k.network.dialer(k.routes), url) })
		}
	}
}

func (k *kubernetes) load(rendered string) (set manifest, services []manifest) {
	for decoder := yaml.NewDecoder(strings.NewReader(rendered)); ; {
		var m manifest
		err := decoder.Decode(&m)
		if errors.Is(err, io.EOF) {
			return set, services
		}
		noError(k.t, err)
		switch name := m.Metadata.Name; {
		case m.Kind == "StatefulSet":
			set = m
		case m.Kind == "Service":
			services = append(services, m)
		case m.Kind == "ConfigMap":
			k.data[name] = m.Data
		case m.Kind == "Secret" && k.data[name] == nil: // helm template cannot look the existing one up
			secret, err := base64.StdEncoding.DecodeString(m.Data["secret"])
			noError(k.t, err)
			k.data[name] = map[string]string{"secret": string(secret)}
		}
	}
}

func (k *kubernetes) startPod(index int, spec podSpec) {
	pod, c := k.pods[index], spec.Containers[0]
	for _, m := range c.Mounts {
		for _, v := range spec.Volumes {
			if v.Name != m.Name {
				continue
			}
			for file, content := range k.data[v.ConfigMap.Name+v.Secret.Name] {
				writeFile(k.t, pod.root+m.Path+"/"+file, content)
			}
		}
	}
	fields := map[string]string{
		"metadata.name": pod.hostname, "status.hostIP": machineAddress,
		"metadata.labels['apps.kubernetes.io/pod-index']": fmt.Sprint(index),
	}
	var references, args []string
	pod.env = nil
	for _, e := range c.Env {
		value := strings.NewReplacer(references...).Replace(e.Value) +
			fields[e.From.Field.Path] + k.data[e.From.Secret.Name][e.From.Secret.Key] +
			k.data[e.From.Config.Name][e.From.Config.Key]
		pod.env, references = append(pod.env, e.Name+"="+value), append(references, "$("+e.Name+")", value)
	}
	for _, arg := range c.Args {
		args = append(args, strings.NewReplacer(references...).Replace(arg))
	}
	// A pod that the others do not look for could bootstrap a second cluster.
	if !slices.ContainsFunc(args, func(arg string) bool {
		return strings.HasPrefix(arg, "--join=") && strings.Contains(arg, pod.hostname+".")
	}) {
		k.t.Errorf("%s is missing from its own --join: %q", pod.hostname, args)
	}
	pod.start(args...)
}

// wantCluster checks from inside a pod, with the variables that the chart sets for ottla's commands.
func (k *kubernetes) wantCluster(nodes int) {
	k.t.Helper()
	k.pods[0].mustExec("ottla", "cluster", "health", "--wait", "2m")
	out := k.pods[0].mustExec("ottla", "cluster", "describe")
	if strings.Count(out, " live") != nodes || strings.Count(out, "broker,controller") != min(nodes, 3) {
		k.t.Errorf("want %d live nodes:\n%s", nodes, out)
	}
}

func testChartDefaults(t *testing.T, image *unpackedImage) {
	k := newKubernetes(t, image)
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

func testChartGrows(t *testing.T, image *unpackedImage) {
	k := newKubernetes(t, image)
	k.apply("replicas=1")
	k.pods[0].mustExec("sh", "-c", "echo hello | ottla produce kept")
	k.apply("replicas=4")
	k.wantCluster(4)
	wantText(t, k.pods[3].mustExec("ottla", "consume", "kept", "--exit-at-end"), "hello")
}

func testChartSecured(t *testing.T, image *unpackedImage) {
	authority, err := certs.NewAuthority("test", 90*24*time.Hour)
	noError(t, err)
	pair, err := authority.Issue(certs.Request{Subject: pkix.Name{CommonName: "ottla"}, Hosts: []string{
		"ottla.shop.svc.cluster.local", "*.ottla-nodes.shop.svc.cluster.local", machineAddress,
	}})
	noError(t, err)
	k := newKubernetes(t, image)
	const password = `two words, [a=b]; $x`
	k.data["admin"] = map[string]string{"password": password}
	k.data["certificate"] = map[string]string{
		"tls.crt": string(pair.Certificate), "tls.key": string(pair.Key), "ca.crt": string(authority.Certificate),
	}
	values := "tls.secret=certificate,sasl.secret=admin,external.enabled=true"
	k.apply(values)
	k.wantCluster(3)
	dial := k.network.dialer(k.routes)
	outside := []kgo.Opt{
		kgo.SeedBrokers(machineAddress + ":31090"), kgo.SASL(scram.Auth{User: "admin", Pass: password}.AsSha512Mechanism()),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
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
