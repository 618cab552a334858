package cluster

import (
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/config"
)

// sampleValues are two values for the configs whose values cannot be made up from the default.
var sampleValues = map[string][2]string{
	"cleanup.policy": {"compact,delete", "delete"}, "log.cleanup.policy": {"compact,delete", "delete"},
	"compression.type": {"gzip", "lz4"}, "compression.gzip.level": {"2", "3"},
	"message.timestamp.type":                  {"LogAppendTime", "CreateTime"},
	"log.message.timestamp.type":              {"LogAppendTime", "CreateTime"},
	"leader.replication.throttled.replicas":   {"7:1", "8:1"},
	"follower.replication.throttled.replicas": {"7:1", "8:1"},
	"ottla.durability":                        {"memory", "durable"},
	"ottla.retention":                         {"until-finished", "limits"},
	"ottla.validation":                        {"header", "records"},
	"ottla.drained":                           {"77", "78"}, "ottla.decommissioned": {"77", "78"},
	"ottla.quorum.voters":              {"5", "3"},
	"cordoned.log.dirs":                {"/none", "/neither"},
	"max.connections.per.ip.overrides": {"10.9.9.9:1", "10.9.9.9:2"},
}

// samplesOf is two different valid values of a config.
func samplesOf(t *testing.T, d *config.Definition) [2]string {
	if values, ok := sampleValues[d.Name]; ok {
		return values
	}
	switch d.Type {
	case config.Boolean:
		return [2]string{"false", "true"}
	case config.Double:
		return [2]string{"0.25", "0.75"}
	case config.Short, config.Int, config.Long:
		n, err := strconv.ParseInt(d.Default, 10, 64)
		if err != nil || n < 0 {
			n = 100_000_000
		}
		if n > 1<<30 {
			n -= 3
		}
		return [2]string{strconv.FormatInt(n+1, 10), strconv.FormatInt(n+2, 10)}
	}
	t.Fatalf("add two values of %s to sampleValues", d.Name)
	return [2]string{}
}

// TestEveryDynamicSettingIsReadAfterAChange sets each applied dynamic config twice, in each layer that
// accepts it, and waits until a running node has read the new value from that layer. A config that
// is read once, or from only some of the layers, fails.
func TestEveryDynamicSettingIsReadAfterAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.start(0, c.jbod(0))
		c.start(1, c.jbod(1, c.address(0)))
		admin := c.nodes[0].admin(t)
		if _, err := admin.CreateTopic(t.Context(), 1, 2, nil, "t"); err != nil {
			t.Fatal(err)
		}
		c.fill(c.nodes[0], "t", 0, 10)
		for _, d := range slices.Concat(config.All(config.Topic), config.All(config.Broker)) {
			for _, layer := range dynamicLayers(d) {
				switch {
				case d.Mode == config.ReadOnly, config.NoEffect(layer, d.Name) != "":
				case d.Mode == config.PerBroker && layer == config.DynamicDefault: // refused
				case d.Name == "min.insync.replicas" && layer == config.DynamicBroker: // refused
				case d.Name == "ottla.metrics.lag.max.series":
					// Read only by a scrape: see TestTheLagSeriesLimitAppliesWithoutARestart.
				case d.Name == "ottla.metrics.topic.max.series":
					// Read only by a scrape: see TestTopicMetricsCountClientsAndFollowTheLimit.
				case d.Name == "ottla.finalize.after.ms", strings.HasPrefix(d.Name, "ottla.recovery."):
					// Read only during an upgrade or after a recovery: see finalize_test.go and recover_live_test.go.
				case strings.HasPrefix(d.Name, "errors.deadletterqueue."):
					// Read only when a dead letter is written: see TestDeadLettersWaitUntilTheirTopicAcceptsThem.
				case d.Scope == config.Topic && strings.HasPrefix(d.Name, config.SQSPrefix):
					// Read only for a dead letter or a DeleteQueue: see internal/node/sqs_queues_test.go.
				case config.IsSchemaConfig(d.Name):
					// Read only when records are produced: see TestSchemaChecksFollowTheTopicsConfigs.
				case d.Name == "ottla.applied.files":
					// Read only by serve --apply: see TestServeOnANewDiskBringsNoDeletedUserBack in cmd/ottla.
				case d.Name == "ottla.health.dismissed":
					// Read only by health and a scrape: see TestWhatBackupVerifyFindsIsReportedAtOnceAndRepaired.
				case d.Name == "ottla.trash.ms":
					// Read only for a deleted topic: see TestTrashPausesRetentionAndExpires.
				case d.Name == "ottla.push.allow":
					// Read only for a push queue: see TestQueuePush in cmd/ottla.
				case d.Name == config.CompactedGrowth:
					// Read only by CreatePartitions: see TestACompactedTopicGrowsOnlyIfEmptyOrAllowed.
				case d.Name == config.TopicRules:
					// Read only when a topic changes: see TestRulesBindEveryChangeOfATopic in integration/access.
				case d.Name == "ottla.partitions.max":
					// Read only when partitions are created: see controller/decide/testdata/partition_limit.txt.
				case d.Name == config.SplitNodes, d.Name == config.SplitClaimedBy:
					// Set by the cluster, and they can stop its writes: see second_cluster_test.go.
				case d.Name == config.MaxACLs:
					// Read only by CreateACLs with an authorizer: see TestTheACLLimitAppliesWithoutARestart.
				case ofDiskless(d): // see TestDisklessSettingsAreReadAfterAChange
				case ofTables(d): // see TestTableSettingsAreReadAfterAChange
				case ofTieredTopics(d): // see TestTieringSettingsAreReadAfterAChange
				case d.Name == "unclean.leader.election.enable":
					// Read only while a partition is offline: see TestUncleanElectionHoweverItIsEnabled.
				default:
					c.expectChangesRead(admin, d, layer)
				}
			}
		}
	})
}

