package write

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/ingest/produce"
	"ottla/protocol"
)

const (
	maxRunBatches = 2048
	// runTimeout leaves a leader the time to report that commitTimeout has passed.
	runTimeout = commitTimeout + 5*time.Second
	// handoverTime is how long the results of a run may take after its partition has changed leaders.
	handoverTime = 250 * time.Millisecond
)

// lane is a partition's batches in arrival order. Those that are stored go to the leader together, as a run. The
// next run waits for the results, so it can overtake none, whoever leads by then. Each transactional producer has its
// own lane, because its runs may wait for its coordinator.
type lane struct {
	key     laneKey
	waiting []*entry
	touched bool

	// Of the run in flight:
	sent     []*entry
	leader   protocol.BrokerID
	deadline time.Time
}

type laneKey struct {
	partition   protocol.TopicIDPartition
	transaction transaction
}

// transaction is zero for a batch outside of one.
type transaction struct {
	open, addsPartition bool
	id                  string
	producer            protocol.ProducerID
	epoch               protocol.ProducerEpoch
}

func (e *entry) laneKey() laneKey {
	key := laneKey{partition: e.Partition}
	if h := &e.Header; h.Attributes.Transactional() && h.HasProducer() {
		key.transaction = transaction{true, e.AddsPartition, e.TransactionalID, h.ProducerID, h.ProducerEpoch}
	}
	return key
}

// routes are the lanes that have batches.
type routes struct {
	lanes   map[laneKey]*lane
	touched []*lane          // since the last Step
	sent    map[uint64]*lane // by the id of the run in flight
	lastRun uint64
}

func (r *routes) join(e *entry) {
	key := e.laneKey()
	if e.lane = r.lanes[key]; e.lane == nil {
		e.lane = &lane{key: key}
		r.lanes[key] = e.lane
	}
	e.lane.waiting = append(e.lane.waiting, e)
}

// waiting returns how many batches wait in the lane that e would join.
func (r *routes) waiting(e *entry) int {
	if l := r.lanes[e.laneKey()]; l != nil {
		return len(l.waiting)
	}
	return 0
}

func (r *routes) touch(l *lane) {
	if !l.touched {
		l.touched, r.touched = true, append(r.touched, l)
	}
}

func (w *Writer) advanceLanes(now time.Time) {
	r := &w.routes
	for i := 0; i < len(r.touched); i++ { // a run that fails at once touches its lane again
		l := r.touched[i]
		l.touched, l.waiting = false, slices.DeleteFunc(l.waiting, func(e *entry) bool { return e.finished })
		switch {
		case l.sent != nil:
		case len(l.waiting) == 0:
			delete(r.lanes, l.key)
		case l.waiting[0].stored:
			w.sendRun(l, now)
		}
	}
	r.touched = nil
}

func (w *Writer) sendRun(l *lane, now time.Time) {
	n := 0
	for n < min(len(l.waiting), maxRunBatches) && l.waiting[n].stored {
		n++
	}
	l.sent = slices.Clone(l.waiting[:n])
	l.waiting = slices.Delete(l.waiting, 0, n)
	w.routes.lastRun++
	r := run{id: w.routes.lastRun, laneKey: l.key, batches: make([]runBatch, n)}
	for i, e := range l.sent {
		r.batches[i] = runBatch{e.pointer, e.Unacknowledged, e.oldest}
	}
	w.routes.sent[r.id] = l
	switch p := w.o.Image().Partition(r.partition.ID, r.partition.Partition); {
	case p == nil:
		w.failRun(r.id, kerr.UnknownTopicOrPartition)
	case p.Leader == protocol.NoBroker:
		w.failRun(r.id, kerr.NotLeaderForPartition)
	default:
		r.leaderEpoch, l.leader, l.deadline = p.LeaderEpoch, p.Leader, now.Add(runTimeout)
		to := w.linkTo(p.Leader)
		to.runs = append(to.runs, r)
	}
}

// endRun answers the batches of a run, unless it has ended. A batch that will be retried fails the later ones of its
// connection.
func (w *Writer) endRun(id uint64, results []produce.Result) {
	l := w.routes.sent[id]
	if l == nil || len(results) != len(l.sent) {
		return
	}
	failed := map[uint64]error{}
	for i, e := range l.sent {
		w.finish(e, results[i])
		if retriable(results[i].Err) {
			failed[e.Connection] = results[i].Err
		}
	}
	for _, e := range l.waiting {
		if err := failed[e.Connection]; err != nil {
			w.finish(e, produce.Failed(err))
		}
	}
	l.sent = nil
	delete(w.routes.sent, id)
}

func (w *Writer) failRun(id uint64, err error) {
	if l := w.routes.sent[id]; l != nil {
		w.endRun(id, slices.Repeat([]produce.Result{produce.Failed(err)}, len(l.sent)))
	}
}

// checkRuns gives up the runs whose results will not come.
func (w *Writer) checkRuns(now time.Time) {
	img := w.o.Image()
	for _, id := range slices.Sorted(maps.Keys(w.routes.sent)) {
		l := w.routes.sent[id]
		p := img.Partition(l.key.partition.ID, l.key.partition.Partition)
		deposed := p == nil || p.Leader != l.leader
		if deposed {
			l.deadline = earlier(l.deadline, now.Add(handoverTime))
		}
		switch {
		case now.Before(l.deadline):
		case deposed:
			w.failRun(id, kerr.NotLeaderForPartition)
		default:
			w.linkTo(l.leader).late = true // the run's message may be in flight
			w.failRun(id, errSilent(l.leader))
		}
	}
}

func errSilent(leader protocol.BrokerID) error {
	return protocol.Errorf(kerr.RequestTimedOut, "The partition's leader, broker %d, does not answer.", leader)
}

func (w *Writer) abandonLanes(answer error) {
	for _, l := range w.routes.lanes {
		for _, e := range slices.Concat(l.sent, l.waiting) {
			w.finish(e, produce.Failed(answer))
		}
	}
}
