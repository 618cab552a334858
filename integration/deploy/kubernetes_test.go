//go:build deploy && linux

package deploy

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

const (
	chart = repository + "/deploy/helm/ottla"
	// machineAddress is the engine's address on the pods' network. It plays that of the Kubernetes node.
	machineAddress = "10.77.0.1"
)

func podAddress(index int) string { return fmt.Sprint("10.77.0.", 10+index) }

type object = map[string]any

// manifest has the fields of the chart's objects that the tests act on.
type manifest struct {
	Kind     string
	Metadata struct{ Name string }
	Data     map[string]string
	Spec     struct {
		Replicas    int
		ServiceName string `yaml:"serviceName"`
		Selector    object
		Ports       []struct {
			Port     int
			NodePort int `yaml:"nodePort"`
		}
		Template struct{ Spec yaml.Node }
		Claims   []struct{ Metadata struct{ Name string } } `yaml:"volumeClaimTemplates"`
	}
}

// podSpec keeps the fields that the tests do not touch in Rest.
type podSpec struct {
	Containers []struct {
		Name      string
		Args      []string
		Env       []variable
		Ports     []object
		Liveness  object `yaml:"livenessProbe"`
		Readiness object `yaml:"readinessProbe"`
		Rest      object `yaml:",inline"`
	}
	Volumes     []object
	HostAliases []object `yaml:"hostAliases"`
	Rest        object   `yaml:",inline"`
}

type variable struct {
	Name, Value string
	From        struct {
		Field struct {
			Path string `yaml:"fieldPath"`
		} `yaml:"fieldRef"`
		Secret struct{ Name, Key string } `yaml:"secretKeyRef"`
		Config struct{ Name, Key string } `yaml:"configMapKeyRef"`
	} `yaml:"valueFrom,omitempty"`
}

// kubernetes runs the chart's pods with `podman kube play`, which applies their images, volumes, limits and security
// contexts. podman has no StatefulSets, services, HTTP probes or $(VARIABLE) references, so this type plays those.
type kubernetes struct {
	*engine
	data     map[string]map[string]string // of secrets and config maps, by name
	set, job manifest
	services []manifest
	pods     []container
}

func newKubernetes(t *testing.T, archive string) *kubernetes {
	k := &kubernetes{engine: newEngine(t, archive), data: map[string]map[string]string{}}
	k.podman("network", "create", "--disable-dns", "--subnet", "10.77.0.0/24", "--gateway", machineAddress, "pods")
	return k
}

// apply renders the chart and starts the pods that are missing. It then replaces the others as a rolling update does.
func (k *kubernetes) apply(values string) {
	mustRun(k.t, "helm", "lint", "--strict", chart, "--set", values)
	k.load(mustRun(k.t, "helm", "template", "ottla", chart, "--namespace", "shop", "--set", values))
	running := len(k.pods)
	for i := running; i < k.set.Spec.Replicas; i++ {
		k.pods = append(k.pods, k.startPod(i))
	}
	c := k.template().Containers[0]
	for i := len(k.pods) - 1; i >= 0; i-- {
		if i < running {
			k.pods[i].stop()
			k.podman("pod", "rm", "--force", k.podName(i))
			k.startPod(i)
		}
		for _, probe := range []object{c.Liveness, c.Readiness} {
			url := fmt.Sprint("http://", podAddress(i), ":9080", probe["httpGet"].(object)["path"])
			retry(k.t, "probe", func() error { return fetchOK(k.dial, url) })
		}
	}
}

func (k *kubernetes) load(rendered string) {
	k.services = nil
	for decoder := yaml.NewDecoder(strings.NewReader(rendered)); ; {
		var m manifest
		err := decoder.Decode(&m)
		if errors.Is(err, io.EOF) {
			return
		}
		noError(k.t, err)
		switch name := m.Metadata.Name; {
		case m.Kind == "StatefulSet":
			k.set = m
		case m.Kind == "Job":
			k.job = m
		case m.Kind == "Service":
			k.services = append(k.services, m)
		case m.Kind == "ConfigMap":
			k.data[name] = m.Data
		case m.Kind == "Secret" && k.data[name] == nil: // helm template cannot look the existing one up
			secret, err := base64.StdEncoding.DecodeString(m.Data["secret"])
			noError(k.t, err)
			k.data[name] = map[string]string{"secret": string(secret)}
		}
	}
}

