package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/base/tagged"
	"ottla/internal/feature"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/trash"
	"ottla/protocol/config"
)

type trashRig struct{ *disklessRig }

func withTrash(t *testing.T, nodes int, test func(trashRig), properties ...string) {
	synctest.Test(t, func(t *testing.T) { test(trashRig{newDisklessRig(t, nodes, properties...)}) })
}

func (r trashRig) request(request trash.Request) (trash.Answer, error) {
	return r.requestAt(0, request)
}

func (r trashRig) requestAt(node int, request trash.Request) (answer trash.Answer, err error) {
	body, err := json.Marshal(request)
	r.check(err)
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(trash.Tag, body)
	resp := r.nodes[node].ask(r.t, req, 1).(*kmsg.DescribeClusterResponse)
	if resp.ErrorCode == 0 {
		r.check(json.Unmarshal(tagged.Value(&resp.UnknownTags, trash.Tag), &answer))
	}
	return answer, feature.ResponseError(resp.ErrorCode, resp.ErrorMessage)
}

func (r trashRig) entries() []trash.Entry {
	answer, err := r.request(trash.Request{Action: trash.List})
	r.check(err)
	return answer.Topics
}

func (r trashRig) expectTrash(want ...string) {
	r.t.Helper()
	if got := r.entries(); !slices.EqualFunc(got, want, func(e trash.Entry, name string) bool { return e.Name == name }) {
		r.t.Fatalf("the trash has %+v, want %v", got, want)
	}
}

func (r trashRig) remove(topics ...string) {
	r.t.Helper()
	for _, topic := range topics {
		_, err := r.nodes[0].admin(r.t).DeleteTopic(r.t.Context(), topic)
		r.check(err)
		time.Sleep(100 * time.Millisecond)
	}
}

func (r trashRig) restoreOldest(as string) (warnings string) {
	r.t.Helper()
	answer, err := r.request(trash.Request{Action: trash.Restore, ID: r.entries()[0].ID, As: as})
	r.check(err)
	time.Sleep(100 * time.Millisecond)
	return strings.Join(answer.Warnings, " ")
}

func (r trashRig) put(topic, value string) {
	r.t.Helper()
	r.write(&kgo.Record{Topic: topic, Key: []byte(value), Value: []byte(value)})
}

func (r trashRig) expectRecords(topic string, want ...string) {
	r.t.Helper()
	for n, got := range r.all.consumeAll(r.t, topic, len(want)) {
		if got.Offset != int64(n) || string(got.Value) != want[n] {
			r.t.Fatalf("%s has %s at offset %d, want %v", topic, got.Value, got.Offset, want)
		}
	}
}

func (r trashRig) expectNoHiddenDirectory() {
	r.t.Helper()
	for node := range r.nodes {
		entries, err := r.disk.ReadDir(fmt.Sprint("/data", node))
		r.check(err)
		for _, e := range entries {
			if strings.Contains(e.Name(), "trash") {
				r.t.Errorf("node %d keeps %s", node, e.Name())
			}
		}
	}
}

func TestTrashKeepsEveryKindOfTopicAcrossRestartsAndReusedNames(t *testing.T) {
	withTrash(t, 3, func(r trashRig) {
		r.createTopic("plain", 2)
		r.createTopic("compacted", 1, "cleanup.policy", "compact")
		r.createTopic("tiered", 1, "remote.storage.enable", "true", "local.retention.ms", "1", "segment.ms", "1000")
		r.createDiskless("diskless", 1)
		topics := []string{"plain", "compacted", "tiered", "diskless"}
		for _, topic := range topics {
			r.put(topic, "a")
		}
		r.flushStore()
		time.Sleep(5 * time.Second)
		for _, topic := range topics {
			r.put(topic, "b")
			r.remove(topic)
			r.createTopic(topic, 1)
			r.put(topic, "new")
		}
		r.restart(0, 1, 2)
		r.awaitHealthy(0)
		r.expectTrash(topics...)
		_, err := r.request(trash.Request{Action: trash.Restore, ID: r.entries()[0].ID})
		same(r.t, "the name is taken", errors.Is(err, kerr.TopicAlreadyExists), true)
		for _, topic := range topics {
			r.restoreOldest(topic + "2")
			r.put(topic+"2", "c")
			r.expectRecords(topic+"2", "a", "b", "c")
			r.expectRecords(topic, "new")
		}
		r.awaitHealthy(0)
		r.expectNoHiddenDirectory()
	})
}

