package replica

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/log"
	"ottla/log/vfs"
	"ottla/protocol"
)

var histories = flag.Int("histories", 30, "how many random histories of a replicated partition are played")

// history is a fleet whose brokers hear of everything late: of the image, of calls, of answers, and of what became of their proposals. Its brokers lose their power.
type history struct {
	*fleet
	rng       *rand.Rand
	disks     map[protocol.BrokerID]*vfs.Mem
	images    []step                         // all that there ever were
	seen      map[protocol.BrokerID]int      // how many of them a broker has
	lines     map[[2]protocol.BrokerID]*line // from a follower to its leader
	asked     []asked
	committed map[protocol.Offset]string
}

type step struct {
	image *image.Image
	delta *image.Delta
}

// line is a connection: calls that have not arrived, and answers that have not.
type line struct {
	session        *Session
	calls, replies [][]byte
}

type asked struct {
	by   protocol.BrokerID
	list []Proposal
	done func([]error, error)
}

// asker is a broker's way to the controller.
type asker struct {
	h  *history
	by protocol.BrokerID
}

func (a asker) Assign(protocol.DirectoryID, []protocol.TopicIDPartition, func([]error, error)) {}

func (a asker) AlterISR(ps []Proposal, done func([]error, error)) {
	a.h.asked = append(a.h.asked, asked{a.by, ps, done})
}

func newHistory(t *testing.T, seed uint64) *history {
	h := &history{
		fleet: &fleet{t: t, image: image.Empty(), brokers: map[protocol.BrokerID]*station{}}, rng: rand.New(rand.NewPCG(seed, 1)), disks: map[protocol.BrokerID]*vfs.Mem{},
		seen: map[protocol.BrokerID]int{}, lines: map[[2]protocol.BrokerID]*line{}, committed: map[protocol.Offset]string{},
	}
	for id := protocol.BrokerID(1); id <= 3; id++ {
		h.decide(registration(id))
	}
	h.decide(topicOn("t", 1, []int32{1, 2, 3}, []int32{1, 2, 3}, 1)...)
	for id := protocol.BrokerID(1); id <= 3; id++ {
		h.boot(id, vfs.NewMem())
	}
	return h
}

func registration(id protocol.BrokerID) *record.Record {
	return record.Of(&record.BrokerRegistration{Id: int32(id), IncarnationId: make([]byte, 16), Endpoints: []*record.Endpoint{{Name: "PLAINTEXT", Host: fmt.Sprint("host-", id), Port: 9092}}})
}

func (h *history) decide(rs ...*record.Record) {
	next, delta := h.image.Apply(h.image.Offset()+1, 1, rs)
	h.image = next
	h.images = append(h.images, step{next, delta})
}

// boot starts a broker that has caught up.
func (h *history) boot(id protocol.BrokerID, disk *vfs.Mem) {
	h.disks[id] = disk
	h.start(id, disk)
	b := h.brokers[id]
	b.o.Controller = asker{h, id}
	b.epoch = h.image.Broker(id).Epoch
	b.Manager.Apply(h.image, image.Diff(image.Empty(), h.image))
	h.seen[id] = len(h.images)
}

func (h *history) state() *image.Partition { return h.image.Partition(topicID("t"), 0) }

func (h *history) elect(leader protocol.BrokerID, isr []protocol.BrokerID) {
	id, next := topicID("t"), int32(leader)
	k := &record.PartitionChange{TopicId: id[:], Leader: &next, Isr: &record.BrokerList{}}
	for _, b := range isr {
		k.Isr.Ids = append(k.Isr.Ids, int32(b))
	}
	h.decide(record.Of(k))
}

// learn has a broker apply the next image.
func (h *history) learn(id protocol.BrokerID) {
	if at := h.seen[id]; at < len(h.images) {
		h.brokers[id].Manager.Apply(h.images[at].image, h.images[at].delta)
		h.seen[id]++
	}
}