func (k *kubernetes) podName(index int) string { return fmt.Sprint(k.set.Metadata.Name, "-", index) }

func (k *kubernetes) template() (spec podSpec) {
	noError(k.t, k.set.Spec.Template.Spec.Decode(&spec))
	return spec
}

func (k *kubernetes) startPod(index int) container {
	name, spec := k.podName(index), k.template()
	c := &spec.Containers[0]
	k.expand(index, c.Env, c.Args)
	// A pod that the others do not look for could bootstrap a second cluster.
	if !slices.ContainsFunc(c.Args, func(arg string) bool {
		return strings.HasPrefix(arg, "--join=") && strings.Contains(arg, name+".")
	}) {
		k.t.Errorf("%s is missing from its own --join: %q", name, c.Args)
	}
	for _, s := range k.services {
		if port := s.Spec.Ports[0]; s.Spec.Selector["statefulset.kubernetes.io/pod-name"] == name {
			c.Ports = append(c.Ports, object{"containerPort": port.Port, "hostPort": port.NodePort})
		}
	}
	c.Ports = slices.DeleteFunc(c.Ports, func(p object) bool { return p["hostPort"] == nil }) // podman would publish them
	const mostPods = 4
	for i := range mostPods {
		host := k.podName(i) + "." + k.set.Spec.ServiceName + ".shop.svc.cluster.local"
		spec.HostAliases = append(spec.HostAliases, object{"ip": podAddress(i), "hostnames": []string{host}})
	}
	// podman shares a config map's or a secret's volume between pods and does not update it, so each pod gets a directory.
	for i, v := range spec.Volumes {
		dir := fmt.Sprint(k.dir, "/", name, "/", v["name"])
		for kind, key := range map[string]string{"configMap": "name", "secret": "secretName"} {
			if source, ok := v[kind].(object); ok {
				for file, content := range k.data[source[key].(string)] {
					writeFile(k.t, dir+"/"+file, content)
				}
			}
		}
		spec.Volumes[i] = object{"name": v["name"], "hostPath": object{"path": dir}}
	}
	for _, claim := range k.set.Spec.Claims {
		spec.Volumes = append(spec.Volumes, object{
			"name": claim.Metadata.Name, "persistentVolumeClaim": object{"claimName": claim.Metadata.Name + "-" + name},
		})
	}
	text, err := yaml.Marshal(object{"apiVersion": "v1", "kind": "Pod", "metadata": object{"name": name}, "spec": spec})
	noError(k.t, err)
	writeFile(k.t, k.dir+"/pod.yaml", string(text))
	k.podman("kube", "play", "--network", "pods", "--ip", podAddress(index), k.dir+"/pod.yaml")
	return container{k.engine, name + "-" + c.Name}
}

// expand replaces the references in a pod's variables and arguments with their values, as the kubelet does.
func (k *kubernetes) expand(index int, env []variable, args []string) {
	fields := map[string]string{
		"metadata.name": k.podName(index), "status.hostIP": machineAddress,
		"metadata.labels['apps.kubernetes.io/pod-index']": fmt.Sprint(index),
	}
	var references []string
	for i, e := range env {
		value := strings.NewReplacer(references...).Replace(e.Value) + fields[e.From.Field.Path] +
			k.data[e.From.Secret.Name][e.From.Secret.Key] + k.data[e.From.Config.Name][e.From.Config.Key]
		env[i], references = variable{Name: e.Name, Value: value}, append(references, "$("+e.Name+")", value)
	}
	for i, arg := range args {
		args[i] = strings.NewReplacer(references...).Replace(arg)
	}
}