func TestTrashSwapsNamesWhileTheOnlyReplicaIsDown(t *testing.T) {
	withTrash(t, 3, func(r trashRig) {
		topics := []string{"a", "b", "c", "purged"}
		for _, topic := range topics {
			r.placedTopic(topic, 3)
			r.put(topic, topic)
		}
		closeNode(r.t, r.nodes[2].Node)
		time.Sleep(5 * time.Second)
		r.remove(topics...)
		warnings := r.restoreOldest("b")
		same(r.t, "warns", strings.Contains(warnings, "offline") && strings.Contains(warnings, "Another topic"), true)
		r.restoreOldest("a")
		r.restoreOldest("purged")
		_, err := r.request(trash.Request{Action: trash.Purge, ID: r.entries()[0].ID})
		r.check(err)
		r.restart(2)
		r.expectRecords("a", "b")
		r.expectRecords("b", "a")
		r.expectRecords("purged", "c")
		r.expectNoHiddenDirectory()
	})
}

func TestTrashLetsRunningClientsGoOn(t *testing.T) {
	withTrash(t, 3, func(r trashRig) {
		r.createTopic("t", 2)
		stop := r.keepWriting(2)
		r.remove("t")
		r.restoreOldest("")
		restored := time.Now()
		time.Sleep(6 * time.Second)
		acknowledged := stop()
		ends, err := r.all.admin(r.t).ListEndOffsets(r.t.Context(), "t")
		r.check(err)
		count, resumed := map[string]int{}, false
		for _, record := range r.all.consumeAll(r.t, "t", int(ends["t"][0].Offset+ends["t"][1].Offset)) {
			count[string(record.Value)]++
			resumed = resumed || record.Timestamp.After(restored)
		}
		for _, value := range acknowledged {
			same(r.t, "copies of "+value, count[value], 1)
		}
		same(r.t, "the producers go on", resumed, true)
	})
}

func TestTrashPausesRetentionAndExpires(t *testing.T) {
	withTrash(t, 1, func(r trashRig) {
		r.createTopic("t", 1, "retention.ms", "10000")
		r.put("t", "a")
		r.remove("t")
		time.Sleep(50 * time.Second)
		restore := trash.Request{Action: trash.Restore, ID: r.entries()[0].ID}
		_, err := r.request(restore)
		same(r.t, "refused", errors.Is(err, kerr.PolicyViolation), true)
		restore.RetentionMs = new(int64(-1))
		_, err = r.request(restore)
		r.check(err)
		time.Sleep(20 * time.Second)
		r.expectRecords("t", "a")
		r.remove("t")
		r.restart(0)
		r.expectTrash("t")
		time.Sleep(65 * time.Second)
		r.expectTrash()
		r.expectNoHiddenDirectory()
	}, "ottla.trash.ms", "60000")
}

func TestTrashGivesWayToNewPartitionsAndRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := trashRig{prepareDisklessRig(t, 1, "ottla.partitions.max", "3")}
		r.disk.SetCapacity(128 << 20)
		r.startVoters()
		expectNotice := func(text string) {
			same(r.t, "notice about "+text, slices.ContainsFunc(r.awaitHealthy(0), func(f finding.Finding) bool {
				return f.Kind == finding.TrashPurged && strings.Contains(f.Message, text)
			}), true)
		}
		for _, topic := range []string{"first", "big", "small"} {
			r.createTopic(topic, 1)
			r.put(topic, "a")
		}
		r.check(r.produceBlocks("big", 280))
		r.remove("first", "big", "small")
		r.createTopic("t", 1)
		r.expectTrash("big", "small")
		expectNotice("ottla.partitions.max")
		for range 20 {
			r.check(r.produceBlocks("t", 12))
			time.Sleep(time.Second)
		}
		r.expectTrash("small")
		expectNotice("running out of space")
	})
}

