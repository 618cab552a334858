package promotion

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

const brokers, partitionsPerTopic = 3, 2

// entry is a batch. Its id is unique, except that a retry repeats it.
type entry struct {
	id           int
	opens, ends  bool // a transaction
	writtenLocal bool
}

func transactionOpen(log []entry) (open bool) {
	for _, e := range log {
		open = e.opens || open && !e.ends
	}
	return open
}

// partition is the truth about one partition on both sides.
type partition struct {
	protocol.TopicPartition
	topic             protocol.TopicID
	source, committed []entry
	leaders           []*modelLeader // of every epoch: an old one goes on until its broker learns of the next
	acknowledged      map[int]int    // offsets by id
	retries           []int
	heldAt            int // the source's end when the latest promotion began
}

// world has the real controller, Finish and Obey, and models of the rest. It runs on one goroutine: everything else
// happens at random inside the calls that Finish makes.
type world struct {
	rand       *rand.Rand
	images     []*image.Image
	applied    [brokers]int
	delayed    []state.Change
	partitions []*partition
	nextID     int

	calm, sourceDown, foreignProducer bool
	depth                             int
	bug                               string
	violation                         error
	seen                              map[string]int
}

var errLost = errors.New("the message was lost")

func newWorld(seed uint64, seen map[string]int) *world {
	w := &world{rand: rand.New(rand.NewPCG(seed, 1)), images: []*image.Image{image.Empty()}, seen: seen}
	w.apply(record.Of(&record.Cluster{Id: "here"}),
		record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(record.LevelOfMirrors)}))
	for id := range brokers {
		b := image.Broker{ID: protocol.BrokerID(id), Endpoints: []image.Endpoint{{Listener: "L", Host: "h", Port: 1}}}
		w.apply(record.Of(b.Registration()))
	}
	m := &state.Mirror{
		Name: "old", ID: protocol.ID{1}, Source: state.Source{Brokers: []string{"source:9092"}},
		SourceClusterID: "there", Phase: state.Mirroring,
	}
	topics := []state.SourceTopic{{Name: "a", Partitions: partitionsPerTopic}, {Name: "b", Partitions: partitionsPerTopic}}
	w.violation = errors.Join(w.decide(state.Change{Create: m}), w.decide(state.Change{Topics: topics}))
	for _, t := range w.topics() {
		for _, id := range Partitions(w.truth(), t) {
			p := &partition{TopicPartition: id, topic: t.ID, acknowledged: map[int]int{}}
			w.partitions = append(w.partitions, p)
			w.elect(p)
		}
	}
	for b := range w.applied {
		w.applied[b] = len(w.images) - 1
	}
	return w
}

func (w *world) truth() *image.Image    { return w.images[len(w.images)-1] }
func (w *world) topics() []*state.Topic { return w.truth().MirrorTopics("old") }
func (w *world) fault(oneIn int) bool   { return !w.calm && w.rand.IntN(oneIn) == 0 }

func pick[T any](w *world, list []T) T { return list[w.rand.IntN(len(list))] }

func (w *world) require(ok bool, format string, args ...any) {
	if !ok && w.violation == nil {
		w.violation = fmt.Errorf(format, args...)
	}
}

func (w *world) apply(records ...*record.Record) {
	next, _ := w.truth().Apply(w.truth().Offset()+1, 1, records)
	w.images = append(w.images, next)
}

func (w *world) decide(c state.Change) error {
	c.Mirror, c.ID = "old", protocol.ID{1}
	before := w.truth()
	env := decide.Env{At: before.Offset() + 1, Rand: w.rand, NewTopicID: func() protocol.TopicID {
		w.nextID++
		return protocol.TopicID{byte(w.nextID)}
	}}
	outcome, err := decide.Decide(env, before, time.Now(), protocol.Itself, decide.MirrorRequest(c))
	if err == nil {
		w.apply(outcome.Records...)
		w.checkTransitions(before)
	}
	return err
}

// elect makes a leader that has the committed records, and some of its predecessor's others.
func (w *world) elect(p *partition) {
	l := &modelLeader{w: w, p: p, broker: w.rand.IntN(brokers)}
	if n := len(p.leaders); n > 0 {
		old := p.leaders[n-1].log
		l.log = slices.Clone(old[:len(p.committed)+w.rand.IntN(len(old)-len(p.committed)+1)])
	}
	w.apply(record.Of(&record.PartitionChange{TopicId: p.topic[:], Partition: p.Partition, Leader: new(int32(l.broker))}))
	l.epoch = p.epochIn(w.truth())
	p.leaders = append(p.leaders, l)
}

func (p *partition) epochIn(img *image.Image) protocol.LeaderEpoch {
	return img.TopicByID(p.topic).Partitions[p.Partition].LeaderEpoch
}

// driver is a broker that runs Finish.
type driver struct {
	*world
	broker int
}

func (d driver) Image() *image.Image { return d.images[d.applied[d.broker]] }

