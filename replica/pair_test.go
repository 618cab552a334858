package replica

import (
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/log"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/peer"
)

// fleet is brokers that know the same image. Nothing runs by itself: the test brings calls and answers from one to the other.
type fleet struct {
	static  map[string]string // the brokers' properties
	t       *testing.T
	image   *image.Image
	brokers map[protocol.BrokerID]*station
	process protocol.ID // of those that are started; zero is who is registered
	bucket  fakeBucket
}

// station is one broker of a fleet.
type station struct {
	*Manager
	disk      *vfs.Mem
	store     *log.Store
	epoch     protocol.BrokerEpoch
	proposals [][]Proposal
	refusal   error // of every proposal
	assigned  []assignment
	sessions  map[protocol.BrokerID]*Session
	remotes   []*fakeRemote // all that it has attached
}

func (b *station) AlterISR(ps []Proposal, done func([]error, error)) {
	b.proposals = append(b.proposals, ps)
	done(slices.Repeat([]error{b.refusal}, len(ps)), nil)
}

func (b *station) Assign(to protocol.DirectoryID, replicas []protocol.TopicIDPartition, done func([]error, error)) {
	b.assigned = append(b.assigned, assignment{to, replicas})
	done(slices.Repeat([]error{b.refusal}, len(replicas)), nil)
}

// assignment is what a broker has said of where its replicas are.
type assignment struct {
	to       protocol.DirectoryID
	replicas []protocol.TopicIDPartition
}

func newFleet(t *testing.T, size int, rs ...*record.Record) *fleet {
	f := &fleet{t: t, image: image.Empty(), brokers: map[protocol.BrokerID]*station{}}
	for id := protocol.BrokerID(1); int(id) <= size; id++ {
		rs = append(rs, record.Of(&record.BrokerRegistration{Id: int32(id), IncarnationId: make([]byte, 16), Endpoints: []*record.Endpoint{{Name: "PLAINTEXT", Host: fmt.Sprint("host-", id), Port: 9092}}}))
		f.start(id, vfs.NewMem())
	}
	f.apply(rs...)
	return f
}

func (f *fleet) start(id protocol.BrokerID, disk vfs.FS) {
	store, err := log.OpenStore(log.StoreOptions{FS: disk, Dirs: []string{"data"}, Logger: quiet})
	if err != nil {
		f.t.Fatal(err)
	}
	b := &station{store: store, sessions: map[protocol.BrokerID]*Session{}}
	b.disk, _ = disk.(*vfs.Mem)
	b.Manager = New(Options{
		Store: store, Broker: id, Incarnation: f.process, Logger: quiet, Controller: b,
		Settings: func() config.Values { return config.Values{Static: f.static} },
		Leaders:  Leaders{Epoch: func() protocol.BrokerEpoch { return b.epoch }},
		Tier: func(leader *TieredLeader) Remote {
			r := &fakeRemote{fakeBucket: &f.bucket, leader: leader}
			b.remotes = append(b.remotes, r)
			return r
		},
	})
	f.brokers[id] = b
}

func (f *fleet) apply(rs ...*record.Record) {
	next, delta := f.image.Apply(f.image.Offset()+1, 1, rs)
	f.image = next
	for id, b := range f.brokers {
		b.Manager.Apply(next, delta)
		b.epoch = next.Broker(id).Epoch
	}
}

// restart has a broker lose its process and begin anew on a disk, as who the cluster knows already.
func (f *fleet) restart(id protocol.BrokerID, disk vfs.FS) {
	f.start(id, disk)
	b := f.brokers[id]
	b.Manager.Apply(f.image, image.Diff(image.Empty(), f.image))
	b.epoch = f.image.Broker(id).Epoch
	for _, other := range f.brokers {
		delete(other.sessions, id)
	}
}

// change is a change of t-0.
func (f *fleet) change(leader int32, isr ...int32) {
	id := topicID("t")
	f.apply(record.Of(&record.PartitionChange{TopicId: id[:], Leader: &leader, Isr: &record.BrokerList{Ids: isr}}))
}

// insync changes the in-sync set of t-0 alone.
func (f *fleet) insync(isr ...int32) {
	id := topicID("t")
	f.apply(record.Of(&record.PartitionChange{TopicId: id[:], Isr: &record.BrokerList{Ids: isr}}))
}

// exchange has a broker call its leader once, and take the answer.
func (f *fleet) exchange(follower, leader protocol.BrokerID) {
	f.t.Helper()
	b := f.brokers[follower]
	s := b.sessions[leader]
	if s == nil {
		s = b.Follow(leader)
		b.sessions[leader] = s
	}
	reply := f.answer(follower, leader, s.NextRequest(true))
	if err := s.ApplyResponse(reply); err != nil {
		f.t.Fatalf("%d follows %d: %v", follower, leader, err)
	}
	b.store.RunFlush()
}

// answer is what a handler does.
func (f *fleet) answer(from, by protocol.BrokerID, body []byte) []byte {
	f.t.Helper()
	writer := peer.ReplicateWriter{Version: peer.AgeReplicateVersion}
	call, wants, err := peer.ScanReplicate(body)
	if err != nil {
		f.t.Fatal(err)
	}
	s, err := f.brokers[by].Subscribe(from, call, wants)
	reply := peer.AppendReplicated(nil, err)
	if err != nil {
		return reply
	}
	var (
		p peer.PartitionResponse
		r log.Range
	)
	for first := true; s.Next(1<<20, first, &p, &r); first = false {
		reply = writer.Response(reply, &p)
		if r.Source != nil {
			records := make([]byte, r.Size)
			if _, err := r.Source.ReadAt(records, r.Position); err != nil && err != io.EOF {
				f.t.Fatal(err)
			}
			r.Source.Release()
			reply = append(reply, records...)
		}
	}
	for s.NextOffsets(&p) {
		reply = writer.Response(reply, &p)
	}
	return reply
}

