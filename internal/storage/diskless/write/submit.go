package write

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/mem"
	"ottla/internal/ingest/intake"
	"ottla/internal/ingest/produce"
	"ottla/internal/storage/diskless/pool"
	"ottla/internal/storage/sabotage"
	"ottla/log/batch"
	"ottla/protocol"
)

const (
	// entryBytes is the memory that a batch needs here and in the handler, besides its records.
	entryBytes = 1024
	// longLane is the number of waiting batches from which a lane counts as slow.
	longLane = 64
)

type pointer = [batch.PointerSize]byte

// entry is an accepted batch.
type entry struct {
	intake.Batch        // without Records
	arrival      uint64 // counts all batches
	lane         *lane  // nil for a batch of Store
	oldest       bool   // its producer has no earlier batch that is unanswered

	// The upload's job owns these until stored is set.
	records *[]byte
	pointer pointer

	stored, finished bool
	result           produce.Result
}

// overhead is reserved until the batch is answered.
func (e *entry) overhead() int64 { return entryBytes + int64(len(e.TransactionalID)) }

// recordBytes is reserved until the upload ends: for the batch's own copy, and for that in the sorted object.
func (e *entry) recordBytes() int64 {
	return 2 * pool.Capacity(int64(e.Header.Size()))
}

// stream is what one connection sends to one partition.
type stream struct {
	connection uint64
	partition  protocol.TopicIDPartition
}

func streamOf(b *intake.Batch) stream { return stream{b.Connection, b.Partition} }

// attempt is equal for a batch and its retries.
type attempt struct {
	partition protocol.TopicIDPartition
	batch.Identity
}

// admission accounts for the unanswered batches.
type admission struct {
	batches  int
	overhead int64
	memory   mem.Account // overhead and recordBytes
	pending  map[stream]int64
	attempts map[attempt]int64
	held     map[uint64]int64 // by connection: what its unanswered batches have reserved
	arrivals uint64
	stopping bool
	changed  chan struct{} // nil unless a caller waits
}

func (a *admission) watch() <-chan struct{} {
	if a.changed == nil {
		a.changed = make(chan struct{})
	}
	return a.changed
}

func (a *admission) wake() {
	if a.changed != nil {
		close(a.changed)
		a.changed = nil
	}
}

func (a *admission) reserve(e *entry) {
	a.memory.Add(e.recordBytes())
	a.count(e, 1)
}

// release leaves the recordBytes, which belong to the batch's object.
func (a *admission) release(e *entry) {
	a.count(e, -1)
	a.wake()
}

func (a *admission) count(e *entry, sign int64) {
	a.batches += int(sign)
	a.overhead += sign * e.overhead()
	a.memory.Add(sign * e.overhead())
	addTo(a.pending, streamOf(&e.Batch), sign)
	addTo(a.attempts, attempt{e.Partition, e.Header.Identity()}, sign)
	addTo(a.held, e.Connection, sign*(e.overhead()+e.recordBytes()))
}

// addTo keeps no zero in sums.
func addTo[K comparable](sums map[K]int64, key K, n int64) {
	if sums[key] += n; sums[key] == 0 {
		delete(sums, key)
	}
}

// Holds implements intake.Writer. A stopping writer may have given up runs that are still in flight.
func (w *Writer) Holds(partition protocol.TopicIDPartition, id batch.Identity) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.admission.stopping || w.admission.attempts[attempt{partition, id}] > 0 || w.fenceLateRuns(partition)
}

// Submit implements intake.Writer.
func (w *Writer) Submit(b intake.Batch) (wait <-chan struct{}, err error) {
	if len(b.TransactionalID) > math.MaxInt16 {
		return nil, protocol.Errorf(kerr.InvalidRequest, "The transactional id is longer than %d bytes.", math.MaxInt16)
	}
	return w.submit(&entry{Batch: b}, true)
}

// submit takes a batch. Its pointer goes to the leader if it is a client's.
func (w *Writer) submit(e *entry, client bool) (wait <-chan struct{}, err error) {
	if wait, err = w.reserve(e, client); wait != nil || err != nil {
		return wait, err
	}
	e.records = pool.Take(int64(len(e.Records)))
	copy(*e.records, e.Records)
	e.Records = nil

	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.refusal(&e.Batch, client); err != nil { // an earlier batch has failed during the copy
		w.admission.memory.Add(-e.recordBytes())
		w.admission.release(e)
		pool.Free(e.records)
		return nil, err
	}
	w.admission.arrivals++
	e.arrival = w.admission.arrivals
	if client {
		e.oldest = w.retries.beginsRetry(&e.Batch) || sabotage.On(sabotage.WriteOvertakesRetry)
		w.retries.resume(&e.Batch)
		w.routes.join(e)
	}
	w.addToObject(e)
	return nil, nil
}

func (w *Writer) reserve(e *entry, client bool) (wait <-chan struct{}, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.refusal(&e.Batch, client); err != nil {
		return nil, err
	}
	a := &w.admission
	limit := a.memory.Limit(w.o.MemoryBytes)
	// Slow partitions leave most of the memory to the others.
	slow := a.overhead > limit/4 && w.routes.waiting(e) >= longLane
	if a.held[e.Connection] > limit/32 { // the last eighth is for connections that send little
		limit -= limit / 8
	}
	if slow || a.memory.Held() >= limit {
		w.counts.memoryWaits++
		return a.watch(), nil
	}
	a.reserve(e)
	return nil, nil
}

// refusal returns the error of a batch that cannot be accepted.
func (w *Writer) refusal(b *intake.Batch, client bool) (err error) {
	switch {
	case w.admission.stopping:
		err = w.errStopping()
	case w.outage.err != nil:
		err = w.outage.answer
	case client && w.mayOvertake(b) && !sabotage.On(sabotage.WriteOvertakesRetry):
		err = produce.ErrEarlierBatch
	}
	if client {
		w.refused(b, err)
	}
	return err
}

func (w *Writer) errStopping() error {
	return protocol.Errorf(kerr.NotLeaderForPartition, "Broker %d is stopping.", w.o.Broker)
}

// Bypass implements intake.Writer.
func (w *Writer) Bypass(b intake.Batch) (wait <-chan struct{}, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.admission.pending[streamOf(&b)] > 0 && !sabotage.On(sabotage.WriteOvertakesUpload):
		return w.admission.watch(), nil
	case w.mayOvertake(&b):
		w.refused(&b, produce.ErrEarlierBatch)
		return nil, produce.ErrEarlierBatch
	}
	w.retries.resume(&b)
	return nil, nil
}

// Refused implements intake.Writer.
func (w *Writer) Refused(b intake.Batch, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.refused(&b, err)
}

func (w *Writer) refused(b *intake.Batch, err error) {
	if retriable(err) {
		w.admission.arrivals++
		w.expectRetry(b, w.admission.arrivals)
	}
}

// finish gives a batch its answer, unless it has one.
func (w *Writer) finish(e *entry, r produce.Result) {
	if e.finished {
		return
	}
	e.finished, e.result = true, r
	w.finished = append(w.finished, e)
	w.admission.release(e)
	if e.lane != nil {
		w.routes.touch(e.lane)
		if retriable(r.Err) {
			w.expectRetry(&e.Batch, e.arrival)
		}
	}
}