func (d driver) Submit(_ context.Context, c state.Change) error {
	defer d.elapse()
	if d.elapse(); d.fault(8) {
		d.delayed = append(d.delayed, c)
		return errLost
	}
	if d.bug == "epochs" {
		for _, p := range d.partitions {
			for _, tr := range c.Transitions {
				if tr.Topic == p.topic && tr.Ends != nil {
					tr.Ends[p.Partition].LeaderEpoch = p.epochIn(d.truth())
				}
			}
		}
	}
	err := d.decide(c)
	if d.fault(8) {
		return errLost
	}
	d.applied[d.broker] = len(d.images) - 1
	return err
}

func (d driver) Order(_ context.Context, orders []Order) (answers []Answer) {
	for _, o := range orders {
		for _, p := range d.partitions {
			d.elapse()
			for _, l := range p.leaders {
				if p.topic == o.Topic && l.active() && l.topic().Mirrored() && !d.fault(30) {
					answers = append(answers, Obey(o, l.topic(), p.Partition, l))
				}
			}
		}
	}
	return answers
}

func (d driver) SourceEnds(context.Context, []*state.Topic) (Ends, error) {
	defer d.elapse()
	if d.sourceDown {
		return nil, errLost
	}
	ends := Ends{}
	for _, p := range d.partitions {
		ends[p.TopicPartition] = protocol.Offset(len(p.source))
	}
	return ends, nil
}

// modelLeader is a partition's log, copier and forwarder in one leadership.
type modelLeader struct {
	w      *world
	p      *partition
	broker int
	epoch  protocol.LeaderEpoch

	log     []entry
	high    int
	contact int64
	frozen  protocol.Offset
	sending []int // ids on their way to the source
	waiting []wait
}

type wait struct {
	id, offset int
	forwarded  bool
}

func (l *modelLeader) image() *image.Image { return l.w.images[l.w.applied[l.broker]] }
func (l *modelLeader) active() bool        { return l.p.epochIn(l.image()) == l.epoch }
func (l *modelLeader) topic() *state.Topic { return l.image().MirroredTopic(l.p.topic) }
func (l *modelLeader) Forwarding() bool    { return len(l.sending) > 0 }

func (l *modelLeader) Freeze(version protocol.Offset) {
	if l.w.bug != "freeze" {
		l.frozen = version
	}
}

func (l *modelLeader) Progress() (api.Partition, error) {
	p := api.Partition{
		LeaderEpoch: l.epoch, End: protocol.Offset(len(l.log)), Committed: protocol.Offset(l.high), ContactMs: l.contact,
	}
	if transactionOpen(l.log) && l.w.bug != "transactions" {
		p.OpenTransactions = 1
	}
	if l.w.bug == "commit" {
		p.Committed = p.End
	}
	return p, nil
}

func (l *modelLeader) Abort() (protocol.Offset, int32, error) {
	if transactionOpen(l.log) {
		l.log = append(l.log, entry{id: l.w.newID(), ends: true, writtenLocal: true})
	}
	return protocol.Offset(copiedEnd(l.log)), int32(len(l.log) - copiedEnd(l.log)), nil
}

func copiedEnd(log []entry) int {
	if i := slices.IndexFunc(log, func(e entry) bool { return e.writtenLocal }); i >= 0 {
		return i
	}
	return len(log)
}

func (w *world) newID() int {
	w.nextID++
	return w.nextID
}

// appendOnce recognises a retry, as an idempotent producer's partition does.
func appendOnce(log *[]entry, e entry) (offset int) {
	if i := slices.IndexFunc(*log, func(o entry) bool { return o.id == e.id }); i >= 0 {
		return i
	}
	*log = append(*log, e)
	return len(*log) - 1
}

func (l *modelLeader) produce() {
	id := l.w.newID()
	if len(l.p.retries) > 0 && l.w.fault(2) {
		id = pick(l.w, l.p.retries)
	}
	switch l.topic().Phase {
	case state.Forwarding:
		l.sending, l.p.retries = append(l.sending, id), append(l.p.retries, id)
	case state.Promoted:
		l.waiting = append(l.waiting, wait{id: id, offset: appendOnce(&l.log, entry{id: id, writtenLocal: true})})
	}
}

// deliver lets a forward reach the source, however long ago the leadership ended.
func (l *modelLeader) deliver() {
	if len(l.sending) == 0 || l.w.sourceDown {
		return
	}
	id := l.sending[0]
	offset := appendOnce(&l.p.source, entry{id: id})
	l.sending, l.waiting = l.sending[1:], append(l.waiting, wait{id, offset, true})
	if l.w.bug == "acknowledge" {
		l.p.acknowledged[id] = offset
	}
}

func (l *modelLeader) copy() {
	if t := l.topic(); t.Mirrored() && !t.Forced && l.frozen != t.Version && !l.w.sourceDown {
		l.log, l.contact = append(l.log, l.p.source[len(l.log):]...), 1
	}
}

// commit succeeds only in the current epoch: the followers of an older one have left.
func (l *modelLeader) commit() {
	if l.epoch != l.p.epochIn(l.w.truth()) {
		return
	}
	l.p.committed, l.high = slices.Clone(l.log), len(l.log)
	t := l.topic()
	for _, w := range l.waiting {
		copied := !t.Forced && (t.Mirrored() || protocol.Offset(w.offset) < t.Ends[l.p.Partition].Offset)
		if w.offset < l.high && (copied || !w.forwarded) {
			l.p.acknowledged[w.id] = w.offset
		}
	}
}
