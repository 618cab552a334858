package replica

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/log/vfs"
	"ottla/protocol"
)

// segments are the files of t-0 that a broker has, in order.
func (b *station) segments(t *testing.T) (names []string) {
	t.Helper()
	entries, err := b.disk.ReadDir("data/t-0")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".log") {
			names = append(names, path.Join("data/t-0", e.Name()))
		}
	}
	slices.Sort(names)
	return names
}

// flip changes a byte on a broker's disk.
func (b *station) flip(t *testing.T, name string, at int64) {
	t.Helper()
	f, err := b.disk.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	c := make([]byte, 1)
	if _, err := f.ReadAt(c, at); err != nil {
		t.Fatal(err)
	}
	c[0] ^= 1
	if _, err := f.WriteAt(c, at); err != nil {
		t.Fatal(err)
	}
}

// turn is what Run does, again and again.
func (b *station) turn() {
	for range 3 {
		b.Step(time.Now())
	}
}

// assign has the image show where a broker's replica of t-0 is, and who leads and is in sync since. Broker 1 is at place 0, and so on.
func (f *fleet) assign(id protocol.BrokerID, to protocol.DirectoryID, leader int32, isr ...int32) {
	topic := topicID("t")
	var all []byte
	for n, d := range f.image.Partition(topic, 0).Directories {
		if n == int(id)-1 {
			d = to
		}
		all = append(all, d[:]...)
	}
	f.apply(record.Of(&record.PartitionChange{TopicId: topic[:], Directories: all, Leader: &leader, Isr: &record.BrokerList{Ids: isr}}))
}

// onThree is t-0 with ten batches in several segments, the same on three brokers.
func onThree(t *testing.T) *fleet {
	f := newFleet(t, 3)
	f.static = map[string]string{"log.segment.bytes": "300"} // a stored config below Kafka's minimum would be ignored
	f.apply(topicOn("t", 1, []int32{1, 2, 3}, []int32{1, 2, 3}, 1)...)
	for range 10 {
		f.produce(1, 1)
		for range 2 {
			f.exchange(2, 1)
			f.exchange(3, 1)
		}
	}
	f.exchange(2, 1)
	f.exchange(3, 1)
	f.expect("copied", [2]protocol.Offset{10, 10}, [2]protocol.Offset{10, 10}, [2]protocol.Offset{10, 10})
	return f
}

// wants demands that a broker has said this of its replica, and nothing else since the last time.
func (b *station) wants(t *testing.T, what string, to ...protocol.DirectoryID) {
	t.Helper()
	b.turn()
	var got []protocol.DirectoryID
	for _, a := range b.assigned {
		got = append(got, a.to)
	}
	b.assigned = nil
	if !slices.Equal(got, to) {
		t.Fatalf("%s: it wants its replica to be at %v, not %v", what, got, to)
	}
}

// TestADamagedReplicaIsFetchedAgain: it is given up first, and has no log until it begins anew. So it is for a follower and for a leader.
func TestADamagedReplicaIsFetchedAgain(t *testing.T) {
	for _, id := range []protocol.BrokerID{2, 1} {
		synctest.Test(t, func(t *testing.T) {
			f := onThree(t)
			b := f.brokers[id]
			b.wants(t, "before")
			b.flip(t, b.segments(t)[1], 100)
			b.store.Scrub()
			b.wants(t, "damaged", image.Lost)
			f.assign(id, image.Lost, 3, slices.DeleteFunc([]int32{1, 2, 3}, func(i int32) bool { return i == int32(id) })...)
			b.wants(t, "given up", protocol.DirectoryID{})
			if _, err := b.disk.ReadDir("data/t-0"); err == nil || f.part(id) != nil {
				t.Fatal("it still has its damaged log")
			}
			f.assign(id, protocol.DirectoryID{}, 3, slices.DeleteFunc([]int32{1, 2, 3}, func(i int32) bool { return i == int32(id) })...)
			for range 8 {
				f.exchange(id, 3)
			}
			for at := range protocol.Offset(10) {
				if string(rawAt(t, f.part(id).log, at)) != string(rawAt(t, f.part(3).log, at)) {
					t.Errorf("offset %d differs", at)
				}
			}
			if got := f.brokers[3].proposals; len(got) == 0 {
				f.brokers[3].turn()
			}
			if got := f.brokers[3].proposals; len(got) == 0 || len(got[len(got)-1][0].ISR) != 3 {
				t.Errorf("proposed %+v", got)
			}
			f.insync(1, 2, 3)
			b.wants(t, "in sync")
			if len(b.repairs.all) != 0 {
				t.Errorf("still under repair: %+v", b.repairs.all)
			}
		})
	}
}

