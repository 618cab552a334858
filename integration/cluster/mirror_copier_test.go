package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/log/vfs"
)

// copied returns the target's view of a topic's partitions.
func (r *mirrorRig) copied(topic string) []api.Partition {
	r.t.Helper()
	return r.must(api.Request{Op: api.Describe, Topics: []string{topic}, Partitions: true}).Mirrors[0].Topics[0].Partitions
}

// writeBatches writes uncompressed batches of one record each.
func (s *mirrorSide) writeBatches(topic string, partition int32, count, size int) {
	s.t.Helper()
	cl := s.all.client(s.t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(16<<20))
	defer cl.Close()
	for range count {
		record := &kgo.Record{Topic: topic, Partition: partition, Value: make([]byte, size)}
		if err := cl.ProduceSync(s.t.Context(), record).FirstErr(); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (r *mirrorRig) expectCopiedAtOnce(topic string) {
	r.t.Helper()
	before := r.copied(topic)[0].End
	r.source.writeBatches(topic, 0, 1, 10)
	time.Sleep(30 * time.Millisecond)
	if p := r.copied(topic)[0]; p.End != before+1 {
		r.t.Fatalf("record %d has not arrived: %+v", before, p)
	}
}

func TestACatchUpIsPacedAndFairAndDelaysNoNewRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 1)
		r.source.createTopic("live", 1)
		r.source.createTopic("backlog", 3)
		for partition := range int32(3) {
			r.source.writeBatches("backlog", partition, 20, 10_000)
		}
		r.must(r.creation(state.Settings{BytesPerSecond: 10_000}))
		time.Sleep(30 * time.Second)
		for _, p := range r.copied("backlog") {
			if p.End < 8 || p.End > 12 || p.SourceEnd != 20 || p.Error != "" || p.LagMs == 0 {
				t.Fatalf("at half time: %+v", p)
			}
		}
		for i := range 3 {
			r.expectCopiedAtOnce("live")
			added := fmt.Sprint("added", i)
			r.source.createTopic(added, 1)
			r.must(api.Request{Op: api.Describe, Fresh: true})
			time.Sleep(30 * time.Millisecond)
			r.expectCopiedAtOnce(added)
		}
		r.awaitCaughtUp()
		r.expectSameBatches("backlog", 2)
	})
}

func TestAHugeBatchIsCopiedUnderAQuotaOfTheSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 1)
		r.source.createTopic("t", 2, "max.message.bytes", "16000000")
		r.source.all.quota(t, "client-id", "ottla-mirror", "consumer_byte_rate", 300_000)
		r.create()
		r.source.writeBatches("t", 0, 1, 9<<20)
		r.source.writeBatches("t", 1, 3, 10)
		time.Sleep(15 * time.Second)
		if p := r.copied("t")[1]; p.Error != "" || !strings.Contains(p.Warning, "quota") {
			t.Fatalf("while throttled: %+v", p)
		}
		r.awaitCaughtUp()
		r.expectSameBatches("t", 0)
		r.expectSameBatches("t", 1)
	})
}

