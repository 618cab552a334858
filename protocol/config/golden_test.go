package config

import (
	"bufio"
	"os"
	"strconv"
	"strings"
	"testing"
)

// differences are where this broker means to differ from the recording, and why.
var differences = map[string]string{
	"topic ottla.backup.exclude":                            "ours",
	"topic ottla.durability":                                "ours",
	"topic ottla.retention":                                 "ours",
	"topic ottla.validation":                                "ours",
	"topic ottla.schema.key.validation":                     "ours",
	"topic ottla.sqs.owned":                                 "ours",
	"topic ottla.sqs.redrive.enable":                        "ours",
	"topic ottla.schema.value.validation":                   "ours",
	"broker ottla.durability":                               "ours",
	"broker ottla.ballast.bytes":                            "ours",
	"broker ottla.disk.free.min.bytes":                      "ours",
	"broker ottla.memory.budget.bytes":                      "ours",
	"broker ottla.partitions.max":                           "ours",
	"broker ottla.groups.max.bytes":                         "ours",
	"broker ottla.group.members.max.bytes":                  "ours",
	"broker ottla.share.groups.max.bytes":                   "ours",
	"broker ottla.transactional.ids.max.bytes":              "ours",
	"broker ottla.quorum.voters":                            "ours",
	"broker ottla.balance.enable":                           "ours",
	"broker ottla.step.aside.enable":                        "ours",
	"broker ottla.telemetry.max.series":                     "ours",
	"broker ottla.balance.bytes.per.second":                 "ours",
	"broker ottla.decommissioned":                           "ours",
	"broker ottla.applied.files":                            "ours",
	"broker ottla.health.dismissed":                         "ours",
	"broker ottla.trash.ms":                                 "ours",
	"broker ottla.backup.enable":                            "ours",
	"broker ottla.backup.retention.ms":                      "ours",
	"broker ottla.balance.not.before.ms":                    "ours",
	"broker ottla.rebuild.after.ms":                         "ours",
	"broker ottla.consumer.rebalance.heartbeat.ms":          "ours",
	"broker ottla.finalize.after.ms":                        "ours",
	"broker ottla.recovery.lost.nodes":                      "ours",
	"broker ottla.recovery.running.old.nodes":               "ours",
	"broker ottla.recovery.stopped.old.nodes":               "ours",
	"broker ottla.recovery.second.clusters":                 "ours",
	"broker ottla.recovery.incomplete":                      "ours",
	"broker ottla.split.nodes":                              "ours",
	"broker ottla.split.claimed.by":                         "ours",
	"broker ottla.drained":                                  "ours",
	"broker ottla.metrics.lag.max.series":                   "ours",
	"broker ottla.metrics.topic.max.series":                 "ours",
	"broker ottla.jaas.file":                                "ours",
	"broker ottla.scram.initial.users":                      "ours",
	"broker ottla.ssl.key.location":                         "ours",
	"broker ottla.http.security":                            "ours",
	"broker ottla.http.tls.listener.name":                   "ours",
	"broker ottla.http.plaintext.login":                     "ours",
	"broker ottla.rest":                                     "ours",
	"broker ottla.rest.advertised.url":                      "ours",
	"broker ottla.sqs":                                      "ours",
	"broker ottla.console":                                  "ours",
	"broker ottla.console.read.only":                        "ours",
	"broker ottla.console.hosts":                            "ours",
	"broker ottla.console.registry.url":                     "ours",
	"broker ottla.console.registry.token":                   "ours",
	"broker ottla.console.registry.ca.location":             "ours",
	"broker ottla.registry":                                 "ours",
	"broker ottla.registry.address":                         "ours",
	"broker ottla.registry.max.bytes":                       "ours",
	"broker ottla.registry.cache.bytes":                     "ours",
	"broker ottla.console.session.ms":                       "ours",
	"broker ottla.cluster.id":                               "ours",
	"broker ottla.cluster.secret":                           "ours",
	"broker ottla.cluster.secret.optional":                  "ours",
	"broker ottla.storage.url":                              "ours",
	"broker ottla.storage.endpoint":                         "ours",
	"broker ottla.storage.addressing":                       "ours",
	"broker ottla.storage.kms.key":                          "ours",
	"broker ottla.storage.region":                           "ours",
	"broker ottla.storage.credentials":                      "ours",
	"broker ottla.storage.access.key":                       "ours",
	"broker ottla.storage.secret.key":                       "ours",
	"broker ottla.storage.object.bytes":                     "ours",
	"broker ottla.storage.upload.interval.ms":               "ours",
	"broker ottla.storage.journal.interval.ms":              "ours",
	"broker ottla.storage.delete.delay.ms":                  "ours",
	"broker ottla.storage.keep.unlisted":                    "ours",
	"broker ottla.storage.cache.bytes":                      "ours",
	"broker ottla.storage.id":                               "ours",
	"topic diskless.enable":                                 "ours",
	"broker log.diskless.enable":                            "ours",
	"broker ottla.diskless.linger.ms":                       "ours",
	"broker ottla.diskless.object.bytes":                    "ours",
	"broker ottla.diskless.sweep.interval.ms":               "ours",
	"topic ottla.iceberg.mode":                              "ours",
	"topic ottla.iceberg.upsert":                            "ours",
	"topic ottla.iceberg.partition.by":                      "ours",
	"topic ottla.iceberg.retention.ms":                      "ours",
	"broker ottla.iceberg.commit.interval.ms":               "ours",
	"broker ottla.iceberg.snapshot.retention.ms":            "ours",
	"broker ottla.iceberg.snapshots.max":                    "ours",
	"broker ottla.iceberg.file.mode":                        "ours",
	"broker ottla.iceberg.catalog.url":                      "ours",
	"broker ottla.iceberg.catalog.oauth.scope":              "ours",
	"broker ottla.iceberg.catalog.oauth.url":                "ours",
	"broker ottla.iceberg.catalog.warehouse":                "ours",
	"broker ottla.iceberg.catalog.token":                    "ours",
	"broker ottla.iceberg.catalog.credential":               "ours",
	"broker ottla.iceberg.catalog.signing.name":             "ours",
	"broker ottla.listen.all.interfaces":                    "ours",
	"broker ottla.mirror.allow":                             "ours",
	"broker ottla.push.allow":                               "ours",
	"broker ottla.pprof":                                    "ours",
	"broker ottla.console.oidc.client.id":                   "ours",
	"broker ottla.console.oidc.client.secret":               "ours",
	"broker ottla.console.oidc.issuer":                      "ours",
	"broker ottla.oauth.groups.claim":                       "ours",
	"broker ottla.proxy.protocol.peers":                     "ours",
	"broker ottla.topic.rules":                              "ours",
	"broker ottla.acls.max":                                 "ours",
	"broker ottla.scrub.bytes.per.second":                   "ours",
	"broker ottla.scrub.period.ms":                          "ours",
	"broker leader.replication.throttled.rate":              "Kafka takes it but does not list it",
	"broker follower.replication.throttled.rate":            "Kafka takes it but does not list it",
	"broker replica.alter.log.dirs.io.max.bytes.per.second": "Kafka takes it but does not list it",
}

