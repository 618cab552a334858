package config

import (
	"maps"
	"strings"
	"testing"
	"time"
)

// pairsOf reads NAME=VALUE pairs that are separated by spaces.
func pairsOf(text string) map[string]string {
	m := map[string]string{}
	for _, pair := range strings.Fields(text) {
		name, value, _ := strings.Cut(pair, "=")
		m[name] = value
	}
	return m
}

func TestRelatedSettingsAreReconciled(t *testing.T) {
	const heartbeat, session = "broker.heartbeat.interval.ms=", " broker.session.timeout.ms="
	const low, high = "group.min.session.timeout.ms=", " group.max.session.timeout.ms="
	const queued, budget = "queued.max.request.bytes=", " ottla.memory.budget.bytes="
	for _, c := range []struct {
		given, want string
		noted       bool
	}{
		{"", "", false},
		{heartbeat + "100", heartbeat + "100", false},
		{heartbeat + "2000", heartbeat + "2000" + session + "9000", true},
		{heartbeat + "2000" + session + "9000", heartbeat + "2000" + session + "9000", false},
		{heartbeat + "2000" + session + "2000", heartbeat + "666" + session + "2000", true},
		{heartbeat + "2147483647", heartbeat + "715827882" + session + "2147483647", true},
		{session + "300", heartbeat + "100" + session + "300", true},
		{session + "18000", session + "18000", false},
		{heartbeat + "0" + session + "-1", "", true},
		{high + "3000", low + "3000" + high + "3000", true},
		{low + "2000000", low + "2000000" + high + "2000000", true},
		{queued + "-1", queued + "-1", false},
		{queued + "5000000", queued + "5000000" + budget + "5000000", true},
		{queued + "10", queued + "10" + budget + "1048576", true},
		{queued + "5000000" + budget + "2000000", queued + "5000000" + budget + "2000000", true},
	} {
		given := pairsOf(c.given)
		got, notes, err := Reconcile(given)
		if err != nil || !maps.Equal(got, pairsOf(c.want)) || len(notes) > 0 != c.noted {
			t.Errorf("%s: got %v, %q, %v; want %s", c.given, got, notes, err, c.want)
		}
		if !maps.Equal(given, pairsOf(c.given)) {
			t.Errorf("%s: the caller's map was changed", c.given)
		}
	}
	if _, _, err := Reconcile(pairsOf(low + "10" + high + "5")); err == nil || !strings.Contains(err.Error(), low+"10") {
		t.Errorf("a minimum above the maximum: %v", err)
	}
}

func TestValuesThatAreNotInForceAsWrittenAreReported(t *testing.T) {
	if notes := Caveats(Values{}); len(notes) > 0 {
		t.Errorf("the defaults: %q", notes)
	}
	for _, given := range []string{
		"max.connections=0", "max.connections.per.ip=0", "max.connections.per.ip.overrides=nocount", "log.roll.ms=0",
		"log.cleaner.max.compaction.lag.ms=1 log.cleaner.min.compaction.lag.ms=2", "log.cleaner.backoff.ms=0",
		"log.flush.offset.checkpoint.interval.ms=60000", "replica.selector.class=com.example.Mine",
		"min.insync.replicas=2",
	} {
		name, _, _ := strings.Cut(given, "=")
		notes := Caveats(Values{Static: pairsOf(given), DynamicDefault: pairsOf("min.insync.replicas=1")})
		if len(notes) != 1 || !strings.Contains(notes[0], name) {
			t.Errorf("%s: %q", given, notes)
		}
	}
	if notes := BrokerOnlyCaveats(pairsOf("auto.leader.rebalance.enable=false log.retention.ms=1")); len(notes) != 1 {
		t.Errorf("on a node that is only a broker: %q", notes)
	}
}

func TestDynamicChangesAreCheckedTogether(t *testing.T) {
	const protocols = "listener.security.protocol.map="
	for _, c := range []struct {
		static, change string
		refused        bool
	}{
		{"", "listeners=PLAINTEXT://:9092,OTHER://:9094", false},
		{"", "listeners=PLAINTEXT://:9092,SSL://:9093", true},
		{protocols + "PLAINTEXT:PLAINTEXT", "listeners=sasl_ssl://:9093", true},
		{protocols + "OUTSIDE:SASL_PLAINTEXT", "listeners=outside://:9093", true},
		{"", protocols + "PLAINTEXT:PLAINTEXT,SSL:SSL,INSIDE:plaintext", false},
		{"", protocols + "plaintext:ssl", true},
		{"", protocols + "PLAINTEXT:SSL,PLAINTEXT:PLAINTEXT", true},
		{"", "max.connections.per.ip=0", true},
		{"max.connections.per.ip.overrides=[::1]:5", "max.connections.per.ip=0", false},
		{"", "max.connections.per.ip.overrides=a:1,b", true},
		{"", "log.roll.ms=0", true},
	} {
		change := pairsOf(c.change)
		if err := CheckDynamic(change, Values{Static: pairsOf(c.static), DynamicBroker: change}); (err != nil) != c.refused {
			t.Errorf("%s with %q: %v", c.change, c.static, err)
		}
	}
}

func TestTheLongestDurationDoesNotOverflow(t *testing.T) {
	v := Values{Static: pairsOf("replica.lag.time.max.ms=" + maxInt64)}
	if d := v.Millis("replica.lag.time.max.ms"); d < 24*time.Hour {
		t.Errorf("got %v", d)
	}
}
