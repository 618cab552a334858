package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// directoryWith takes paths and their contents.
func directoryWith(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestApplyTakesSeveralFilesAndDirectoriesAsOne(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	dir := directoryWith(t, map[string]string{
		"a.yaml": "topics:\n- name: a\n---\n", "README.md": "no YAML", "..data/a.yaml": "topics: [name: a]",
		"team/b.yml": "topics: [name: b]\nusers: [{name: ann, password-file: ann}]", "team/ann": "secret",
	})
	all := "apply -f " + dir + " -f " + yamlFile(t, "topics: [name: c]")
	b.prints(t, all+" -f "+filepath.Join(dir, "a.yaml"), "topic a", "topic b", "topic c", "user ann", "made 4 changes")
	b.prints(t, all+" --prune", "nothing to change")

	for text, want := range map[string]string{
		"\ntopics: [name: a]":                    `c.yaml:2: topic "a" is already on line 2 of ` + filepath.Join(dir, "a.yaml"),
		"topics:\n- name: d\n- name: d":          `c.yaml:3: topic "d" is already on line 2`,
		"topics:\n\t- name: d":                   "c.yaml:2: invalid YAML",
		"topics:\n- {name: d e}":                 "c.yaml:2: cannot create topic",
		"# nothing":                              "c.yaml: the file is empty",
		"users: [{name: x, password-file: ann}]": "c.yaml:1: cannot read the password",
	} {
		b.failsWith(t, all+" -f "+yamlFile(t, text), want)
	}
	b.failsWith(t, all+" -f "+t.TempDir(), "has no .yaml or .yml file")
}

const kafkaTopic = `apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaTopic
metadata:
  name: orders
  creationTimestamp: null
  labels: {strimzi.io/cluster: main}
spec:
  partitions: 3
  replicas: 1
  config:
    retention.ms: 7200000
    cleanup.policy: compact,delete
`

func TestApplyIgnoresTheEmptyKeysOfAKafkaTopic(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	rendered, _, _ := strings.Cut(kafkaTopic, "spec:")
	b.prints(t, "apply -f "+yamlFile(t, rendered+"spec:\n  topicName:\n  partitions:\n  replicas: ~\n  config:\n"))
	b.prints(t, "topic list", "orders")
}

func TestApplyTakesStrimzisKafkaTopics(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.prints(t, "topic create legacy")
	const list = `---
apiVersion: v1
kind: List
items:
- {apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: x}, spec: {topicName: Pay_Ins}, status: {a: b}}
- {apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: y}, spec: {topicName: __consumer_offsets}}
- apiVersion: kafka.strimzi.io/v1
  kind: KafkaTopic
  metadata: {name: legacy, annotations: {strimzi.io/managed: "false"}}
  spec: {partitions: 50}
---
topics: [name: own]`
	b.prints(t, applying(t, kafkaTopic+list)+" --prune", "create topic Pay_Ins", "create topic own", "made 3 changes",
		"orders: cleanup.policy=compact,delete, partitions=3, replication-factor=1, retention.ms=7200000")
	for _, row := range []struct{ old, edited, want string }{
		{"partitions: 3", "partitions: 2", "c.yaml:8: topic orders has 3 partitions"},
		{"replicas", "replica", `c.yaml:9: unknown key "replica"`},
		{"retention.ms", "retention", `c.yaml:11: unknown config "retention"`},
		{"spec", "specs", `c.yaml:7: unknown key "specs"`},
		{"KafkaTopic", "KafkaUser", `c.yaml:1: cannot apply the kind "KafkaUser"`},
		{"  name: orders\n", "", "has no name"},
		{"", strings.NewReplacer("main", "test", "orders", "o").Replace(kafkaTopic) + "---\n", `an earlier one for "test"`},
	} {
		b.failsWith(t, applying(t, strings.Replace(kafkaTopic, row.old, row.edited, 1)), row.want)
	}
}

func TestApplyCheckFailsOnDriftAndChangesNothing(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	file := applying(t, "topics: [name: a]")
	for _, flags := range []string{" --check", " --check --dry-run", " --check -o json"} {
		expectInOrder(t, b.failsWith(t, file+flags, "the cluster differs: 1 change"), "create", "topic", "a")
	}
	b.prints(t, file, "made 1 change")
	b.prints(t, "config set topic/a retention.ms=1d")
	b.prints(t, file+" --check", "nothing to change")
	b.failsWith(t, file+" --check --prune", "the cluster differs: 1 change")
}

func TestApplyTakesAStrimziRepositoryAsItIs(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	const cluster = "apiVersion: kafka.strimzi.io/v1beta2\nkind: Kafka\nmetadata: {name: main}\n---\n" +
		"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: metrics}\n"
	named := func(name string) string { return strings.Replace(kafkaTopic, "orders", name, 1) }
	unconfigured, _, _ := strings.Cut(named("bare"), "    retention.ms")
	dir := directoryWith(t, map[string]string{
		"cluster.yaml": cluster, "retired.yaml": "# kind: KafkaTopic\n", "bare.yaml": unconfigured,
		"exported.yaml": named("old") + "    message.format.version: 2.8-IV1\n    leader.replication.throttled.replicas: ''\n",
		"windows.yaml":  strings.ReplaceAll("\uFEFF"+named("a")+"---\n\uFEFF"+named("b"), "\n", "\r\n"),
		"c.json":        `{"apiVersion": "kafka.strimzi.io/v1", "kind": "KafkaTopic", "metadata": {"name": "c"}}`,
		"schema.json":   `{"type": "object"}`, "blank.json": "\n", "latin1.json": "\"caf\xe9\"",
		"truncated.json": "\xff\xfe{",
	})
	b.prints(t, "apply -f "+dir, "topic a", "topic b", "topic bare", "topic c", "topic old", "made 5 changes")
	b.prints(t, "apply --check --prune -f "+dir, "nothing to change")
	for text, want := range map[string]string{
		cluster: "nothing to apply", "{apiVersion: v1, kind: List, items: []}": "nothing to apply",
		"{apiVersion: kustomize.config.k8s.io/v1beta1, kind: Kustomization}": "kubectl kustomize",
		"{apiVersion: kafka.strimzi.io/v1, kind: KafkaTopics}":               "cannot apply the kind",
		"{apiVersion: v1, kind: KafkaTopic}":                                 "cannot apply the kind",
	} {
		b.failsWith(t, applying(t, text), want)
	}
}
