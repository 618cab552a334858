//go:build clients

package clients

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ottla/integration/kafka"
)

const (
	shareGroupsTool = "org.apache.kafka.tools.consumer.group.ShareGroupCommand"
	shareConsumer   = "org.apache.kafka.tools.consumer.ConsoleShareConsumer"
)

// Share groups and their dead letters behave as on Apache Kafka: for raw requests, for Kafka's tools,
// and for the share consumers of Java and librdkafka.
func TestShareGroupsSayTheSame(t *testing.T) {
	settings := []string{
		"group.share.min.record.lock.duration.ms=1000", "group.share.min.heartbeat.interval.ms=100",
		"share.coordinator.state.topic.num.partitions=2",
	}
	var flags []string
	for _, s := range settings {
		flags = append(flags, "--set", s)
	}
	libs := kafkaLibs(t)
	peer := formKafkaOf(t, libs, kafka.Options{Nodes: 1, Small: true, Properties: settings})
	own := nodes{startOttla(t, flags...)}
	t.Run("records", func(t *testing.T) {
		answerTheSame(t, []rawCase{{"share: a group at rest", shareGroupAtRest}}, peer, own, "")
		compareGroupRecords(t, peer[0], own[0], shareRecordTypes)
	})
	t.Run("clients", func(t *testing.T) {
		answerTheSame(t, []rawCase{{"share: preparation", prepareShareClients}}, peer, own, "")
		steps := slices.Concat(shareConsumerSteps(confluentKafka(t)), shareToolSteps())
		sayTheSame(t, libs, peer, own, steps, nil)
		answerTheSame(t, []rawCase{{"share: the clients' dead letters", clientsDeadLetters}}, peer, own, "")
	})
	t.Run("requests", func(t *testing.T) { answerTheSame(t, shareCases(), peer, own, "raw_share_differences.txt") })
}

// shareGroupAtRest leaves one record of each type, and the tombstones of a member.
func shareGroupAtRest(x *exchange) {
	const g = "s-records"
	x.prepareShare(g, 1)
	first := shareBeat(g, "a", 0, g)
	first.RackID = new("rack")
	x.joinAssigned(first, 1)
	x.askAll(1, shareBeat(g, "b", 0, g), shareBeat(g, "b", -1), shareBeat(g, "a", 3))
}

// shareClientGroups are the groups of the clients' scenarios, with their configs.
var shareClientGroups = map[string][]string{
	"java-implicit": nil, "java-limit": nil, "java-renew": nil, "rd-implicit": nil, "console": nil,
	"java-expiry":    {"share.record.lock.duration.ms=3000"},
	"java-committed": {"share.isolation.level=read_committed"},
	"java-explicit":  {deadLettersTo("dlq.java-explicit"), copiesRecords, "share.delivery.count.limit=3"},
	"rd-explicit":    {deadLettersTo("dlq.rd-explicit"), copiesRecords, "share.delivery.count.limit=3"},
	"console-reject": {deadLettersTo("dlq.console-reject")},
}

// prepareShareClients gives each group a topic of its name, with six records in one batch.
func prepareShareClients(x *exchange) {
	x.ask(1, shareBeat("s-records", "a", -1)) // or its session would end while the tools list groups
	for _, g := range sortedKeys(shareClientGroups) {
		configs := shareClientGroups[g]
		if slices.Contains(configs, deadLettersTo("dlq."+g)) {
			x.topic("dlq."+g, 1, acceptsDeadLetters)
		}
		x.prepareShare(g, 1, append([]string{fromEarliest, "share.heartbeat.interval.ms=100"}, configs...)...)
		x.fill(g, 0, numbered(6))
	}
}

func clientsDeadLetters(x *exchange) {
	x.deadLetters("dlq.java-explicit", 2)
	x.deadLetters("dlq.rd-explicit", 2)
	x.deadLetters("dlq.console-reject", 6)
}

func shareConsumerSteps(python string) (steps []step) {
	for _, scenario := range []string{"implicit", "explicit", "limit", "expiry", "renew", "committed"} {
		steps = append(steps,
			step{name: "java share consumer: " + scenario, tool: "ShareConsuming", args: "$B " + scenario})
	}
	const console = "--bootstrap-server $B --topic %[1]s --group %[1]s --timeout-ms 20000 --max-messages 6 " +
		"--formatter-property print.offset=true --formatter-property print.delivery=true"
	return append(steps,
		step{name: "librdkafka share consumer", tool: python, args: "testdata/share_consuming.py $B"},
		step{name: "console share consumer: release", tool: shareConsumer,
			args: fmt.Sprintf(console+" --release", "console")},
		step{name: "console share consumer: accept", tool: shareConsumer, args: fmt.Sprintf(console, "console")},
		step{name: "console share consumer: reject", tool: shareConsumer,
			args: fmt.Sprintf(console+" --reject", "console-reject")})
}

func shareToolSteps() (steps []step) {
	add := func(name, args string, s step) {
		s.name, s.tool, s.args = "share groups: "+name, shareGroupsTool, "--bootstrap-server $B "+args
		steps = append(steps, s)
	}
	const describe, reset = "--describe --group console ", "--reset-offsets --group console --topic console "
	add("list", "--list", step{unordered: true})
	add("list the empty ones", "--list --state Empty", step{unordered: true})
	add("reset, dry run", reset+"--to-latest --dry-run", step{})
	add("reset", reset+"--to-earliest --execute", step{})
	add("offsets", describe+"--offsets --verbose", step{})
	add("state", describe+"--state", step{})
	add("no members", describe+"--members", step{})
	add("reset a new group", "--reset-offsets --group fresh --topic console:0 --to-latest --execute", step{})
	add("offsets of the new group", "--describe --group fresh", step{settles: "console"})

	const running = "a console share consumer that stays"
	steps = append(steps, step{name: running, tool: shareConsumer, until: "Offset:5",
		args: "--bootstrap-server $B --topic console --group console --formatter-property print.offset=true"})
	add("members", describe+"--members", step{})
	add("state with a member", describe+"--state", step{})
	for _, args := range []string{reset + "--to-earliest --execute", "--delete --group console",
		"--delete-offsets --group console --topic console"} {
		add("with a member: "+strings.Fields(args)[0], args, step{})
	}
	steps = append(steps, step{name: running + " ends", ends: running},
		step{name: "groups of type share", tool: allGroups, args: "--bootstrap-server $B --list --share", only: "console",
			unordered: true})

	add("delete offsets", "--delete-offsets --group console --topic console --topic absent", step{unordered: true})
	add("offsets after their deletion", describe+"--offsets", step{})
	add("delete", "--delete --group console", step{})
	add("delete again", "--delete --group console", step{})
	add("describe a deleted group", describe, step{})
	return steps
}
