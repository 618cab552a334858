package node

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller"
	"ottla/controller/image"
	"ottla/controller/quorum"
	"ottla/controller/raftlog"
	"ottla/controller/record"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
)

// formatAtLevelOfLeases gives the first node a cluster that older brokers may still join.
func formatAtLevelOfLeases(c storageTestCluster) {
	id, quiet := protocol.NewID().String(), slog.New(slog.DiscardHandler)
	store, err := log.OpenStore(log.StoreOptions{FS: c.fs, Dirs: []string{"/data0"}, Logger: quiet})
	c.check(err)
	c.check(store.Format(id, 1, protocol.NewID()))
	l, err := store.Open(protocol.TopicPartition{Topic: protocol.MetadataTopic}, protocol.MetadataTopicID,
		controller.LogConfig(), log.NopObserver{})
	c.check(err)
	storage, err := raftlog.Open(raftlog.Options{Log: l, FS: c.fs, Dir: "/data0/quorum", Logger: quiet})
	c.check(err)
	machine, err := quorum.Open(quorum.Options{
		Storage: storage, NodeID: 1, ClusterID: id, Publish: func(*image.Image, *image.Delta) {},
		Features: map[string]int16{
			record.Feature: record.LevelOfLeases, record.Transactions: record.MaxTransactions,
			protocol.ShareFeature: protocol.DeadLettersLevel,
		},
		NewTopicID: protocol.NewID, Rand: rand.New(rand.NewPCG(1, 1)), Logger: quiet, Metrics: quorum.NewMetrics(nil),
		SnapshotEntries: 1000, SnapshotBytes: 1 << 20,
	})
	c.check(err)
	_, err = machine.Ready(time.Now())
	c.check(errors.Join(err, storage.Close(), store.Close()))
}

func TestSQSStoresNoEarlierDelayAndNoOrderBelowTheirLevel(t *testing.T) {
	withPreparedDirectory(t, 1, formatAtLevelOfLeases, func(d directoryTest) {
		d.create("dead", `"DelaySeconds":"600"`, "ok ")
		d.create("q", redriveTo("dead"), "ok ")
		d.send("dead", "a b c")
		d.set("dead", `"DelaySeconds":"0"`, "ok ")
		d.startMove(slowMove)
		for _, name := range []string{config.SQSEarlierDelays, config.SQSMoveOrder} {
			if value, stored := d.node.metadata.Image().Config(config.Group, "dead")[name]; stored {
				d.Errorf("%s is stored as %q", name, value)
			}
		}
		err := groupadmin.SetGroupConfigs(d.deadline(), d.kafka, "q", map[string]*string{config.SQSEarlierDelays: new("1:1")})
		if !errors.Is(err, kerr.UnsupportedVersion) {
			d.Errorf("a client sets earlier delays: %v", err)
		}
		d.stop(d.node)
		d.node = d.start(0, "")
		d.wantTask(0, "dead", "FAILED", "has stopped")
	})
}

func TestSQSMessagesDoNotRestBelowTheirLevel(t *testing.T) {
	withPreparedDirectory(t, 1, formatAtLevelOfLeases, func(d directoryTest) {
		const thousands = 26
		d.create("q", "", "ok ")
		q, message := d.queue("q"), api.Outgoing{Key: []byte("one partition"), Value: []byte("bad")}
		for range thousands {
			d.check(d.node.queues.Sender.Send(d.deadline(), q, slices.Repeat([]api.Outgoing{message}, 1000))[0].Err)
		}
		for left := 3 * thousands * 1000; left > 0; {
			demand := lease.Demand{MaxRecords: 1000, MaxBytes: 1 << 20}
			got, err := d.node.queues.Receiver.Receive(d.deadline(), q, demand, 15*time.Second)
			d.check(err)
			left -= max(len(got), 100)
		}
		if finding.Problems(d.findings(finding.QueueHeld)) == 0 {
			d.Error("the failing messages have made room, or health does not report them")
		}
	})
}
