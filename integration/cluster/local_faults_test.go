package cluster

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/log/vfs"
)

var storeDenied = vfs.Rule{Ops: ^vfs.OpClose, Path: "/store", Err: syscall.EACCES}

func TestABrokerWithoutTheStoreHandsOverItsWorkUntilItRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &zoneRig{disklessRig: prepareDisklessRig(t, 3, "ottla.diskless.sweep.interval.ms", "2000",
			"ottla.storage.delete.delay.ms", "0", "ottla.storage.upload.interval.ms", "1000")}
		first, configure := vfs.NewFaulty(r.faults), r.configure
		r.configure = func(c *ottla.Config) {
			if configure(c); c.Listen == r.address(0) {
				c.FS = first
			}
		}
		r.startVoters()
		r.createDiskless("t", 3)
		r.createTopic("tiered", 3, "remote.storage.enable", "true")
		r.createTopic("plain", 3)
		leaders := func(topic string) (ids []int32) {
			t.Helper()
			topics, err := r.nodes[1].admin(t).ListTopics(t.Context(), topic)
			r.check(err)
			for _, p := range topics[topic].Partitions.Sorted() {
				ids = append(ids, p.Leader)
			}
			return ids
		}
		time.Sleep(10 * time.Second)
		before, zoned := leaders("t"), r.partition(inZone(0))

		r.faults.Set(storeDenied)
		time.Sleep(time.Minute)
		r.faults.Set()
		time.Sleep(15 * time.Second)
		if p := r.partition(inZone(0)); !slices.Equal(leaders("t"), before) || p.LeaderEpoch != zoned.LeaderEpoch {
			t.Fatalf("an outage of the whole store has moved the leaders from %v to %v", before, leaders("t"))
		}

		first.Set(storeDenied)
		for partition := range int32(3) {
			r.check(r.clientIn(0).ProduceSync(t.Context(), &kgo.Record{Partition: partition}).FirstErr())
		}
		if slices.Contains(leaders("t"), 1) || slices.Contains(leaders("tiered"), 1) ||
			!slices.Contains(leaders("plain"), 1) {
			t.Errorf("the leaders are %v, %v and %v", leaders("t"), leaders("tiered"), leaders("plain"))
		}
		if p := r.partition(inZone(0)); p.Leader == 1 || p.LeaderEpoch == zoned.LeaderEpoch || len(p.ISR) != 3 {
			t.Errorf("the clients in its zone get %+v", p)
		}
		r.awaitHealth(1, "node 1 cannot use the object store, or has only just recovered")
		time.Sleep(80 * time.Second)
		if notes, err := r.disk.ReadDir("/store/sweep"); err != nil || len(notes) == 0 {
			t.Errorf("no other broker has begun to sweep (%v): %s", err, r.health(1))
		}

		first.Set()
		time.Sleep(40 * time.Second)
		if p := r.partition(inZone(0)); !slices.Equal(leaders("t"), before) || p.Leader != 1 {
			t.Errorf("the leaders are %v, and were %v; the clients in its zone get %+v", leaders("t"), before, p)
		}
		if time.Sleep(time.Minute); len(r.sharedObjects()) > 0 {
			t.Errorf("the store still has %v: %s", r.sharedObjects(), r.health(1))
		}
	})
}

func TestHealthNamesPausedWorkAndItsRemedyEndsThat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3, "log.cleaner.threads", "0")
		set := func(topic, name, value string) {
			t.Helper()
			change := []kadm.AlterConfig{{Name: name, Value: &value}}
			resp, err := r.all.admin(t).AlterTopicConfigs(t.Context(), change, topic)
			r.check(err)
			r.check(resp[0].Err)
		}
		remedy := func(command string, apply func()) {
			t.Helper()
			r.awaitHealth(0, "`ottla config set "+command+"`")
			apply()
			time.Sleep(3 * time.Second)
			if said := r.health(0); strings.Contains(said, command) {
				t.Fatalf("after the remedy health says: %s", said)
			}
		}
		r.createTopic("keys", 1, "cleanup.policy", "compact", "remote.storage.enable", "true",
			"remote.log.copy.disable", "true")
		r.write(&kgo.Record{Topic: "keys", Key: []byte("k")})
		remedy("cluster log.cleaner.threads=1", func() {
			r.nodes[0].setResourceConfigs(t, kmsg.ConfigResourceTypeBroker, "", "log.cleaner.threads", "1")
		})
		remedy("topic/keys remote.log.copy.disable=false", func() { set("keys", "remote.log.copy.disable", "false") })

		r.createTopic("strict", 1, "min.insync.replicas", "3")
		closeNode(t, r.nodes[2].Node)
		cl := r.nodes[0].client(t, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		r.check(cl.ProduceSync(t.Context(), &kgo.Record{Topic: "strict"}).FirstErr())
		remedy("topic/strict min.insync.replicas=2", func() { set("strict", "min.insync.replicas", "2") })
	})
}
