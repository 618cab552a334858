package decide

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

// TestNobodyLeadsWithoutWhatIsCommitted has naive brokers live by the decisions: they write, fetch, propose, stop, are killed, lose power or their disk, and hear of everything late. Whoever
// begins to lead has every record that was ever committed, and is the only one that ever leads in that epoch.
func TestNobodyLeadsWithoutWhatIsCommitted(t *testing.T) {
	var committed, elections, lost int
	for seed := range uint64(200) {
		w := newWorld(t, seed)
		for range 1000 {
			w.step()
		}
		committed, elections, lost = committed+len(w.committed), elections+len(w.leaders), lost+w.lost
	}
	t.Logf("%d records committed, %d leaders, %d times all power was lost", committed, elections, lost)
	if committed < 2000 || elections < 1000 {
		t.Error("too little has happened")
	}
}

// world is one partition on several brokers.
type world struct {
	*cluster
	r         *rand.Rand
	seed      uint64
	images    []*image.Image // every state there ever was
	brokers   []*host
	committed []written
	since     []protocol.LeaderEpoch // in which epoch each of them was committed
	leaders   map[protocol.LeaderEpoch]string
	memory    bool
	flying    []string             // proposals that have not arrived yet
	lost      int                  // how often nobody was left who had not lost records
	lossy     protocol.LeaderEpoch // the epoch that began with that last: who leads in an earlier one, and has not heard, commits nothing any more
}

// written is a record: the epoch of its leader, and its number there.
type written struct {
	epoch protocol.LeaderEpoch
	n     int
}

// host is a broker with its replica.
type host struct {
	id      protocol.BrokerID
	epoch   protocol.BrokerEpoch
	process int
	seen    int // of world.images; -1: down
	disk    int
	log     []written
	safe    int  // so many records of it survive a power cut
	powered bool // the host has been up since the broker registered last
	excused bool // it was the last one, and has lost records
	leaving bool

	leads    protocol.LeaderEpoch // -1: does not
	start    int                  // its log when that began
	high     int
	ends     map[protocol.BrokerID]end
	proposal protocol.PartitionEpoch // in which proposed was proposed
	proposed []protocol.BrokerID
}

// end is how far a leader knows a follower to be, and in which epoch.
type end struct {
	at    int
	epoch protocol.BrokerEpoch
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{cluster: newCluster(t), r: rand.New(rand.NewPCG(seed, 77)), seed: seed, memory: seed%2 == 0, leaders: map[protocol.LeaderEpoch]string{}}
	w.unchecked = true
	w.run(fmt.Sprintf("feature ottla.metadata level=%d", record.LevelOfSafeDefaults))
	w.run(fmt.Sprintf("controller %d", 1+8*w.r.IntN(2))) // 9 is no broker
	count := 2 + w.r.IntN(3)
	for n := range count {
		h := &host{id: protocol.BrokerID(n + 1), seen: -1, disk: n + 1}
		w.brokers = append(w.brokers, h)
		w.begin(h)
		w.beat(h)
		if n == 0 && seed%5 == 0 || n == count-1 && seed%5 != 0 { // else it grows
			durability := map[bool]string{true: "memory", false: "durable"}[w.memory]
			w.decides("create-topics\n  t partitions=1 set:ottla.durability=" + durability)
			w.changeMinISR()
		}
	}
	return w
}

// changeMinISR sets the topic's min.insync.replicas, or leaves it to the default.
func (w *world) changeMinISR() {
	change := "delete:min.insync.replicas"
	if value := w.r.IntN(5); value < 3 {
		change = fmt.Sprintf("set:min.insync.replicas=%d", 1+value)
	}
	w.decides("alter-configs\n  topic name=t " + change)
}

// decides runs a command and keeps the state that comes of it.
func (w *world) decides(command string) string {
	said := w.run(command)
	if len(w.images) == 0 || w.images[len(w.images)-1] != w.live {
		w.images = append(w.images, w.live)
	}
	return said
}

// step is something that happens to any broker.
func (w *world) step() {
	h := w.brokers[w.r.IntN(len(w.brokers))]
	if h.seen < 0 {
		if w.r.IntN(3) == 0 {
			w.begin(h)
		}
		return
	}
	switch n := w.r.IntN(100); {
	case n < 25:
		w.follow(h)
	case n < 40:
		w.write(h)
	case n < 65:
		w.fetch(h)
	case n < 75:
		w.propose(h)
	case n < 77:
		w.reassign()
	case n < 82:
		w.arrive()
	case n < 90:
		w.beat(h)
	case n < 91:
		h.leaving = true
	case n < 95:
		w.mend(h)
	case n < 96:
		w.decides(fmt.Sprintf("expire %d epoch=%d", h.id, h.epoch))
	case n < 97:
		w.decides([]string{"grow 10", "give-back 10"}[w.r.IntN(2)])
	case n < 98:
		w.changeMinISR()
	default:
		if w.end(h, w.r.IntN(20)); w.r.IntN(2) == 0 { // and back before anybody has noticed
			w.begin(h)
			w.beat(h)
			w.arrive()
		}
	}
}

