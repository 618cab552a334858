package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/base/marker"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/restore"
	"ottla/internal/storage/status"
	"ottla/log/vfs"
	"ottla/protocol/config"
)

// momentRig is a cluster with the backup on. Each restore replaces its first node.
type momentRig struct {
	*tableRig
	restores int
}

func withMomentRig(t *testing.T, test func(*testing.T, *momentRig), properties ...string) {
	synctest.Test(t, func(t *testing.T) {
		r := &momentRig{tableRig: newTableRig(t, 1, append(properties, "ottla.storage.delete.delay.ms", "1000")...)}
		r.switchBackup("true")
		test(t, r)
	})
}

func (r *momentRig) switchBackup(value string) {
	r.t.Helper()
	change := []kadm.AlterConfig{{Name: marker.BackupEnable, Value: &value}}
	altered, err := r.nodes[0].admin(r.t).AlterBrokerConfigs(r.t.Context(), change)
	r.check(err)
	r.check(altered[0].Err)
}

// moment returns a time whose moment has all that was written so far.
func (r *momentRig) moment() time.Time {
	time.Sleep(25 * time.Second)
	defer time.Sleep(time.Second)
	return time.Now()
}

func (r *momentRig) flushStore() {
	r.t.Helper()
	flushed, err := storageadmin.FlushStorage(r.t.Context(), r.nodes[0].client(r.t), "")
	r.check(err)
	r.check(storageadmin.JoinLines(flushed.Problems))
}

func (r *momentRig) crash() {
	synctest.Wait()
	r.disk = r.disk.CrashClone(nil, 0)
	for _, n := range r.nodes {
		closeNode(r.t, n.Node)
	}
}

func (r *momentRig) run(o restore.Options) (*restore.Report, error) {
	if o.FS == nil {
		o.FS = r.disk
	}
	o.Bucket, o.URL, o.Data = r.store().Bucket, tableStoreURL, fmt.Sprint("/restored", r.restores)
	o.NodeID, o.Secret, o.Logger, o.Waiting = 1, testSecret, quiet, func(time.Duration) {}
	return restore.Run(r.t.Context(), o)
}

func (r *momentRig) refuse(o restore.Options, texts ...string) {
	r.t.Helper()
	_, err := r.run(o)
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			r.t.Fatalf("got %v, want a refusal with %q", err, text)
		}
	}
}

func (r *momentRig) restore(o restore.Options) *restore.Report {
	r.t.Helper()
	before := r.list("backup/")
	report, err := r.run(o)
	r.check(err)
	if !slices.Equal(before, r.list("backup/")) {
		r.t.Fatal("the restore has changed the backup")
	}
	node := r.nodeConfig(0)
	node.Data = fmt.Sprint("/restored", r.restores)
	maps.Copy(node.Properties, report.RequiredSettings)
	r.restores++
	r.start(0, node)
	return report
}

func (r *momentRig) list(prefix string) []bucket.Info {
	all, err := bucket.ListAll(r.t.Context(), r.store().Bucket, prefix)
	r.check(err)
	return all
}

func (r *momentRig) expectExactly(records int, topics ...string) {
	r.t.Helper()
	for _, topic := range topics {
		r.cluster.expect(r.nodes[0], topic, records)
		ends, err := r.nodes[0].admin(r.t).ListEndOffsets(r.t.Context(), topic)
		if err != nil || ends[topic][0].Offset != int64(records) {
			r.t.Fatalf("%s ends at %+v, want %d: %v", topic, ends, records, err)
		}
	}
}

// advance writes records, and commits their end for group g.
func (r *momentRig) advance(from, to int, topics ...string) {
	r.t.Helper()
	var position kadm.Offsets
	for _, topic := range topics {
		r.cluster.fill(r.nodes[0], topic, from, to)
		position.AddOffset(topic, 0, int64(to), -1)
	}
	r.check(r.nodes[0].admin(r.t).CommitAllOffsets(r.t.Context(), "g", position))
}