func dynamicLayers(d *config.Definition) []config.Source {
	if d.Scope == config.Broker {
		return []config.Source{config.DynamicBroker, config.DynamicDefault}
	}
	return []config.Source{config.TopicOverride}
}

func ofTieredTopics(d *config.Definition) bool {
	name := strings.TrimPrefix(d.Name, "log.")
	return strings.HasPrefix(name, "remote.") || strings.HasPrefix(name, "local.retention.") ||
		strings.HasPrefix(name, "ottla.storage.") || strings.HasPrefix(name, "ottla.backup.")
}

// These configs are read only while a topic is tiered.
func TestTieringSettingsAreReadAfterAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.start(0, c.jbod(0))
		admin := c.nodes[0].admin(t)
		c.nodes[0].topic(t, "t", 1, "remote.storage.enable", "true")
		c.fill(c.nodes[0], "t", 0, 10)
		for _, d := range slices.Concat(config.All(config.Topic), config.All(config.Broker)) {
			for _, layer := range dynamicLayers(d) {
				switch {
				case !ofTieredTopics(d), d.Mode == config.ReadOnly, config.NoEffect(layer, d.Name) != "":
				case d.Name == "remote.storage.enable", d.Name == "remote.log.delete.on.disable",
					d.Name == "ottla.storage.id":
					// They switch tiering on and off: see controller/decide/testdata/tiering.txt.
				case d.Name == "ottla.backup.exclude":
					// Read only while the backup is on: see TestAPurgeErasesEachLifetimeOfANameAndNothingElse.
				case d.Name == "ottla.storage.delete.delay.ms":
					// Read only while objects wait for deletion: see internal/node/storage_deletion_test.go.
				default:
					c.expectChangesRead(admin, d, layer)
				}
			}
		}
	})
}

func ofDiskless(d *config.Definition) bool { return strings.Contains(d.Name, "diskless.") }

// These configs are read only while a topic is diskless. The two switches have tests of their own.
func TestDisklessSettingsAreReadAfterAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 1)
		r.createDiskless("t", 1)
		admin := r.all.admin(t)
		for _, d := range config.All(config.Broker) {
			if ofDiskless(d) && d.Name != config.NewTopicsDiskless {
				for _, layer := range dynamicLayers(d) {
					r.expectChangesRead(admin, d, layer)
				}
			}
		}
	})
}

func ofTables(d *config.Definition) bool { return strings.HasPrefix(d.Name, "ottla.iceberg.") }

// These configs are read only while a topic has a table. TestATableFollowsItsTopicUnasked changes the mode.
func TestTableSettingsAreReadAfterAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTableRig(t, 1, commitInterval, "500")
		r.createTopic("t", 1, config.IcebergMode, config.TableKeyValue)
		admin := r.all.admin(t)
		for _, d := range config.All(config.Broker) {
			if ofTables(d) && d.Mode != config.ReadOnly {
				for _, layer := range dynamicLayers(d) {
					r.expectChangesRead(admin, d, layer)
				}
			}
		}
	})
}

func (c *cluster) expectChangesRead(admin *kadm.Client, d *config.Definition, layer config.Source) {
	t := c.t
	if codec, ok := strings.CutSuffix(strings.TrimPrefix(d.Name, "compression."), ".level"); ok {
		mustAlter(t, admin, layer, 1, "compression.type", &codec)
		defer mustAlter(t, admin, layer, 1, "compression.type", nil)
	}
	for _, value := range samplesOf(t, d) {
		var seen atomic.Bool
		stop := config.ObserveReads(func(r config.Read) {
			named := r.Definition.Name == d.Name ||
				slices.ContainsFunc(r.Definition.Synonyms, func(s config.Synonym) bool { return s.Name == d.Name })
			if named && r.Value == value && r.Source == layer && !readByValidation() {
				seen.Store(true)
			}
		})
		mustAlter(t, admin, layer, 1, d.Name, &value)
		for try := 0; try < 100 && !seen.Load(); try++ {
			c.exercise(admin, d)
			time.Sleep(100 * time.Millisecond)
		}
		if stop(); !seen.Load() {
			t.Errorf("%s=%s was set in layer %d, and no node has read it", d.Name, value, layer)
		}
	}
	mustAlter(t, admin, layer, 1, d.Name, nil)
}