func TestTrashContinuesATableOnlyUnderItsName(t *testing.T) {
	withTrash(t, 1, func(r trashRig) {
		r.createTopic("t", 1, config.IcebergMode, "key_value")
		r.writeValues("t", 0, "a")
		r.remove("t")
		r.expectValues("t", "a")
		r.restoreOldest("")
		r.writeValues("t", 0, "b")
		r.flush("t")
		r.expectValues("t", "a", "b")
		r.remove("t")
		same(r.t, "warns", strings.Contains(r.restoreOldest("other"), config.IcebergMode), true)
		r.expectRecords("other", "a", "b")
	})
}

func TestTrashLeavesADecommissionedNodeAndDoesNotHoldItUp(t *testing.T) {
	withTrash(t, 4, func(r trashRig) {
		r.placedTopic("single", 4)
		r.placedTopic("everywhere", 1, 2, 3, 4)
		r.put("single", "a")
		r.remove("single", "everywhere")
		r.check(clusteradmin.Decommission(r.t.Context(), r.nodes[0].client(r.t), 4,
			func(p clusteradmin.DecommissionProgress) {
				if p.Step == clusteradmin.AwaitingShutdown {
					closeNode(r.t, r.nodes[3].Node)
				}
			}))
		r.awaitHealthy(0)
		r.restoreOldest("")
		r.expectRecords("single", "a")
	})
}

func TestTrashIsRebuiltAtOnceWhenItsBrokerIsRemoved(t *testing.T) {
	withTrash(t, 4, func(r trashRig) {
		r.placedTopic("t", 1, 4)
		r.put("t", "a")
		r.remove("t")
		r.stopAll(3)
		r.check(clusteradmin.Decommission(r.t.Context(), r.nodes[0].client(r.t), 4,
			func(clusteradmin.DecommissionProgress) {}))
		r.restoreOldest("")
		time.Sleep(time.Minute)
		topics, err := r.nodes[0].admin(r.t).ListTopics(r.t.Context(), "t")
		r.check(err)
		same(r.t, "replicas in sync", len(topics["t"].Partitions[0].ISR), 2)
	})
}

func TestTrashAfterARestoreFromTheJournalHasOnlyTopicsWithRecords(t *testing.T) {
	withTrash(t, 1, func(r trashRig) {
		r.createDiskless("live", 1)
		r.createDiskless("diskless", 1)
		r.createTopic("plain", 1)
		for _, topic := range []string{"live", "diskless", "plain"} {
			r.put(topic, "a")
		}
		r.remove("plain", "diskless")
		r.flushStore()
		r.loseDisks(1)
		r.expectTrash("diskless")
		r.restoreOldest("")
		r.expectRecords("diskless", "a")
		r.expectNoHiddenDirectory()
	})
}

func TestTrashSurvivesARecovery(t *testing.T) {
	withTrash(t, 3, func(r trashRig) {
		r.createDiskless("t", 1)
		r.put("t", "a")
		r.remove("t")
		r.flushStore()
		r.crashAll()
		r.recoverFromFirst()
		r.start(0, r.nodeConfig(0))
		r.start(1, r.nodeConfig(1))
		r.awaitHealth(0, "may have missed restores from the trash")
		expectClusterChange(r.t, r.nodes[0], "ottla.trash.ms", "1", "")
		time.Sleep(10 * time.Second)
		r.expectTrash("t")
		r.restoreOldest("")
		r.expectRecords("t", "a")
	})
}