// append is a producer's, at whoever believes to lead.
func (h *history) append(id protocol.BrokerID) {
	p, err := h.brokers[id].Leader(topicID("t"), 0)
	if err != nil {
		return
	}
	time.Sleep(time.Millisecond) // no two records are alike
	var info log.AppendInfo
	if err := p.Append(records(1+h.rng.IntN(3)), acksAll, log.AppendOptions{Origin: log.Client}, &info); err != nil && !errors.Is(err, kerr.NotLeaderForPartition) {
		h.t.Fatal(err)
	}
}

// carry moves one call or answer of a follower on, or ends the connection.
func (h *history) carry(from protocol.BrokerID) {
	f := h.part(from).follower.Load()
	if f == nil {
		return
	}
	key := [2]protocol.BrokerID{from, f.link.leader}
	c := h.lines[key]
	if c == nil || h.rng.IntN(40) == 0 {
		c = &line{session: h.brokers[from].Follow(f.link.leader)}
		h.lines[key] = c
	}
	f.link.resumeDue(time.Now())
	switch n := h.rng.IntN(3); {
	case n == 0 && len(c.calls)+len(c.replies) < maxInFlightRequests:
		if body := c.session.NextRequest(len(c.calls)+len(c.replies) == 0); body != nil {
			c.calls = append(c.calls, slices.Clone(body))
		}
	case n == 1 && len(c.calls) > 0:
		body := c.calls[0]
		c.calls = c.calls[1:]
		c.replies = append(c.replies, h.answer(from, f.link.leader, body))
	case n == 2 && len(c.replies) > 0:
		body := c.replies[0]
		c.replies = c.replies[1:]
		if err := c.session.ApplyResponse(body); err != nil {
			delete(h.lines, key)
		}
	}
}

// judge decides what was proposed first, and tells of it, or not.
func (h *history) judge() {
	if len(h.asked) == 0 {
		return
	}
	a := h.asked[0]
	h.asked = h.asked[1:]
	if h.rng.IntN(5) == 0 {
		a.done(nil, kerr.RequestTimedOut)
		if h.rng.IntN(2) == 0 {
			return
		}
		a.done = func([]error, error) {}
	}
	each := make([]error, len(a.list))
	for i, p := range a.list {
		each[i] = h.rule(a.by, &p)
	}
	a.done(each, nil)
}

func (h *history) rule(by protocol.BrokerID, p *Proposal) error {
	now := h.state()
	switch {
	case p.LeaderEpoch != now.LeaderEpoch:
		return kerr.FencedLeaderEpoch
	case p.PartitionEpoch != now.PartitionEpoch || by != now.Leader:
		return kerr.InvalidUpdateVersion
	}
	k := &record.PartitionChange{TopicId: p.ID[:], Isr: &record.BrokerList{}}
	for _, m := range p.ISR {
		if m.Epoch >= 0 && m.Epoch != h.image.Broker(m.Broker).Epoch {
			return kerr.IneligibleReplica
		}
		k.Isr.Ids = append(k.Isr.Ids, int32(m.Broker))
	}
	h.decide(record.Of(k))
	return nil
}

// crash cuts a broker's power, and starts it again as another process. Others that are in sync take over.
func (h *history) crash(id protocol.BrokerID) {
	now := h.state()
	isr := slices.DeleteFunc(slices.Clone(now.ISR), func(b protocol.BrokerID) bool { return b == id })
	h.decide(registration(id))
	switch {
	case len(isr) == 0:
		h.elect(id, now.ISR)
	case now.Leader == id:
		h.elect(isr[h.rng.IntN(len(isr))], isr)
	case len(isr) < len(now.ISR):
		h.elect(now.Leader, isr)
	}
	for key := range h.lines {
		if key[0] == id || key[1] == id {
			delete(h.lines, key)
		}
	}
	h.asked = slices.DeleteFunc(h.asked, func(a asked) bool { return a.by == id })
	h.boot(id, h.disks[id].CrashClone(h.rng, h.rng.Float64()))
}