// The image may show that a replica begins anew before the answer says so, or is lost: nothing more is to be asked then.
func TestAnAnswerAfterTheImageChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := onThree(t)
		b := f.brokers[2]
		f.assign(2, image.Lost, 3, 1, 3)
		b.wants(t, "given up", protocol.DirectoryID{})
		f.assign(2, protocol.DirectoryID{}, 3, 1, 3)
		b.repairs.handleResponse(slices.Collect(maps.Values(b.repairs.all)), nil, context.DeadlineExceeded)
		time.Sleep(time.Minute)
		if next := b.stepRepairs(time.Now()); !next.IsZero() {
			t.Errorf("at %v it looks again at %v, and again", time.Now(), next)
		}
	})
}

// TestTheLastSoundReplicaStays: what is not damaged of it is served on, until another one is in sync.
func TestTheLastSoundReplicaStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := onThree(t)
		b := f.brokers[1]
		f.insync(1)
		b.flip(t, b.segments(t)[1], 100)
		b.store.Scrub()
		b.wants(t, "alone")
		if all := b.Repairs(); len(all) != 1 || !all[0].Alone || all[0].Why == "" {
			t.Errorf("it says %+v", all)
		}
		f.produce(1, 1)
		if rawAt(t, f.part(1).log, 0) == nil || rawAt(t, f.part(1).log, 10) == nil {
			t.Error("what is sound is not served")
		}
		f.insync(1, 2)
		time.Sleep(repairRecheck)
		b.wants(t, "not alone any more", image.Lost)
	})
}

func TestRepairsOmitsAnOnlyReplicaOnceItsCorruptRecordsAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := onThree(t)
		b := f.brokers[1]
		f.insync(1)
		b.flip(t, b.segments(t)[1], 100)
		b.store.Scrub()
		b.wants(t, "alone")
		if err := f.part(1).log.AdvanceLogStart(10); err != nil {
			t.Fatal(err)
		}
		if all := b.Repairs(); len(all) != 0 {
			t.Errorf("the repairs are %+v", all)
		}
	})
}

// TestDamageDoesNotSpread: a follower that has to catch up is not given a batch whose base offset has changed, which no CRC covers.
func TestDamageDoesNotSpread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := onThree(t)
		leader := f.brokers[1]
		first := leader.segments(t)[0]
		leader.flip(t, first, 7+int64(len(rawAt(t, f.part(1).log, 0)))) // the second batch's
		f.insync(1, 2)
		f.restart(3, vfs.NewMem())
		for range 8 {
			f.exchange(3, 1)
			time.Sleep(time.Second)
		}
		if end := f.part(3).log.LogEndOffset(); end != 0 {
			t.Errorf("the follower has records up to %d", end)
		}
		leader.wants(t, "it has noticed", image.Lost)
	})
}

// TestAFollowerComplainsByAskingAgain: it cannot use what the leader sends, who looks at it then.
func TestAFollowerComplainsByAskingAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := onThree(t)
		f.produce(1, 1)
		leader := f.brokers[1]
		last := leader.segments(t)[len(leader.segments(t))-1]
		size := int64(len(rawAt(t, f.part(1).log, 10)))
		info, err := leader.disk.Stat(last)
		if err != nil {
			t.Fatal(err)
		}
		leader.flip(t, last, info.Size()-size+size/2+5)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- leader.store.Run(ctx) }()
		for range 10 {
			f.brokers[2].sessions[1].Resume(time.Now()) // it pauses after an error
			f.exchange(2, 1)
			time.Sleep(time.Second)
		}
		cancel()
		<-ended
		if end := f.part(2).log.LogEndOffset(); end != 10 {
			t.Errorf("the follower has records up to %d", end)
		}
		leader.wants(t, "it has looked", image.Lost)
	})
}

// TestATruncationIsNoDamage: while a leader checks old records for a follower it loses its leadership, and what was not committed. That the bytes do not fit to the log any more says nothing about the disk.
func TestATruncationIsNoDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, topicOn("t", 1, []int32{1, 2, 3}, []int32{1, 2}, 1)...)
		disk := vfs.NewFaulty(vfs.NewMem())
		f.restart(1, disk)
		f.produce(1, 5)
		for range 3 {
			f.exchange(2, 1)
		}
		f.produce(1, 5)
		f.expect("half is committed", [2]protocol.Offset{10, 5})
		deposed := false
		disk.Set(vfs.Rule{Ops: vfs.OpRead, Path: ".log", Before: func() {
			disk.Set()
			f.change(2, 2, 3)
			f.produce(2, 5)
			for range 4 {
				f.exchange(1, 2)
			}
			deposed = true
		}})
		f.exchange(3, 1)
		l := f.part(1).log
		if !deposed || l.LatestEpoch() != 1 {
			t.Fatalf("the log was not cut: %v, epoch %d", deposed, l.LatestEpoch())
		}
		if err := l.Corruption(); err != nil {
			t.Errorf("a sound replica is to be replaced: %v", err)
		}
	})
}