func (w *world) partition(at int) *image.Partition {
	if topic := w.images[at].Topic("t"); topic != nil {
		return &topic.Partitions[0]
	}
	return nil
}

// begin starts the process of a broker.
func (w *world) begin(h *host) {
	h.process++
	previous := CacheLost
	if h.powered {
		previous = int(h.epoch)
	}
	if len(w.images) > 0 {
		if p := w.partition(len(w.images) - 1); p != nil && !h.powered && w.memory {
			h.excused = !slices.ContainsFunc(slices.Concat(p.ISR, p.ELR), func(id protocol.BrokerID) bool { return id != h.id })
		}
	}
	w.decides(fmt.Sprintf("register %d incarnation=%d quiet previous=%d dirs=d%d\n  ottla.metadata min=1 max=%d", h.id, h.process, previous, h.disk, record.MaxLevel))
	h.epoch, h.powered, h.leaving, h.leads, h.seen = w.live.Broker(h.id).Epoch, true, false, protocol.NoLeaderEpoch, len(w.images)-1
	w.forget(h)
	w.lead(h)
}

// end ends the process of a broker: killed, or with its host, or even without its disk.
func (w *world) end(h *host, how int) {
	h.seen = -1
	switch {
	case how == 0:
		h.log, h.safe, h.powered, h.disk = nil, 0, false, h.disk+10
	case how < 10:
		h.log, h.powered = h.log[:h.safe+w.r.IntN(len(h.log)-h.safe+1)], false
		h.safe = len(h.log)
	}
}

// beat has a broker say that it is there, and what it has heard of. One that may stop does.
func (w *world) beat(h *host) {
	command := fmt.Sprintf("heartbeat %d epoch=%d offset=%d", h.id, h.epoch, w.images[h.seen].Offset())
	if h.leaving {
		command += " stop"
	}
	if said := w.decides(command); strings.Contains(said, "stop=true") {
		h.seen = -1
	}
}

// follow has a broker hear of some of what has been decided. One that is no replica any more has nothing left when it is one again.
func (w *world) follow(h *host) {
	for range w.r.IntN(len(w.images) - h.seen) {
		h.seen++
		w.forget(h)
	}
	w.lead(h)
}

func (w *world) forget(h *host) {
	if p := w.partition(h.seen); p != nil && (!slices.Contains(p.Replicas, h.id) || w.lacks(p, h)) {
		h.log, h.safe = nil, 0
	}
}

// lacks tells whether a broker has given up its replica.
func (w *world) lacks(p *image.Partition, h *host) bool {
	at := slices.Index(p.Replicas, h.id)
	return at >= 0 && p.Directories[at] == image.Lost
}

// mend has a broker give up its replica, as if there were damage in it, or begin it anew where it has done so. What it asks for may come late, and twice.
func (w *world) mend(h *host) {
	p, to := w.partition(h.seen), "lost"
	if p == nil {
		return
	}
	if w.lacks(p, h) {
		to = "-"
	}
	w.flying = append(w.flying, fmt.Sprintf("assign %d epoch=%d dir=%s\n  t1 partitions=0", h.id, h.epoch, to))
	w.arrive()
}

// reassign gives the partition other replicas, or takes that back.
func (w *world) reassign() {
	command := "reassign\n  t"
	if w.r.IntN(4) > 0 {
		var to []string
		for _, n := range w.r.Perm(len(w.brokers))[:1+w.r.IntN(len(w.brokers))] {
			to = append(to, fmt.Sprint(n+1))
		}
		command += " to=" + strings.Join(to, ",")
	}
	w.decides(command)
}