func TestTrashKeepsSmallTopicsOnANearlyFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := trashRig{prepareDisklessRig(t, 1)}
		r.disk.SetCapacity(128 << 20)
		r.startVoters()
		for _, topic := range []string{"small", "big", "live"} {
			r.createTopic(topic, 1)
			r.put(topic, "a")
		}
		r.check(r.produceBlocks("big", 6))
		space, err := r.disk.Space("/data0")
		r.check(err)
		r.check(r.produceBlocks("live", int((space.Free-13<<20)>>18)))
		r.remove("small", "big")
		time.Sleep(20 * time.Second)
		r.expectTrash("small")
		same(t, "the disk fills", r.produceBlocks("live", 100) != nil, true)
		time.Sleep(5 * time.Second)
		r.expectTrash()
	})
}

func TestEveryBrokerListsADeletionAtOnce(t *testing.T) {
	withTrash(t, 3, func(r trashRig) {
		r.createTopic("t", 1)
		r.isolate(2)
		r.remove("t")
		r.heal()
		answer, err := r.requestAt(2, trash.Request{Action: trash.List})
		r.check(err)
		same(r.t, "topics in the trash", len(answer.Topics), 1)
	})
}

func TestAnOutdatedListOfTheTrashChoosesNoTopicByName(t *testing.T) {
	withTrash(t, 3, func(r trashRig) {
		r.createTopic("t", 1)
		r.remove("t")
		r.isolate(0)
		r.isolate(1)
		for _, name := range []string{"t", "deleted-later"} {
			_, err := trashadmin.Find(r.t.Context(), r.all.client(r.t), name, "")
			matches(r.t, "finding "+name, fmt.Sprint(err), "cannot list the trash: the metadata quorum does not answer")
		}
		r.heal()
	})
}

func TestTrashThatBlocksATransactionIsReported(t *testing.T) {
	withTrash(t, 3, func(r trashRig) {
		cl := r.all.client(r.t, kgo.TransactionalID("x"))
		_, _, err := cl.ProducerID(r.t.Context())
		r.check(err)
		transact := func(topic string, meanwhile func()) {
			r.check(cl.BeginTransaction())
			r.check(cl.ProduceSync(r.t.Context(), &kgo.Record{Topic: topic}).FirstErr())
			meanwhile()
			r.check(cl.EndTransaction(r.t.Context(), kgo.TryCommit))
		}
		r.placedTopic("offline", 3)
		r.placedTopic("other", 1)
		transact("offline", func() { r.stopAll(2) })
		r.remove("offline")
		time.Sleep(20 * time.Second)
		r.awaitHealth(0, "the deleted topic offline has an unavailable partition")
		_, err = r.request(trash.Request{Action: trash.Purge, ID: r.entries()[0].ID})
		r.check(err)
		transact("other", func() {})
		same(r.t, "findings", r.countFindings(0, finding.TrashBlocking), 0)
	})
}

func TestTrashIsNotBlamedOnceItHasItsMarker(t *testing.T) {
	withTrash(t, 5, func(r trashRig) {
		r.placedTopic("__transaction_state", 1, 2, 3) // the coordinator must survive the loss of brokers 4 and 5
		cl := r.all.client(r.t, kgo.TransactionalID("x"))
		r.placedTopic("deleted", 4)
		r.placedTopic("live", 5)
		r.check(cl.BeginTransaction())
		r.check(cl.ProduceSync(r.t.Context(), &kgo.Record{Topic: "deleted"}, &kgo.Record{Topic: "live"}).FirstErr())
		r.stopAll(3, 4)
		r.check(cl.EndTransaction(r.t.Context(), kgo.TryCommit))
		r.remove("deleted")
		time.Sleep(20 * time.Second)
		r.awaitHealth(0, "the deleted topic deleted has an unavailable partition")
		r.start(3, r.nodeConfig(3))
		time.Sleep(10 * time.Second)
		same(r.t, "findings", r.countFindings(0, finding.TrashBlocking), 0)
	})
}
