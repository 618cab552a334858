//go:build clients

package clients

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	streamsGroupsTool = "org.apache.kafka.tools.streams.StreamsGroupCommand"
	clientMetricsTool = "org.apache.kafka.tools.ClientMetricsCommand"
)

// Streams groups, group configs and client metrics subscriptions look the same on both, to Kafka's
// tools and to raw requests.
func TestStreamsGroupsAndGroupConfigsSayTheSame(t *testing.T) {
	libs := kafkaLibs(t)
	peer, own := nodes{startKafka(t, libs)}, nodes{startOttla(t, "--set", "group.initial.rebalance.delay.ms=0")}
	t.Run("tools", func(t *testing.T) {
		keepStreamsGroups(t, peer)
		keepStreamsGroups(t, own)
		compareGroupRecords(t, peer[0], own[0], streamsRecordTypes)
		sayTheSame(t, libs, peer, own, slices.Concat(streamsToolSteps(), groupConfigSteps()), nil)
	})
	t.Run("requests", func(t *testing.T) { answerTheSame(t, streamsCases(), peer, own, "raw_streams_differences.txt") })
}

// keepStreamsGroups makes the group "busy", whose member stays until the test ends, and the empty
// group "idle". Both have internal topics and committed offsets.
func keepStreamsGroups(t *testing.T, n nodes) {
	converse := func(talk func(*exchange)) {
		if turns := hold(newRawNames(n...), rawCase{talk: talk}); brokenOff(turns) {
			t.Errorf("on %s: %s", n[0].name, turns[len(turns)-1].answered)
		}
	}
	beat := func(x *exchange, req *streamsRequest) {
		mustCode(req.Group, must[*kmsg.StreamsGroupHeartbeatResponse](x, 1, req).ErrorCode)
	}
	converse(func(x *exchange) {
		for _, g := range []string{"busy", "idle"} {
			id := x.prepareStreams(g)
			committed := must[*kmsg.OffsetCommitResponse](x, 9, commitOf(g, g, id, at{0, 0}, at{1, 0}))
			mustCode("commit", committed.Topics[0].Partitions[0].ErrorCode)
			join := streamsJoin(g, "a", countingTopology(g)...)
			join.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "a.example", Port: 40000}
			join.RackID, join.ClientTags = new("rack"), []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "k", Value: "v"}}
			join.Topology.Subtopologies[0].CopartitionGroups = []copartitioned{{SourceTopics: []int16{0}}}
			beat(x, join)
			x.settled(g+"-r", 4)
			x.settled(g+"-s", 4)
			x.published(g + "-created")
			beat(x, streamsBeat(g, "a", 2))
		}
		beat(x, streamsBeat("idle", "a", -1))
	})
	var beating sync.WaitGroup
	t.Cleanup(beating.Wait)
	beating.Go(func() {
		for tick := time.Tick(5 * time.Second); ; {
			select {
			case <-t.Context().Done():
				return
			case <-tick:
				converse(func(x *exchange) { beat(x, streamsBeat("busy", "a", 3)) })
			}
		}
	})
}

func streamsToolSteps() (steps []step) {
	for _, args := range []string{
		"--list", "--list --state", "--list --state Empty",
		"--describe --group busy", "--describe --group busy --offsets --verbose",
		"--describe --group busy --members", "--describe --group busy --members --verbose",
		"--describe --group busy --state --verbose", "--describe --group idle --state", "--describe --group idle",
		"--describe --group absent",
		"--reset-offsets --group busy --all-input-topics --to-earliest --execute",
		"--reset-offsets --group idle --input-topic idle:0,1 --to-latest --dry-run",
		"--reset-offsets --group idle --input-topic idle:0,1 --to-earliest --execute",
		"--delete-offsets --group busy --input-topic busy", "--delete-offsets --group idle --input-topic idle:0",
		"--delete --group busy", "--delete --group absent", "--delete --group idle --delete-all-internal-topics",
		"--list --state Stable,Empty",
	} {
		steps = append(steps, step{name: "streams groups: " + args, tool: streamsGroupsTool,
			args: "--bootstrap-server $B " + args, unordered: true})
	}
	return steps
}

func groupConfigSteps() []step {
	const (
		group   = "--bootstrap-server $B --entity-type groups "
		named   = group + "--entity-name billing "
		metrics = "--bootstrap-server $B "
	)
	return []step{
		{name: "group configs: defaults", tool: configs, args: named + "--describe --all"},
		{name: "group configs: set", tool: configs,
			args: named + "--alter --add-config consumer.session.timeout.ms=60000,streams.num.standby.replicas=1"},
		{name: "group configs: describe", tool: configs, args: named + "--describe", settles: "standby"},
		{name: "group configs: of all groups", tool: configs, args: group + "--describe", unordered: true},
		{name: "group configs: out of bounds", tool: configs, args: named + "--alter --add-config consumer.session.timeout.ms=1"},
		{name: "group configs: unknown", tool: configs, args: named + "--alter --add-config no.such=1"},
		{name: "group configs: unset", tool: configs, args: named + "--alter --delete-config streams.num.standby.replicas"},
		{name: "group configs: after unsetting", tool: configs, args: named + "--describe --all", settles: "standby.replicas=0 sens"},
		{name: "client metrics: none", tool: clientMetricsTool, args: metrics + "--list"},
		{name: "client metrics: create", tool: clientMetricsTool,
			args: metrics + "--alter --name apps --metrics org.apache.kafka.producer. --interval 60000 --match client_id=app-.*"},
		{name: "client metrics: list", tool: clientMetricsTool, args: metrics + "--list", settles: "apps"},
		{name: "client metrics: describe", tool: clientMetricsTool, args: metrics + "--describe --name apps", unordered: true},
		{name: "client metrics: with kafka-configs", tool: configs, args: metrics + "--entity-type client-metrics --describe"},
		{name: "client metrics: describe another", tool: clientMetricsTool, args: metrics + "--describe --name absent"},
		{name: "client metrics: bad interval", tool: clientMetricsTool, args: metrics + "--alter --name apps --interval 1"},
		{name: "client metrics: bad match", tool: clientMetricsTool, args: metrics + "--alter --name apps --match host=a"},
		{name: "client metrics: delete", tool: clientMetricsTool, args: metrics + "--delete --name apps"},
	}
}
