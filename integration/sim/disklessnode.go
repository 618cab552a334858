package sim

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/diskless/sweep"
	"ottla/internal/storage/diskless/write"
	"ottla/internal/storage/tier"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

// disklessNode is a node's part in diskless topics, from one start to the next crash. It wires the production
// packages as internal/storage does, with models of the relay, the journal and the transaction coordinator.
type disklessNode struct {
	*storage
	shared  *shared.Cache
	writer  *write.Writer
	sweeper *sweep.Sweeper
	reader  *tier.FollowerReader

	writerAt time.Time // of the writer's next planned step
}

const (
	// callPatience is the deadline of a call to another broker.
	callPatience = 500 * time.Millisecond
	// maxCallDelay is long enough for the sweep to delete the objects of the pointers in a call.
	maxCallDelay = 4 * time.Second
	metadataPoll = 10 * time.Millisecond
)

func newDisklessNode(st *storage) *disklessNode {
	s, n, d := st.s, st.r.n, st.s.diskless
	if d == nil {
		return nil
	}
	dn, logger := &disklessNode{storage: st}, s.logger().With("node", n.number)
	applied, settings := func() *image.Image { return n.controller.image }, func() config.Values { return d.settings }
	dn.shared = shared.NewCache(shared.Options{Bucket: st, Bytes: d.plan.cacheBytes, Go: st.start, Logger: logger})
	dn.reader = tier.NewFollowerReader(tier.FollowerOptions{
		Excerpt: st.excerpt, Cache: st.cache, Go: st.start,
		DeleteDelay: func() time.Duration { return s.plan.tiers.deleteDelay },
	})
	dn.writer = write.New(write.Options{
		Broker: n.id, Bucket: st, Owner: st, Image: applied, Settings: settings, Go: st.start, Logger: logger,
		MemoryBytes: d.plan.memoryBytes, FirstSerial: s.dice.Uint64(), Cache: dn.shared.Add,
		Leader: dn.leader, Enlist: dn.enlist, Call: dn.callWriter,
	})
	dn.sweeper = sweep.New(sweep.Options{
		Broker: n.id, Bucket: st, Owner: st, Image: applied, Settings: settings, Go: st.start, Logger: logger,
		Incarnation: n.incarnation(), RaiseEpoch: dn.raiseEpoch, Call: dn.callSweeper,
		Newest:       func() *image.Image { return st.r.manager.Newest() },
		FlushJournal: func(ctx context.Context) error { return st.request(ctx, bucket.OpList, func() {}) },
		OldestPointer: func(p protocol.TopicIDPartition, e protocol.LeaderEpoch) (batch.StorageEpoch, error) {
			return st.r.manager.OldestPointer(p, e)
		},
	})
	st.every(func() time.Duration { return storageTick }, func() {
		dn.shared.Step(time.Now())
		dn.sweeper.Step(context.Background(), time.Now())
	})
	return dn
}

// stepWriter steps the writer only when Writer.Run would, so that a missing signal shows as a lack of progress.
func (dn *disklessNode) stepWriter() {
	for dn != nil && dn.writerDue() {
		next := dn.writer.Step(context.Background(), time.Now())
		if !next.IsZero() && !next.Equal(dn.writerAt) {
			dn.s.at(dn.s.data.when(next), func() { dn.whenAwake(dn.step) })
		}
		dn.writerAt = next
	}
}

func (dn *disklessNode) writerDue() bool {
	select {
	case <-dn.writer.Due():
		return true
	default:
		return !dn.writerAt.IsZero() && !time.Now().Before(dn.writerAt)
	}
}

// whenAwake runs a function once the process is not paused, unless it has ended.
func (dn *disklessNode) whenAwake(run func()) {
	if !dn.ended() && !dn.r.n.busy(func() { dn.whenAwake(run) }) {
		run()
	}
}

// whenApplied runs a function once the process's metadata has reached an offset.
func (dn *disklessNode) whenApplied(offset protocol.Offset, run func()) {
	switch {
	case dn.ended():
	case dn.r.n.applied() >= offset:
		run()
	default:
		dn.s.after(metadataPoll, func() { dn.whenApplied(offset, run) })
	}
}

// delay is the time that a message between brokers takes.
func (d *diskless) delay() time.Duration {
	if !d.s.healed && d.s.chance(d.plan.callsLate) {
		return time.Duration(d.s.dice.Int64N(int64(maxCallDelay)))
	}
	return d.s.net.latency()
}

func (d *diskless) carry(from, to *node, arrive func()) {
	if s := d.s; s.net.cut[link{from.number, to.number}] == 0 && (s.healed || !s.chance(d.plan.callsLost)) {
		s.after(d.delay(), arrive)
	}
}

// call suspends the running job while another broker serves it. As in package relay, the callee first waits for
// the caller's metadata, and a call that has failed may still run.
func (dn *disklessNode) call(id protocol.BrokerID, serve func(*disklessNode) error) error {
	s, from, to := dn.s, dn.r.n, dn.s.nodes[id-1]
	if !to.up {
		dn.sleep(s.net.latency())
		return kerr.BrokerNotAvailable
	}
	callee, offset, deadline := to.replicas.storage.diskless, from.applied(), s.now+callPatience
	return await(dn.storage, func(done func(error)) {
		s.at(deadline, func() { done(kerr.RequestTimedOut) })
		job := func() {
			if s.now > deadline {
				s.cover.LateCalls++
			}
			err := serve(callee)
			s.diskless.carry(to, from, func() { done(err) })
		}
		s.diskless.carry(from, to, func() { callee.whenApplied(offset, func() { callee.start(job) }) })
	})
}

func (dn *disklessNode) callWriter(_ context.Context, to protocol.BrokerID, message []byte) error {
	message = slices.Clone(message)
	return dn.call(to, func(callee *disklessNode) error { return callee.writer.Serve(message) })
}

func (dn *disklessNode) callSweeper(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error) {
	var response []byte
	err := dn.call(to, func(callee *disklessNode) (err error) {
		response, err = callee.sweeper.Serve(ctx, request)
		dn.s.say("%d answers the sweep's question for %s: %s, %v", callee.r.n.number, request, response, err)
		return err
	})
	return response, err
}

func (dn *disklessNode) raiseEpoch(_ context.Context, to int32) error {
	s, committed := dn.s, protocol.Offset(dn.s.judge.end())
	s.say("%d raises the storage epoch to %d", dn.r.n.number, to)
	return await(dn.storage, func(done func(error)) {
		s.forward(dn.r.n, decide.StorageEpochRequest(to), func(_ kmsg.Response, err error) {
			dn.whenApplied(committed, func() { done(err) })
		})
	})
}

// enlist plays the coordinator. A transactional id is its producer's number.
func (dn *disklessNode) enlist(e write.Enlistment, done func([]error)) {
	s := dn.s
	number, err := strconv.Atoi(e.TransactionalID)
	s.fail(err)
	if p := s.data.producers[number]; p.id != e.ProducerID || p.pepoch != e.ProducerEpoch || p.txn.over {
		s.cover.LateBatches++
		err = kerr.InvalidTxnState
	}
	s.after(s.diskless.delay(), func() {
		dn.whenAwake(func() {
			done(slices.Repeat([]error{err}, len(e.Partitions)))
			dn.step()
		})
	})
}
