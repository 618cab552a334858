package cluster

import (
	"crypto/rand"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/log/vfs"
)

// produceBlocks writes records of 256 KiB.
func (s *mirrorSide) produceBlocks(topic string, count int) (err error) {
	cl := s.all.client(s.t, kgo.DefaultProduceTopic(topic), kgo.RecordDeliveryTimeout(20*time.Second),
		kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer cl.Close()
	value := make([]byte, 256<<10)
	rand.Read(value)
	for ; count > 0 && err == nil; count-- {
		err = cl.ProduceSync(s.t.Context(), &kgo.Record{Value: value}).FirstErr()
	}
	return err
}

func (s *mirrorSide) deleteRecordsBefore(topic string, offset int64) {
	s.t.Helper()
	r, err := s.all.admin(s.t).DeleteRecords(s.t.Context(), kadm.Offsets{topic: {0: {Topic: topic, At: offset}}})
	if err != nil || r.Error() != nil {
		s.t.Fatal(err, r.Error())
	}
}

// failsHealthCheck reports whether a finding that is no notice has the text.
func (s *mirrorSide) failsHealthCheck(text string) bool {
	s.t.Helper()
	findings, err := clusteradmin.CheckHealth(s.t.Context(), admin.Seeds{Addresses: s.addresses(), Options: s.all.opts})
	if err != nil {
		s.t.Fatal(err)
	}
	return slices.ContainsFunc(findings, func(f finding.Finding) bool { return !f.Notice && strings.Contains(f.Message, text) })
}

// newSmallDiskRig gives the target's last node a disk of 64 MiB.
func newSmallDiskRig(t *testing.T, targetNodes int) *mirrorRig {
	return newMirrorRig(t, 1, targetNodes, func(r *mirrorRig) {
		small := vfs.NewMem()
		small.SetCapacity(64 << 20)
		r.target.configure = func(c *ottla.Config) {
			if c.Listen == r.target.address(targetNodes-1) {
				c.FS = small
			}
		}
	})
}

func TestMirrorLeavesSpaceToOtherTopics(t *testing.T) {
	t.Parallel()
	for name, nodes := range map[string]int{"leader": 1, "follower": 2} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newSmallDiskRig(t, nodes)
				r.source.createTopic("big", 1)
				r.target.createTopic("own", 1)
				r.must(r.creation(state.Settings{BytesPerSecond: 2 << 20}))
				if r.target.partitions(r.target.all, "big")[0].Leader != 1 {
					moved, err := r.target.all.admin(t).AlterPartitionAssignments(t.Context(),
						kadm.AlterPartitionAssignmentsReq{"big": {0: {1}}})
					time.Sleep(10 * time.Second)
					back, backErr := r.target.all.admin(t).AlterPartitionAssignments(t.Context(),
						kadm.AlterPartitionAssignmentsReq{"big": {0: {1, 2}}})
					if err != nil || backErr != nil || moved.Error() != nil || back.Error() != nil {
						t.Fatal(err, backErr, moved, back)
					}
					time.Sleep(10 * time.Second)
				}
				r.setReachable(false)
				if err := r.source.produceBlocks("big", 256); err != nil {
					t.Fatal(err)
				}
				r.setReachable(true)
				r.await("a pause", func(m api.Mirror) bool {
					return strings.Contains(strings.Join(m.Topics[0].Problems, ""), "more disk space")
				})
				same(t, "health fails", r.target.failsHealthCheck("more disk space"), true)
				if err := r.target.produceBlocks("own", 24); err != nil {
					t.Fatal(err)
				}
				same(t, "replicas of the own topic", len(r.target.partitions(r.target.all, "own")[0].ISR), nodes)

				r.source.deleteRecordsBefore("big", 250)
				r.awaitCaughtUp()
				time.Sleep(time.Minute)
				same(t, "health fails", r.target.failsHealthCheck(""), false)
			})
		})
	}
}

func TestDeletingRecordsEndsAFullDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newSmallDiskRig(t, 1)
		r.target.createTopic("own", 1)
		if r.target.produceBlocks("own", 256) == nil {
			t.Fatal("the disk is not full")
		}
		r.target.deleteRecordsBefore("own", 100)
		if err := r.target.produceBlocks("own", 20); err != nil {
			t.Fatal(err)
		}
	})
}

func TestHealthFailsOnlyForAMirrorThatHasStalled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 1)
		r.source.createTopic("big", 1)
		if err := r.source.produceBlocks("big", 32); err != nil {
			t.Fatal(err)
		}
		r.must(r.creation(state.Settings{BytesPerSecond: 5000}))
		for range 10 {
			time.Sleep(15 * time.Second)
			same(t, "health fails during the first copy", r.target.failsHealthCheck(""), false)
		}
		r.setReachable(false)
		time.Sleep(20 * time.Second)
		same(t, "health fails without the source", r.target.failsHealthCheck("mirror old is failing"), true)
		seeds := admin.Seeds{Addresses: r.target.addresses(), Options: r.target.all.opts}
		findings, err := clusteradmin.AwaitHealthy(t.Context(), seeds, 0, finding.MirrorFailing)
		if err != nil || finding.Problems(findings) > 0 || finding.Caveat(findings) == "" {
			t.Errorf("with stalled mirrors ignored: %+v, %v", findings, err)
		}
	})
}