func (f *fleet) part(id protocol.BrokerID) *Partition {
	return f.brokers[id].table.partition(topicID("t"), 0)
}

func (f *fleet) produce(by protocol.BrokerID, count int) {
	f.t.Helper()
	p, err := f.brokers[by].Leader(topicID("t"), 0)
	if err != nil {
		f.t.Fatal(err)
	}
	p.mustAppend(f.t, count, 1)
	if err := p.log.Flush(); err != nil {
		f.t.Fatal(err)
	}
}

// expect wants log end and high watermark of each broker, in order of their ids.
func (f *fleet) expect(when string, want ...[2]protocol.Offset) {
	f.t.Helper()
	for i, w := range want {
		p := f.part(protocol.BrokerID(i + 1))
		if end, high := p.log.LogEndOffset(), protocol.Offset(p.highWatermark.Load()); end != w[0] || high != w[1] {
			f.t.Errorf("%s: broker %d ends at %d, committed %d; want %v", when, i+1, end, high, w)
		}
	}
}

// TestFollowersHaveWhatIsCommitted: the high watermark waits for the disk of every replica in sync, and followers hear of it.
func TestFollowersHaveWhatIsCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, topicOn("t", 1, []int32{1, 2, 3}, []int32{1, 2, 3}, 1)...)
		f.exchange(2, 1)
		f.exchange(3, 1)
		f.produce(1, 5)
		f.expect("appended", [2]protocol.Offset{5, 0}, [2]protocol.Offset{0, 0}, [2]protocol.Offset{0, 0})
		f.exchange(2, 1)
		f.exchange(3, 1)
		f.expect("copied, and not told", [2]protocol.Offset{5, 0}, [2]protocol.Offset{5, 0}, [2]protocol.Offset{5, 0})
		f.exchange(2, 1)
		f.expect("told by one", [2]protocol.Offset{5, 0}, [2]protocol.Offset{5, 0}, [2]protocol.Offset{5, 0})
		f.exchange(3, 1)
		f.exchange(2, 1)
		f.expect("told by both", [2]protocol.Offset{5, 5}, [2]protocol.Offset{5, 5}, [2]protocol.Offset{5, 5})
	})
}

// TestAFollowerCutsWhatItsLeaderDoesNotHave: records that only an old leader has had go when it follows the new one, be there as many epochs as you like.
func TestAFollowerCutsWhatItsLeaderDoesNotHave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1)...)
		f.exchange(2, 1)
		f.produce(1, 3)
		f.exchange(2, 1)
		f.exchange(2, 1) // 3 are committed
		f.produce(1, 4)  // nobody else has them
		f.change(2, 2)
		f.produce(2, 1)
		f.change(1, 1) // uncleanly: 1 does not know of that
		f.produce(1, 2)
		f.change(2, 2)
		f.produce(2, 2)
		f.expect("apart", [2]protocol.Offset{9, 9}, [2]protocol.Offset{6, 6})
		for range 4 {
			f.exchange(1, 2)
		}
		f.expect("together", [2]protocol.Offset{6, 6}, [2]protocol.Offset{6, 6})
		for i := range protocol.Offset(6) {
			if a, b := f.part(1).log, f.part(2).log; string(rawAt(t, a, i)) != string(rawAt(t, b, i)) {
				t.Errorf("offset %d differs", i)
			}
		}
	})
}

// rawAt is the batch that holds an offset.
func rawAt(t *testing.T, l *log.Log, at protocol.Offset) []byte {
	t.Helper()
	var r log.Range
	if err := l.Read(at, l.LogEndOffset(), 0, true, &r); err != nil || r.Source == nil {
		t.Fatalf("read %d: %v", at, err)
	}
	defer r.Source.Release()
	b := make([]byte, r.Size)
	if _, err := r.Source.ReadAt(b, r.Position); err != nil && err != io.EOF {
		t.Fatal(err)
	}
	return b
}

// TestWhoHasCaughtUpJoins, and who is too long behind leaves. Both sets count until the controller's word is known.
func TestWhoHasCaughtUpJoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, topicOn("t", 1, []int32{1, 2, 3}, []int32{1, 2}, 1)...)
		f.produce(1, 5)
		f.exchange(2, 1)
		f.exchange(2, 1)
		f.exchange(3, 1)
		f.expect("3 has asked once", [2]protocol.Offset{5, 5})
		f.exchange(3, 1) // it has all of it now
		b := f.brokers[1]
		b.sendISRChanges()
		if len(b.proposals) != 1 || fmt.Sprint(members(b.proposals[0][0].ISR)) != "[1 2 3]" {
			t.Fatalf("proposed %+v", b.proposals)
		}
		f.produce(1, 1)
		f.exchange(2, 1)
		f.exchange(2, 1)
		f.expect("3 may be in sync", [2]protocol.Offset{6, 5})
		f.insync(1, 2, 3)
		f.exchange(3, 1)
		f.exchange(3, 1)
		f.expect("3 is in sync", [2]protocol.Offset{6, 6})
		f.produce(1, 1)
		time.Sleep(31 * time.Second)
		f.exchange(2, 1)
		f.exchange(2, 1)
		b.checkISRs(time.Now())
		b.sendISRChanges()
		if n := len(b.proposals); n != 2 || fmt.Sprint(members(b.proposals[1][0].ISR)) != "[1 2]" {
			t.Fatalf("proposed %+v", b.proposals)
		}
		f.insync(1, 2)
		f.expect("without 3", [2]protocol.Offset{7, 7})
	})
}