func TestARestoredMomentGetsNothingOfTheLaterHistory(t *testing.T) {
	withMomentRig(t, func(t *testing.T, r *momentRig) {
		topics := []string{"plain", "tiered", "diskless"}
		r.createTopic("plain", 1)
		r.createTopic("tiered", 1, "remote.storage.enable", "true")
		r.createTopic("diskless", 1, config.DisklessEnable, "true")
		r.advance(0, 5, topics...)
		untiered := r.moment()
		r.flushStore()
		withoutTail := r.moment()
		r.advance(5, 8, topics...)
		withTail := r.moment()
		r.advance(8, 12, topics...)
		r.flushStore()
		r.advance(12, 14, topics...)
		last := r.moment()
		lastProducer := r.newProducerID(0)
		for n, step := range []struct {
			at      time.Time
			records int
		}{{withoutTail, 5}, {last, 14}, {untiered, 5}, {withTail, 8}, {withoutTail, 5}} {
			r.crash()
			// With AcceptDamage the later objects are only unlisted, and otherwise they are garbage.
			r.restore(restore.Options{At: step.at, AcceptDamage: n >= 3})
			r.expectExactly(step.records, topics...)
			if at := r.nodes[0].committed(t, "g", "plain", 0); at != int64(step.records) {
				t.Fatalf("the group is at %d, want %d", at, step.records)
			}
			producer := r.newProducerID(0)
			if producer <= lastProducer {
				t.Fatalf("producer id %d follows %d", producer, lastProducer)
			}
			lastProducer = producer
			time.Sleep(2 * time.Minute)                  // for the deletion of garbage
			r.askAll(status.Request{Op: status.Reclaim}) // lists the objects again, as a recovery does
			r.flushStore()
			r.expectExactly(step.records, topics...)
			r.crash()
			r.restore(restore.Options{Source: restore.Journal})
			r.expectExactly(step.records, "tiered", "diskless")
			r.awaitHealthy(0)
		}
	})
}

func TestARestoredMomentAbortsOpenTransactions(t *testing.T) {
	withMomentRig(t, func(t *testing.T, r *momentRig) {
		r.createTopic("plain", 1)
		r.createTopic("tiered", 1, "remote.storage.enable", "true")
		cl := r.nodes[0].client(t, kgo.TransactionalID("x"), kgo.TransactionTimeout(time.Minute))
		var at time.Time
		for _, value := range []string{"committed", "open"} {
			r.check(cl.BeginTransaction())
			r.check(cl.ProduceSync(t.Context(), &kgo.Record{Topic: "plain", Value: []byte(value)},
				&kgo.Record{Topic: "tiered", Value: []byte(value)}).FirstErr())
			at = r.moment()
			r.check(cl.EndTransaction(t.Context(), kgo.TryCommit))
			r.flushStore()
		}
		r.crash()
		if report := r.restore(restore.Options{At: at}); report.AbortedPartitions != 2 || report.TransactionsMaySplit {
			t.Errorf("the report is %+v", report)
		}
		for _, topic := range []string{"plain", "tiered"} {
			r.writeValues(topic, 0, "new")
			got := r.nodes[0].consumeAll(t, topic, 2, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
			if string(got[0].Value) != "committed" || string(got[1].Value) != "new" {
				t.Errorf("%s has %s and %s", topic, got[0].Value, got[1].Value)
			}
		}
	})
}

func TestARestoredMomentKeepsTheOffsetsOfCompactedAndTrimmedLogs(t *testing.T) {
	withMomentRig(t, func(t *testing.T, r *momentRig) {
		r.switchBackup("false")
		r.createTopic("c", 1, "cleanup.policy", "compact", "segment.ms", "1000", "min.cleanable.dirty.ratio", "0")
		for _, key := range []string{"a", "b", "a", "a", "z"} {
			r.write(&kgo.Record{Topic: "c", Key: []byte(key), Value: []byte(key)})
			time.Sleep(20 * time.Second)
		}
		r.createTopic("t", 1)
		r.writeValues("t", 0, "0", "1", "2")
		_, err := r.nodes[0].admin(t).DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: "t", At: 2}}.Offsets())
		r.check(err)
		r.switchBackup("true")
		r.flushStore()
		r.crash()
		r.restore(restore.Options{})
		var offsets []int64
		for _, record := range append(r.nodes[0].consumeAll(t, "c", 3), r.nodes[0].consumeAll(t, "t", 1)...) {
			offsets = append(offsets, record.Offset)
		}
		if !slices.Equal(offsets, []int64{1, 3, 4, 2}) {
			t.Errorf("the offsets are %v", offsets)
		}
		r.awaitHealthy(0)
	})
}