func TestTheCopyFollowsTheLogStartThroughRestartsAndAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 3, 3)
		trim := func(offset int64) {
			t.Helper()
			deleted, err := r.source.all.admin(t).DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {At: offset}}})
			if err := errors.Join(err, deleted.Error()); err != nil {
				t.Fatal(err)
			}
		}
		expectStart := func(want int64) {
			t.Helper()
			r.awaitCaughtUp()
			time.Sleep(2 * time.Second)
			if starts, err := r.target.all.admin(t).ListStartOffsets(t.Context(), "t"); starts["t"][0].Offset != want {
				t.Fatalf("want log start %d: %+v, %v", want, starts, err)
			}
		}
		r.source.createTopic("t", 1)
		r.source.fill(r.source.all, "t", 0, 5)
		trim(5)
		r.create()
		expectStart(5)
		for i := range 3 {
			r.source.fill(r.source.all, "t", 0, 5)
			r.target.restart(i)
			r.awaitCaughtUp()
			trim(int64(8 + 6*i))
			r.source.restart(i)
			expectStart(int64(8 + 6*i))
		}

		time.Sleep(time.Minute) // until the preferred leaders are back
		r.setReachable(false)
		for _, reported := range []bool{false, true} {
			time.Sleep(6 * time.Second)
			if p := r.copied("t")[0]; p.LagMs < 5000 || p.Error != "" != reported {
				t.Fatalf("without the source: %+v", p)
			}
		}
		r.source.fill(r.source.all, "t", 0, 10)
		trim(25)
		time.Sleep(time.Minute)
		r.setReachable(true)
		expectStart(25)
		for i := range 3 {
			r.target.restart(i)
			r.awaitCaughtUp()
		}
		r.expectSameBatches("t", 0)
		if p := r.copied("t")[0]; p.Error != "" || !strings.Contains(p.Warning, "offsets 20 to 24") {
			t.Fatalf("after retention has overtaken the copy: %+v", p)
		}
		r.must(api.Request{Op: api.Promote, Force: true})
		r.await("the warning", func(m api.Mirror) bool { return strings.Contains(fmt.Sprint(m.Warnings), "20 to 24") })
	})
}

func TestTopicsThatTheSourceDeletesStopAndKeepTheirRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 1)
		topics := []string{"deleted", "recreated", "untouched"}
		for _, topic := range topics {
			r.source.createTopic(topic, 1)
			r.source.fill(r.source.all, topic, 0, 3)
		}
		r.create()
		if _, err := r.source.all.admin(t).DeleteTopics(t.Context(), topics[:2]...); err != nil {
			t.Fatal(err)
		}
		r.source.createTopic("recreated", 1)
		r.source.fill(r.source.all, "recreated", 10, 20)
		r.expectCopiedAtOnce("untouched")
		m := r.await("two stops", func(m api.Mirror) bool { return m.Topics[0].Stopped+m.Topics[1].Stopped == 2 })
		for i, reason := range []string{"deleted at the source", "created again"} {
			if got := m.Topics[i]; !strings.Contains(fmt.Sprint(got.Problems), reason) || got.Partitions[0].End != 3 {
				t.Fatalf("%+v", got)
			}
			r.target.expect(r.target.all, topics[i], 3)
		}
	})
}

func TestAnotherClusterAtTheSourcesAddressStopsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 1)
		r.source.createTopic("t", 1)
		r.source.fill(r.source.all, "t", 0, 3)
		r.create()
		r.source.stopAll(0)
		other := &mirrorSide{cluster: newCluster(t, 1)}
		other.network, other.subnet = r.source.network, r.source.subnet
		other.bootstrap()
		time.Sleep(time.Minute)
		if p := r.copied("t")[0]; !strings.Contains(p.Error, "another cluster") {
			t.Fatalf("%+v", p)
		}
		other.stopAll(0)
		r.source.restart(0)
		r.awaitCaughtUp()
		r.expectCopiedAtOnce("t")
	})
}

func TestASourceThatLosesItsTailStopsTheCopyEvenIfItGrowsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 1)
		topics := []string{"regrown", "shorter"}
		for _, topic := range topics {
			r.source.createTopic(topic, 1)
			r.source.fill(r.source.all, topic, 0, 3)
		}
		r.create()
		synctest.Wait()
		backup := r.source.disks[0].(*vfs.Mem).CrashClone(nil, 0)
		for _, topic := range topics {
			r.expectCopiedAtOnce(topic)
		}
		r.setReachable(false)
		r.source.stopAll(0)
		r.source.disks[0] = backup
		r.source.restart(0)
		r.source.fill(r.source.all, "regrown", 0, 5)
		r.setReachable(true)
		m := r.await("two stops", func(m api.Mirror) bool { return m.Topics[0].Stopped+m.Topics[1].Stopped == 2 })
		for _, got := range m.Topics {
			if p := got.Partitions[0]; !strings.Contains(fmt.Sprint(got.Problems), "truncated") || p.End != 4 {
				t.Fatalf("%+v", got)
			}
		}
	})
}