// blackout cuts the power of all at one moment: who was in sync still is.
func (h *history) blackout() {
	isr := h.state().ISR
	for id := range protocol.BrokerID(3) {
		h.decide(registration(id + 1))
	}
	h.elect(isr[h.rng.IntN(len(isr))], isr)
	h.asked = nil
	clear(h.lines)
	for id := range protocol.BrokerID(3) {
		h.boot(id+1, h.disks[id+1].CrashClone(h.rng, h.rng.Float64()))
	}
}

func (h *history) step() {
	id := protocol.BrokerID(1 + h.rng.IntN(3))
	switch n := h.rng.IntN(100); {
	case n < 15:
		h.append(id)
	case n < 65:
		h.carry(id)
	case n < 75:
		h.learn(id)
	case n < 85:
		if l := h.part(id).log; l.LogEndOffset() > l.DurableEndOffset() {
			if err := l.Flush(); err != nil {
				h.t.Fatal(err)
			}
		}
	case n < 90:
		h.judge()
	case n < 95:
		time.Sleep(time.Duration(h.rng.IntN(20)) * time.Second)
		h.brokers[id].Step(time.Now())
	case n < 98:
		isr := h.state().ISR
		h.elect(isr[h.rng.IntN(len(isr))], isr)
	case n < 99:
		h.crash(id)
	default:
		h.blackout()
	}
	synctest.Wait()
}

// check looks at what leaders take for committed: it is the same for all, for ever.
func (h *history) check() {
	for id := range h.brokers {
		p := h.part(id)
		if !p.begun.Load() {
			continue
		}
		for at := protocol.Offset(0); at < protocol.Offset(p.highWatermark.Load()); at++ {
			if now, was := string(rawAt(h.t, p.log, at)), h.committed[at]; was == "" {
				h.committed[at] = now
			} else if now != was {
				h.t.Fatalf("offset %d was committed, and is another record at broker %d", at, id)
			}
		}
		if p.currentEpoch() == h.state().LeaderEpoch && p.log.LogEndOffset() < protocol.Offset(len(h.committed)) {
			h.t.Fatalf("%d records were committed, and broker %d leads with %d", len(h.committed), id, p.log.LogEndOffset())
		}
	}
}

// rest has everybody hear of everything: then all are in sync, and have the same.
func (h *history) rest() {
	for range 3000 {
		for id := range protocol.BrokerID(3) {
			h.learn(id + 1)
			h.carry(id + 1)
			if l := h.part(id + 1).log; l.LogEndOffset() > l.DurableEndOffset() {
				if err := l.Flush(); err != nil {
					h.t.Fatal(err)
				}
			}
			h.brokers[id+1].Step(time.Now())
		}
		h.judge()
		if _, err := h.brokers[h.state().Leader].Leader(topicID("t"), 0); err != nil && !errors.Is(err, kerr.NotLeaderForPartition) {
			h.t.Fatal(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
	h.check()
	leader := h.part(h.state().Leader)
	end := leader.log.LogEndOffset()
	for id := range h.brokers {
		if l := h.part(id).log; l.LogEndOffset() != end {
			h.t.Errorf("broker %d ends at %d, the leader at %d", id, l.LogEndOffset(), end)
		}
	}
	if high := protocol.Offset(leader.highWatermark.Load()); high != end || len(h.state().ISR) != 3 {
		h.t.Errorf("committed are %d of %d, in sync are %v", high, end, h.state().ISR)
	}
	for at := range end {
		for id := range h.brokers {
			if !h.t.Failed() && string(rawAt(h.t, h.part(id).log, at)) != string(rawAt(h.t, leader.log, at)) {
				h.t.Errorf("offset %d differs at broker %d", at, id)
			}
		}
	}
}

// TestCommittedRecordsNeverChange plays random histories of one partition with three replicas.
func TestCommittedRecordsNeverChange(t *testing.T) {
	for seed := range uint64(*histories) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHistory(t, seed)
				for range 600 {
					h.step()
					h.check()
				}
				h.rest()
			})
		})
	}
}
