package cluster

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla"
	"ottla/controller/recovery"
	"ottla/log/vfs"
	"ottla/protocol/config"
)

func (r *disklessRig) setConfigsVia(n *node, topic string, configs ...string) {
	r.t.Helper()
	var changes []kadm.AlterConfig
	for pair := range slices.Chunk(configs, 2) {
		changes = append(changes, kadm.AlterConfig{Name: pair[0], Value: &pair[1]})
	}
	resp, err := n.admin(r.t).AlterTopicConfigs(r.t.Context(), changes, topic)
	r.check(err)
	r.check(resp[0].Err)
}

// recoverFromFirst recovers the first node, and prepares the second to rejoin.
func (r *disklessRig) recoverFromFirst() (clusterID string) {
	r.t.Helper()
	o := recoveryOn(r.disk)
	o.Dirs = []string{r.nodeConfig(0).Data}
	report, err := recovery.Recover(o)
	r.check(err)
	o.Dirs = []string{r.nodeConfig(1).Data}
	_, err = recovery.Rejoin(o, report.ClusterID, r.address(0))
	r.check(err)
	return report.ClusterID
}

func (r *disklessRig) expectLogStart(topic string, want int64) {
	r.t.Helper()
	starts, err := r.nodes[0].admin(r.t).ListStartOffsets(r.t.Context(), topic)
	if r.check(err); starts[topic][0].Offset != want {
		r.t.Fatalf("%s starts at %+v, want %d", topic, starts[topic][0], want)
	}
}

func TestARecoveryKeepsTheRecordsOfTopicsWhoseTieringTheSurvivorMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tiered = "remote.storage.enable"
		r := newDisklessRig(t, 3, "log.retention.ms", "40000", "log.segment.delete.delay.ms", "0")
		r.createTopic("known", 1, tiered, "true") // the first tiered topic needs all brokers
		r.createTopic("here", 1)
		for _, topic := range []string{"elsewhere", "diskless", "off"} {
			r.placedTopic(topic, int32(r.nodes[1].NodeID()), int32(r.nodes[2].NodeID()))
		}
		r.fill(r.all, "here", 0, 2)
		time.Sleep(time.Second)
		staleDisk := r.disk.CrashClone(nil, 0) // on which the first node is in sync, also for the catalog
		r.setDiskless("diskless", true)
		kept := []string{"elsewhere", "diskless", "here", "known"}
		for _, topic := range append(kept, "off") {
			r.setConfigsVia(r.all, topic, tiered, "true", "retention.ms", "-1", "local.retention.ms", "1000")
			r.fill(r.all, topic, map[string]int{"here": 2}[topic], 4)
		}
		time.Sleep(35 * time.Second)
		r.setConfigsVia(r.all, "off", tiered, "false", "remote.log.delete.on.disable", "true")
		time.Sleep(pastJournalInterval)
		r.expectLogStart("off", 4) // so the others' records have left the disks too

		r.crashAll()
		r.copyTree(staleDisk, r.nodeConfig(0).Data)
		id := r.recoverFromFirst()
		r.start(0, r.nodeConfig(0))
		time.Sleep(21 * time.Minute) // the journal is pruned twice
		r.start(1, r.nodeConfig(1))
		time.Sleep(5 * time.Second)
		for _, topic := range kept {
			r.expectLogStart(topic, 0)
			r.fill(r.nodes[0], topic, 4, 5)
			r.expect(r.nodes[0], topic, 5)
		}
		r.expectLogStart("off", 4)
		_, err := r.disk.Stat(r.nodeConfig(1).Data + "/ottla.recovered." + id)
		r.check(err)

		r.flushStore()
		r.loseDisks(5)
		for _, topic := range kept {
			r.expect(r.nodes[0], topic, 5)
		}
	})
}