// otherDefaults are Kafka's defaults where ours are others, and why.
var otherDefaults = map[string]struct{ kafkas, why string }{
	"broker broker.heartbeat.interval.ms":     {"2000", "a dead broker's partitions have another leader sooner"},
	"broker broker.session.timeout.ms":        {"9000", "as for broker.heartbeat.interval.ms"},
	"broker remote.log.storage.system.enable": {"false", "tiered storage needs no plugin"},

	"topic message.timestamp.after.max.ms":      {"3600000", "ages count from arrival, so the future does no harm"},
	"broker log.message.timestamp.after.max.ms": {"3600000", "as for the topic's config"},
}

var scopeNames = map[string]Scope{"topic": Topic, "broker": Broker}

// lines reads a golden file without its comments, cut at tabs.
func goldenLines(t *testing.T, name string) [][]string {
	t.Helper()
	f, err := os.Open("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var out [][]string
	for s := bufio.NewScanner(f); s.Scan(); {
		if !strings.HasPrefix(s.Text(), "#") {
			out = append(out, strings.Split(s.Text(), "\t"))
		}
	}
	return out
}

func TestTableIsKafkas(t *testing.T) {
	seen := map[string]bool{}
	for _, line := range goldenLines(t, "kafka-4.4.0-configs.txt") {
		key := line[0] + " " + line[1]
		seen[key] = true
		d := Lookup(scopeNames[line[0]], line[1])
		if d == nil {
			t.Errorf("%s is missing", key)
			continue
		}
		mode := "readonly"
		if d.Mode != ReadOnly {
			mode = "dynamic"
		}
		if d.Sensitive {
			mode += " sensitive"
		}
		got := strings.Join([]string{line[0], d.Name, d.Type.String(), quoted(d.Default, d.HasDefault), mode, entries(Values{}.Synonyms(d), false)}, "\t")
		if other, ok := otherDefaults[key]; ok {
			if d.Default == other.kafkas {
				t.Errorf("%s: the default is Kafka's, though it is to be another: %s", key, other.why)
			}
			got = strings.ReplaceAll(got, strconv.Quote(d.Default), strconv.Quote(other.kafkas))
		}
		if want := strings.Join(line, "\t"); got != want {
			t.Errorf("differs\n have %s\n want %s", got, want)
		}
	}
	for name, scope := range scopeNames {
		for _, d := range (Values{}).Described(scope) {
			key := name + " " + d.Name
			if seen[key] == (differences[key] != "") {
				t.Errorf("%s: in the recording %v, allowed to differ %q", key, seen[key], differences[key])
			}
		}
	}
}

func quoted(value string, set bool) string {
	if !set {
		return "null"
	}
	return strconv.Quote(value)
}

func entries(list []Entry, sources bool) string {
	var out []string
	for _, e := range list {
		text := e.Name + "=" + strconv.Quote(e.Value)
		if sources {
			text = strconv.Itoa(int(e.Source)) + ":" + text
		}
		out = append(out, text)
	}
	return strings.Join(out, " ")
}

// layerDifferences are answers in which this broker means to differ, as "scope name" and what it says instead.
var layerDifferences = map[string]struct{ value, source, why string }{
	"broker log.retention.hours":             {"100", "4", "Kafka shows the default as soon as log.retention.ms is set, with the file as its source"},
	"broker log.flush.scheduler.interval.ms": {"5000", "4", "as for log.retention.hours"},
	"topic flush.ms":                         {"5000", "4", "Kafka calls a value default that the file sets by a second synonym"},
	"topic retention.ms":                     {"360000000", "4", "as for flush.ms"},
}

func TestLayersAreKafkas(t *testing.T) {
	// A Kafka cluster with ELR begins with this default of all brokers (KIP-966).
	v := Values{Static: map[string]string{}, DynamicDefault: map[string]string{"min.insync.replicas": "1"}, DynamicBroker: map[string]string{}, Override: map[string]string{}}
	layers := map[string]map[string]string{"static": v.Static, "default": v.DynamicDefault, "broker": v.DynamicBroker, "topic": v.Override}
	for _, line := range goldenLines(t, "kafka-4.4.0-layers.txt") {
		if fields := strings.Fields(line[0]); fields[0] == "set" {
			for _, pair := range fields[2:] {
				name, value, _ := strings.Cut(pair, "=")
				layers[fields[1]][name] = value
			}
			continue
		}
		checkAnswer(t, v, line)
	}
}

func checkAnswer(t *testing.T, v Values, line []string) {
	t.Helper()
	key := line[0] + " " + line[1]
	d := Lookup(scopeNames[line[0]], line[1])
	value, source := v.Value(d)
	have := []string{quoted(value, source != Default || d.HasDefault), strconv.Itoa(int(source)), entries(v.Synonyms(d), true)}
	want := []string{line[3], line[5], line[6]}
	if allowed, ok := layerDifferences[key]; ok && have[0] == strconv.Quote(allowed.value) && have[1] == allowed.source {
		have, want = have[2:], want[2:]
	}
	if strings.Join(have, " ") != strings.Join(want, " ") {
		t.Errorf("%s\n have %q\n want %q", key, have, want)
	}
}