// lead has a broker lead if it has heard that it does, and checks that it may.
func (w *world) lead(h *host) {
	p := w.partition(h.seen)
	if p == nil || p.Leader != h.id {
		h.leads = protocol.NoLeaderEpoch
		return
	}
	if h.leads == p.LeaderEpoch {
		return
	}
	h.leads, h.start, h.high, h.ends, h.proposed = p.LeaderEpoch, len(h.log), 0, map[protocol.BrokerID]end{}, nil
	name := fmt.Sprint(h.id, ".", h.process)
	if was := w.leaders[h.leads]; was != "" && was != name {
		w.t.Fatalf("seed %d: %s and %s lead in epoch %d", w.seed, was, name, h.leads)
	}
	w.leaders[h.leads] = name
	switch {
	case w.has(h):
	case h.excused:
		w.committed = common(h.log, w.committed)
		w.since, w.lossy, h.excused = w.since[:len(w.committed)], h.leads, false
		w.lost++
	default:
		w.t.Fatalf("seed %d: broker %d leads in epoch %d without what is committed: %v, not %v; %+v", w.seed, h.id, h.leads, h.log, w.committed, p)
	}
}

// has tells whether a leader has all that was committed in earlier epochs. It may have missed that there is a later one.
func (w *world) has(h *host) bool {
	before, _ := slices.BinarySearch(w.since, h.leads)
	return len(common(h.log, w.committed)) >= before
}

func common(a, b []written) []written {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return slices.Clone(a[:n])
}

func (w *world) write(h *host) {
	if h.leads >= 0 {
		h.log = append(h.log, written{h.leads, len(h.log)})
		w.commit(h)
	}
}

// fetch has a follower copy from a leader that it knows, and tell how far it is.
func (w *world) fetch(h *host) {
	p := w.partition(h.seen)
	if p == nil || p.Leader == h.id || p.Leader < 0 || !slices.Contains(p.Replicas, h.id) || w.lacks(p, h) {
		return
	}
	from := w.brokers[p.Leader-1]
	if from.seen < 0 || from.leads != p.LeaderEpoch || !slices.Contains(w.partition(from.seen).Replicas, h.id) {
		return
	}
	h.log = common(h.log, from.log)
	h.log = append(h.log, from.log[len(h.log):len(h.log)+w.r.IntN(len(from.log)-len(h.log)+1)]...)
	h.safe = min(h.safe, len(h.log))
	if !w.memory {
		h.safe = len(h.log)
	}
	from.ends[h.id] = end{len(h.log), h.epoch}
	w.commit(from)
}

// commit moves the high watermark to what everybody has who is in sync or proposed to be, if enough are in sync.
func (w *world) commit(h *host) {
	if !w.memory {
		h.safe = len(h.log)
	}
	p, most := w.partition(h.seen), w.images[h.seen].ConfiguredMinISR("t")
	if len(p.ISR) < p.MinISR(most) || h.leads < w.lossy {
		return
	}
	all := p.ISR
	if h.proposal == p.PartitionEpoch {
		all = slices.Concat(all, h.proposed)
	}
	lowest := len(h.log)
	for _, id := range all {
		if id != h.id {
			lowest = min(lowest, h.ends[id].at)
		}
	}
	h.high = max(h.high, lowest)
	if same := len(common(h.log[:h.high], w.committed)); same < min(h.high, len(w.committed)) {
		w.t.Fatalf("seed %d: broker %d commits %v in epoch %d, and others have committed %v", w.seed, h.id, h.log[:h.high], h.leads, w.committed)
	}
	for len(w.committed) < h.high {
		w.committed, w.since = append(w.committed, h.log[len(w.committed)]), append(w.since, h.leads)
	}
}

// propose sends an ISR: of any followers that are far enough.
func (w *world) propose(h *host) {
	p := w.partition(h.seen)
	if h.leads < 0 || h.proposed != nil && h.proposal == p.PartitionEpoch {
		return
	}
	isr := []string{fmt.Sprint(h.id, "@", h.epoch)}
	h.proposal, h.proposed = p.PartitionEpoch, []protocol.BrokerID{h.id}
	for _, id := range p.Replicas {
		if e, known := h.ends[id]; known && e.at >= max(h.high, h.start) && w.r.IntN(4) > 0 {
			isr = append(isr, fmt.Sprint(id, "@", e.epoch))
			h.proposed = append(h.proposed, id)
		}
	}
	slices.Sort(isr)
	w.flying = append(w.flying, fmt.Sprintf("alter-partition %d epoch=%d\n  t1 at=%d,%d isr=%s", h.id, h.epoch, p.LeaderEpoch, p.PartitionEpoch, strings.Join(isr, ",")))
}

// arrive has a proposal decided, which may come twice or never.
func (w *world) arrive() {
	if len(w.flying) == 0 {
		return
	}
	n := w.r.IntN(len(w.flying))
	if w.r.IntN(10) > 0 {
		w.decides(w.flying[n])
	}
	if w.r.IntN(10) > 0 {
		w.flying = slices.Delete(w.flying, n, n+1)
	}
}