func TestAnOldMomentDoesNotExpireAtTheStart(t *testing.T) {
	withMomentRig(t, func(t *testing.T, r *momentRig) {
		r.createTopic("own", 1, "retention.ms", "3600000")
		r.createTopic("default", 1)
		r.createTopic("t", 1)
		r.nodes[0].createQueue(t, groupadmin.QueueSpec{Name: "q", Topic: "t"}, "ottla.share.ttl.ms=3600000")
		r.advance(0, 3, "own", "default", "t")
		r.flushStore()
		r.crash()
		time.Sleep(2 * time.Hour)
		if report := r.restore(restore.Options{}); len(report.Extended) != 3 {
			t.Errorf("the extended limits are %+v", report.Extended)
		}
		time.Sleep(11 * time.Minute)
		r.expectExactly(3, "own", "default")
		r.nodes[0].finishJobs(t, "q", 3, kgo.AckAccept)
		if at := r.nodes[0].committed(t, "g", "own", 0); at != 3 {
			t.Errorf("the group is at %d", at)
		}
	}, "log.retention.hours", "1", "offsets.retention.minutes", "60",
		"share.coordinator.state.topic.num.partitions", "1")
}

type nearlyFullDisk struct{ vfs.FS }

func (nearlyFullDisk) Space(string) (vfs.Space, error) {
	return vfs.Space{Total: 1 << 30, Free: 1 << 20}, nil
}

func TestTheOperatorChoosesWhereAMomentWouldSurprise(t *testing.T) {
	withMomentRig(t, func(t *testing.T, r *momentRig) {
		adm := r.nodes[0].admin(t)
		user := kadm.UpsertSCRAM{User: "eve", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}
		_, err := adm.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{user})
		r.check(err)
		at := r.moment()
		r.switchBackup("false")
		_, err = adm.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "eve", Mechanism: user.Mechanism}}, nil)
		r.check(err)
		time.Sleep(5 * time.Minute)
		if report, err := r.run(restore.Options{DryRun: true}); err != nil || report.Source != restore.Journal {
			t.Fatalf("with the backup off: %+v, %v", report, err)
		}
		inGap, old := time.Now().Add(-time.Second), r.list("backup/")
		r.switchBackup("true")
		r.flushStore()
		r.crash()
		report, err := r.run(restore.Options{DryRun: true, At: inGap})
		if err != nil || !strings.Contains(fmt.Sprint(report.Warnings), "the last one before it is 5m") {
			t.Errorf("in a gap: %+v, %v", report, err)
		}
		r.refuse(restore.Options{At: at.Add(-time.Hour)}, "the backup reaches from")
		r.refuse(restore.Options{At: at}, `a password of "eve"`, "--accept-old-access")
		r.refuse(restore.Options{FS: nearlyFullDisk{r.disk}}, "has 1 MiB free")
		r.removeAllBut("backup/", old)
		r.refuse(restore.Options{}, "older than the journal", "--source backup", "--source journal")
		r.removeAllBut("backup/", nil)
		r.refuse(restore.Options{}, "no complete backup", "--source journal")
	})
}

func (r *momentRig) removeAllBut(prefix string, kept []bucket.Info) {
	for _, info := range r.list(prefix) {
		if !slices.Contains(kept, info) {
			r.check(r.store().Bucket.Delete(r.t.Context(), []string{info.Key}))
		}
	}
}

