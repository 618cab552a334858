package apply

// This file reads Strimzi's KafkaTopic resources as entries of the section topics.

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

var adviceByKind = map[string]string{
	"KafkaUser":     "write the user in the sections users, acls and quotas, and leave this resource out",
	"Kustomization": `pass the output of "kubectl kustomize" to "-f -"`,
}

// obsoleteConfigs are in the exports of Kafka 2 and 3. They concern only the old message formats.
var obsoleteConfigs = []string{"message.format.version", "message.downconversion.enable"}

type kafkaTopicSpec struct {
	Position   `yaml:"-"`
	TopicName  string   `yaml:"topicName"`
	Partitions int32    `yaml:"partitions"`
	Replicas   int16    `yaml:"replicas"`
	Config     settings `yaml:"config"`
}

// field returns the node at a path of keys, or nil if it is missing or null.
func (p *parser) field(n *yaml.Node, path ...string) *yaml.Node {
	for _, pair := range p.pairs(n, "the parent of "+path[0], 0) {
		if pair.key != path[0] {
			continue
		}
		value := p.visit(pair.value)
		switch {
		case value == nil || value.Tag == "!!null":
			return nil
		case len(path) == 1:
			return value
		}
		return p.field(value, path[1:]...)
	}
	return nil
}

// text returns the scalar at a path of keys, or "".
func (p *parser) text(n *yaml.Node, path ...string) string {
	if value := p.field(n, path...); value != nil {
		return value.Value
	}
	return ""
}

// isResource reports whether a document is a Kubernetes resource.
func isResource(root *yaml.Node) bool {
	for i := 0; root.Kind == yaml.MappingNode && i < len(root.Content); i += 2 {
		if root.Content[i].Value == "apiVersion" {
			return true
		}
	}
	return false
}

// isDeployment reports whether a resource is known to describe neither topics nor access to them. Other kinds are
// refused: a run that skipped a KafkaUser would seem to have applied its ACLs, and --prune would delete the topics of a
// misspelled kind or a template.
func isDeployment(kind, version string) bool {
	group, _, _ := strings.Cut(version, "/")
	switch group {
	case "kafka.strimzi.io":
		return slices.Contains([]string{
			"Kafka", "KafkaNodePool", "KafkaConnect", "KafkaConnector", "KafkaBridge", "KafkaMirrorMaker",
			"KafkaMirrorMaker2", "KafkaRebalance",
		}, kind)
	case "v1":
		return slices.Contains([]string{"Namespace", "ConfigMap", "Secret", "Service", "ServiceAccount", "Pod"}, kind)
	case "apps", "batch", "policy", "autoscaling", "networking.k8s.io", "rbac.authorization.k8s.io",
		"monitoring.coreos.com":
		return true
	}
	return false
}

func (p *parser) decodeResource(n *yaml.Node, f *File) {
	kind := p.text(n, "kind")
	if kind != "List" && kind != "KafkaTopicList" {
		p.decodeKafkaTopic(n, f)
		return
	}
	items := p.field(n, "items")
	if items == nil || items.Kind != yaml.SequenceNode {
		p.failf(n.Line, "a %s needs a list of items", kind)
		return
	}
	for _, item := range items.Content {
		p.decodeKafkaTopic(item, f)
	}
}

func (p *parser) decodeKafkaTopic(n *yaml.Node, f *File) {
	kind, version := p.text(n, "kind"), p.text(n, "apiVersion")
	if isDeployment(kind, version) {
		p.warn(n.Line, fmt.Sprintf("the %s %q is skipped", kind, p.text(n, "metadata", "name")))
		return
	}
	if kind != "KafkaTopic" || !strings.HasPrefix(version, "kafka.strimzi.io/") {
		advice := cmp.Or(adviceByKind[kind], "the only supported resource is Strimzi's KafkaTopic")
		p.failf(n.Line, "cannot apply the kind %q of %q: %s", kind, version, advice)
		return
	}
	p.applicable++
	for _, pair := range p.pairs(n, kind, 0) {
		switch pair.key {
		case "apiVersion", "kind", "metadata", "spec", "status":
		default:
			p.failf(pair.line, "unknown key %q: a KafkaTopic takes apiVersion, kind, metadata, spec, status", pair.key)
		}
	}
	if cluster := p.text(n, "metadata", "labels", "strimzi.io/cluster"); cluster != "" {
		p.strimziCluster = cmp.Or(p.strimziCluster, cluster)
		if cluster != p.strimziCluster {
			p.failf(n.Line, "this KafkaTopic is for the cluster %q, and an earlier one for %q", cluster, p.strimziCluster)
		}
	}
	var spec kafkaTopicSpec
	if given := p.field(n, "spec"); given != nil {
		p.decode(withoutEmptyKeys(given), "spec", reflect.ValueOf(&spec).Elem())
	}
	name := cmp.Or(spec.TopicName, p.text(n, "metadata", "name"))
	isManaged := p.text(n, "metadata", "annotations", "strimzi.io/managed") != "false"
	isPaused := p.text(n, "metadata", "annotations", "strimzi.io/pause-reconciliation") == "true"
	if !isManaged || isPaused || isInternal(name) {
		p.warn(n.Line, fmt.Sprintf("topic %s is left alone, because it is internal, unmanaged or paused", name))
		f.unmanaged = append(f.unmanaged, name)
		return
	}
	for _, key := range sortedKeys(spec.Config) {
		if slices.Contains(obsoleteConfigs, key) || strings.HasSuffix(key, ".replication.throttled.replicas") {
			p.warn(spec.Config[key].line, key+" is skipped, because it applies only to the cluster that it comes from")
			delete(spec.Config, key)
		}
	}
	at := Position{n.Line, map[string]int{
		"partitions":         cmp.Or(spec.lineOf("partitions"), n.Line),
		"replication-factor": cmp.Or(spec.lineOf("replicas"), n.Line),
	}}
	f.Topics = append(f.Topics, &topic{
		Position: at, Name: name, Partitions: spec.Partitions, Replicas: spec.Replicas, Configs: spec.Config,
	})
}

// withoutEmptyKeys drops the keys without a value, which templates render and Kubernetes ignores.
func withoutEmptyKeys(spec *yaml.Node) *yaml.Node {
	if spec.Kind != yaml.MappingNode {
		return spec
	}
	trimmed := *spec
	trimmed.Content = nil
	for pair := range slices.Chunk(spec.Content, 2) {
		if pair[1].Tag != "!!null" {
			trimmed.Content = append(trimmed.Content, pair...)
		}
	}
	return &trimmed
}