// exercise makes the requests that have a node read the configs that it reads at use.
func (c *cluster) exercise(admin *kadm.Client, d *config.Definition) {
	if d.Name == "ottla.registry.max.bytes" {
		c.nodes[0].expectRegistry(c.t, "GET /subjects", "200")
	}
	if ofDiskless(d) {
		c.fill(c.nodes[0], "t", 0, 1)
	}
	c.lying(0, "/data", "t")
	c.nodes[0].ask(c.t, kmsg.NewPtrDescribeTopicPartitionsRequest(), 0)
	if strings.HasPrefix(d.Name, "group.streams.") {
		for _, group := range []string{"s0", "s1", "s2"} { // so that each broker coordinates one
			c.streamsHeartbeat(streamsJoin(group, "m", "t"))
		}
	}
	if strings.Contains(d.Name, ".consumer.") {
		for _, group := range []string{"c0", "c1", "c2"} {
			c.toCoordinator(&kmsg.FindCoordinatorRequest{CoordinatorKey: group, CoordinatorKeys: []string{group}})
			for _, n := range c.nodes { // one of them is the coordinator
				n.ask(c.t, &kmsg.ConsumerGroupHeartbeatRequest{
					Group: group, MemberID: "m", RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{"t"},
					Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
				}, 1)
			}
		}
	}
	if strings.HasPrefix(d.Name, "group.share.") {
		for _, group := range []string{"q0", "q1", "q2"} {
			c.toCoordinator(&kmsg.FindCoordinatorRequest{CoordinatorKey: group, CoordinatorKeys: []string{group}})
			for _, n := range c.nodes {
				n.ask(c.t, &kmsg.ShareGroupHeartbeatRequest{
					GroupID: group, MemberID: "m", SubscribedTopicNames: []string{"t"},
				}, 1)
			}
		}
	}
	if strings.HasPrefix(d.Name, "ottla.") && strings.HasSuffix(d.Name, "s.max.bytes") {
		c.growCoordinators("id-" + strconv.FormatInt(time.Now().UnixNano(), 10))
	}
	if d.Name != "replica.alter.log.dirs.io.max.bytes.per.second" {
		return
	}
	move := kadm.AlterReplicaLogDirsReq{}
	to := "/data"
	if len(c.lying(0, to, "t")) > 0 {
		to = "/more"
	}
	move.Add(to, kadm.TopicsSet{"t": {0: {}}})
	if _, err := admin.AlterBrokerReplicaLogDirs(c.t.Context(), 1, move); err != nil {
		c.t.Fatal(err)
	}
}

// growCoordinators creates a consumer group, a share group and a transactional id, which makes their
// coordinators read their memory limits.
func (c *cluster) growCoordinators(id string) {
	for _, n := range c.nodes { // one of them is the coordinator
		for coordinatorType := range int8(2) {
			n.ask(c.t, &kmsg.FindCoordinatorRequest{CoordinatorKey: id, CoordinatorType: coordinatorType}, 1)
		}
		n.ask(c.t, &kmsg.ConsumerGroupHeartbeatRequest{
			Group: id, MemberID: "m", RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{"t"},
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}, 1)
		n.ask(c.t, &kmsg.ShareGroupHeartbeatRequest{
			GroupID: "share-" + id, MemberID: "m", SubscribedTopicNames: []string{"t"},
		}, 1)
		n.ask(c.t, &kmsg.InitProducerIDRequest{
			TransactionalID: &id, TransactionTimeoutMillis: 1000, ProducerID: -1, ProducerEpoch: -1,
		}, 4)
	}
}

// readByValidation tells whether the read that is being observed was made by package config itself.
func readByValidation() bool {
	callers := make([]uintptr, 16)
	frames := runtime.CallersFrames(callers[:runtime.Callers(3, callers)])
	for {
		if f, _ := frames.Next(); !strings.HasPrefix(f.Function, "ottla/protocol/config.Values.") {
			return strings.HasPrefix(f.Function, "ottla/protocol/config.")
		}
	}
}

// alterOne sets a config of topic "t", of a broker or of the cluster; a nil value deletes it.
func alterOne(t *testing.T, admin *kadm.Client, layer config.Source, broker int32, name string, value *string) error {
	t.Helper()
	change := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: name, Value: value}}
	if value == nil {
		change[0].Op = kadm.DeleteConfig
	}
	var responses kadm.AlterConfigsResponses
	var err error
	switch layer {
	case config.TopicOverride:
		responses, err = admin.AlterTopicConfigs(t.Context(), change, "t")
	case config.DynamicBroker:
		responses, err = admin.AlterBrokerConfigs(t.Context(), change, broker)
	default:
		responses, err = admin.AlterBrokerConfigs(t.Context(), change)
	}
	if err != nil {
		t.Fatal(err)
	}
	return responses[0].Err
}

func mustAlter(t *testing.T, admin *kadm.Client, layer config.Source, broker int32, name string, value *string) {
	t.Helper()
	if err := alterOne(t, admin, layer, broker, name, value); err != nil {
		t.Fatalf("%s in layer %d: %v", name, layer, err)
	}
}