func TestADamagedMomentNamesAnIntactOne(t *testing.T) {
	withMomentRig(t, func(t *testing.T, r *momentRig) {
		r.createTopic("a", 1)
		r.createTopic("b", 1)
		r.advance(0, 3, "a", "b")
		intact, packs := r.moment(), r.list("backup/packs/")
		r.cluster.fill(r.nodes[0], "a", 3, 5)
		r.moment()
		lost := slices.DeleteFunc(r.list("backup/packs/"), func(i bucket.Info) bool { return slices.Contains(packs, i) })
		r.advance(3, 6, "b")
		r.moment()
		v, err := storageadmin.VerifyBackup(t.Context(), r.nodes[0].client(t), intact, func(int64) {})
		if err != nil || len(v.Problems)+len(v.Warnings) > 0 || v.Partitions != 2 || v.Bytes != v.DownloadBytes {
			t.Fatalf("verify: %+v, %v", v, err)
		}
		r.crash()
		store, advice := r.store().Bucket, "--at "+admin.FormatMoment(v.Moment)
		content, err := bucket.ReadAll(t.Context(), store, lost[0])
		r.check(err)
		content[len(content)-1]++
		r.check(bucket.PutBytes(t.Context(), store, lost[0].Key, content))
		v, err = restore.Verify(t.Context(), restore.Options{Bucket: store})
		if err != nil || len(v.Problems) != 1 || !strings.Contains(v.Problems[0], advice) {
			t.Fatalf("verify: %+v, %v, want %s", v, err, advice)
		}
		r.refuse(restore.Options{}, "a-0 lacks offset 3", advice, "--accept-damage")
		r.check(store.Delete(t.Context(), []string{lost[0].Key}))
		claims := r.list("generations/")
		r.refuse(restore.Options{}, "a-0 lacks offset 3", advice)
		if !slices.Equal(claims, r.list("generations/")) {
			t.Error("the store was claimed although a pack is missing")
		}
		r.restore(restore.Options{AcceptDamage: true})
		r.expectExactly(3, "a")
		r.expectExactly(6, "b")
	})
}

func TestARestoredMomentLeavesALaterTableAlone(t *testing.T) {
	withMomentRig(t, func(t *testing.T, r *momentRig) {
		r.createTopic("t", 1, config.IcebergMode, config.TableKeyValue)
		var moments []time.Time
		for _, value := range []string{"0", "1 old"} {
			r.writeValues("t", 0, value)
			r.flush("t")
			moments = append(moments, r.moment())
		}
		old, _ := r.status()
		r.crash()
		r.restore(restore.Options{At: moments[0]})
		r.writeValues("t", 0, "1 new")
		r.flush("t")
		r.expectValues("t", "0", "1 new")
		r.moment()
		r.crash()
		r.restore(restore.Options{At: moments[1]})
		r.flush("t")
		r.expectValues("t", "0", "1 old")
		if now, _ := r.status(); now["t"].Location != old["t"].Location {
			t.Errorf("the table is in %s, and was in %s", now["t"].Location, old["t"].Location)
		}
	})
}

func TestARestoredMomentLacksTheTrash(t *testing.T) {
	withMomentRig(t, func(t *testing.T, r *momentRig) {
		r.createTopic("t", 1, "remote.storage.enable", "true")
		r.advance(0, 5, "t")
		r.flushStore()
		_, err := r.nodes[0].admin(t).DeleteTopic(t.Context(), "t")
		r.check(err)
		r.createTopic("t", 1)
		r.advance(0, 2, "t")
		r.flushStore()
		r.crash()
		report := r.restore(restore.Options{})
		if report.Topics != 1 || len(report.Moved) > 0 {
			t.Errorf("the report is %+v", report)
		}
		matches(t, "the warnings", strings.Join(report.Warnings, " "), "topic t was in the trash, and is not restored")
		r.expectExactly(2, "t")
		r.awaitHealthy(0)
	})
}