// copyTree replaces a directory by that of another disk.
func (r *disklessRig) copyTree(from vfs.FS, dir string) {
	entries, err := from.ReadDir(dir)
	r.check(errors.Join(err, r.disk.RemoveAll(dir), r.disk.MkdirAll(dir)))
	for _, e := range entries {
		name := dir + "/" + e.Name()
		if e.IsDir() {
			r.copyTree(from, name)
			continue
		}
		data, err := vfs.ReadFile(from, name, 1<<30)
		r.check(err)
		f, err := r.disk.Create(name)
		r.check(err)
		_, err = f.WriteAt(data, 0)
		r.check(errors.Join(err, f.Close()))
	}
}

func TestARecoveryFromBeforeTheCatalogKeepsTieredRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3)
		r.placedTopic("t", int32(r.nodes[1].NodeID()), int32(r.nodes[2].NodeID()))
		time.Sleep(time.Second)
		staleDisk := r.disk.CrashClone(nil, 0)
		r.setConfigsVia(r.all, "t", config.DisklessEnable, "true", "local.retention.ms", "1000")
		r.fill(r.all, "t", 0, 2)
		time.Sleep(35 * time.Second)
		r.crashAll()
		r.copyTree(staleDisk, r.nodeConfig(0).Data)
		r.recoverFromFirst()
		r.start(0, r.nodeConfig(0))
		r.start(1, r.nodeConfig(1))
		time.Sleep(5 * time.Second)
		r.expectLogStart("t", 0)
		r.expect(r.nodes[0], "t", 2)
	})
}

func TestARecoveryGoesOnWithoutTheStoreOnlyOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3)
		r.createTopic("t", 1, "remote.storage.enable", "true")
		r.fill(r.all, "t", 0, 2)
		r.crashAll()
		r.recoverFromFirst()
		r.check(r.disk.RemoveAll("/store"))
		for _, try := range [][2]string{{"true", "start once with"}, {"false", "the cluster has tiered topics"}} {
			c := r.nodeConfig(0)
			c.Properties["remote.log.storage.system.enable"] = try[0]
			if _, err := ottla.Start(t.Context(), c); err == nil || !strings.Contains(err.Error(), try[1]) {
				t.Fatalf("the start says %v, want %q", err, try[1])
			}
		}
		r.start(0, r.nodeConfig(0))
		r.expect(r.nodes[0], "t", 2)
	})
}

func TestASecondRecoveryLeavesWhatTheFirstHasGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3)
		topics := []string{"known", "missed"}
		r.createTopic("known", 1, "remote.storage.enable", "true")
		r.createTopic("missed", 1)
		time.Sleep(time.Second)
		staleDisk := r.disk.CrashClone(nil, 0)
		r.setConfigsVia(r.all, "missed", "remote.storage.enable", "true")
		for _, topic := range topics {
			r.fill(r.all, topic, 0, 1)
		}
		r.flushStore()
		r.crashAll()
		withStore := r.disk.CrashClone(nil, 0)
		r.check(r.disk.RemoveAll("/store"))
		r.copyTree(staleDisk, r.nodeConfig(0).Data)
		o := recoveryOn(r.disk)
		o.Dirs = []string{r.nodeConfig(2).Data}
		_, err := recovery.Rejoin(o, r.recoverFromFirst(), r.address(0))
		r.check(err)
		c := r.nodeConfig(0)
		c.Properties["remote.log.storage.system.enable"] = "false"
		if _, err := ottla.Start(t.Context(), c); err == nil {
			t.Fatal("a broker without a store serves tiered topics")
		}
		for i := range r.nodes {
			r.start(i, r.nodeConfig(i))
		}
		time.Sleep(time.Minute) // they become voters
		for _, topic := range topics {
			r.fill(r.nodes[0], topic, 0, 3)
		}

		for _, n := range slices.Backward(r.nodes) {
			closeNode(t, n.Node)
		}
		r.copyTree(withStore, "/store")
		r.recoverFromFirst()
		r.start(0, r.nodeConfig(0))
		time.Sleep(5 * time.Second)
		ends, err := r.nodes[0].admin(t).ListEndOffsets(t.Context(), topics...)
		r.check(err)
		for _, topic := range topics {
			if ends[topic][0].Offset != 3 {
				t.Errorf("%s ends at %+v, want 3", topic, ends[topic][0])
			}
		}
	})
}
