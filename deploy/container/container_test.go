package main

import (
	"strings"
	"testing"
)

func TestTheEntryPointAddsDefaultsOnlyWhereNothingElseIsSaid(t *testing.T) {
	const serve, published = "ottla serve --http :9080", " --advertise localhost:9092"
	for _, c := range []struct {
		args, environ string
		hasConfig     bool
		want          string
	}{
		{"", "PATH=/usr/bin KAFKA_NUM_PARTITIONS=3 OTTLA_SECRET=listen", false, serve + published},
		{"--log-json", "", false, serve + published + " --log-json"},
		{"serve --http :80", "", false, serve + published + " --http :80"},
		{"serve --join a:1", "", false, serve + " --join a:1"},
		{"--set=advertised.listeners=A://a:1", "", false, serve + " --set=advertised.listeners=A://a:1"},
		{"", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:1", false, serve},
		{"", "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@a:1", false, serve},
		{"", "HOSTNAME=controller", false, serve + published},
		{"", "", true, serve + " --config " + mountedConfig},
		{"topic list", "", true, "ottla topic list"},
		{"--version", "", false, "ottla --version"},
	} {
		got := strings.Join(ottlaCommand(strings.Fields(c.args), strings.Fields(c.environ), c.hasConfig), " ")
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestKafkaTopicsIsTranslatedOrRefused(t *testing.T) {
	for args, want := range map[string]string{
		"--list --bootstrap-server=a:1 --command-config f": "topic list --internal --output json --brokers a:1 " +
			"--command-config f",
		"--create --topic t --config a=b,c --bootstrap-server a:1": "topic create t --partitions=-1 " +
			"--replication-factor=-1 --config a=b,c --brokers a:1",
		"--describe --topic t --bootstrap-server a:1": "topic describe t --brokers a:1",
		"--list":                          "--bootstrap-server is required",
		"--delete --bootstrap-server a:1": "unknown flag: --delete",
		"--create --bootstrap-server a:1": "expected --list, --describe, or --create with --topic",
	} {
		command, err := translate(topicsCommand, strings.Fields(args))
		got := strings.Join(command.args, " ")
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
}
