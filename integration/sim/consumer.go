package sim

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// consumer reads a partition from its beginning on, up to the high watermark, or with read_committed to the last stable offset.
type consumer struct {
	d   *data
	log *ledger

	isolation int8
	next      protocol.Offset
	last      protocol.LeaderEpoch // of the record before
	told      protocol.LeaderEpoch // the epoch of the leader that gave it
	leader    *node
	epoch     protocol.LeaderEpoch // in which that leads, as far as is known
	tries     int

	rack       string // "": it names no zone
	asksLeader bool   // its last fetch has ended with errAskLeader
}

func newConsumer(d *data, l *ledger, isolation int8) *consumer {
	c := &consumer{d: d, log: l, isolation: isolation, last: protocol.NoLeaderEpoch, epoch: protocol.NoLeaderEpoch}
	c.rack = d.s.diskless.anyRack()
	d.s.after(d.s.about(300*time.Millisecond), c.poll)
	return c
}

// poll asks for what comes next.
func (c *consumer) poll() {
	s := c.d.s
	c.tries++
	try := c.tries
	s.after(c.d.plan.patience, func() {
		if c.tries == try {
			c.leader = nil
			c.poll()
		}
	})
	if c.leader == nil {
		leader, epoch := c.d.locateIn(c.zone(), c.log)
		if leader == nil || epoch < c.epoch {
			return // that node knows less than the consumer has heard
		}
		c.leader, c.epoch = leader, epoch
	}
	to, o := c.leader, log.ReadOptions{From: c.next, MaxBytes: 1 << (6 + s.dice.IntN(8)), AtLeastOne: true, Isolation: c.isolation, CurrentEpoch: c.epoch, LastFetchedEpoch: c.last}
	c.d.travel(func() { c.arrive(to, try, o) })
}

func (c *consumer) arrive(to *node, try int, o log.ReadOptions) {
	r := to.replicas
	if !to.up || r == nil || to.busy(func() { c.arrive(to, try, o) }) {
		return
	}
	r.do(func() {
		var out log.ReadResult
		part, follows, err := r.replicaFor(c.rack, c.log)
		if err == nil && follows {
			err = c.readFollower(part, o, &out)
		} else if err == nil {
			err = part.Read(o, &out)
		}
		again := func() {
			if c.tries == try { // else the fetch has timed out, and must not take the load that its successor waits for
				c.arrive(to, try, o)
			}
		}
		if r.storage.waits(err, again) {
			return
		}
		var found []byte
		if out.Range.Source != nil {
			found = make([]byte, out.Range.Size)
			if _, failed := out.Range.Source.ReadAt(found, out.Range.Position); failed != nil {
				err = kerr.KafkaStorageError
			}
			out.Range.Source.Release()
		}
		if err == nil && c.log.doubtful(to) {
			err = kerr.CorruptMessage
		}
		if err == nil && !follows {
			c.log.highWatermarksNeverFall(out.Offsets.Epoch, out.Offsets.HighWatermark)
			c.log.archive.served(r.storage, o, &out)
		}
		c.d.travel(func() { c.answered(try, o, &out, found, err) })
	})
}

func (c *consumer) answered(try int, o log.ReadOptions, out *log.ReadResult, found []byte, err error) {
	s := c.d.s
	if try != c.tries {
		return
	}
	c.tries++
	if c.asksLeader {
		c.leader = nil // back to its zone
	}
	c.asksLeader = errors.Is(err, errAskLeader)
	switch {
	case c.log.deleted():
		return
	case c.skipDeleted(o, out, err):
	case errors.Is(err, kerr.OffsetOutOfRange), err == nil && out.Diverging.Found:
		if !c.log.mayLose(c.told) {
			c.log.failf("CommittedRecordsNeverChange: a consumer has read up to %d, epoch %d, and is told %v, %+v in epoch %d", o.From, o.LastFetchedEpoch, err, out.Diverging, c.epoch)
			return
		}
		c.next, c.last = 0, protocol.NoLeaderEpoch
	case err != nil:
		c.leader = nil
	default:
		limit := out.Offsets.HighWatermark
		if c.isolation > 0 {
			limit = out.Offsets.LastStable
		}
		archive, unread, gaps := c.log.archive, o.From, c.log.topic.tiered.keys > 0
		next, epoch, failed := readCommitted(found, o.From, gaps, out.Aborted, func(at protocol.Offset, e entry, dropped bool) bool {
			if at >= limit {
				c.log.failf("ReadersSeeWhatIsCommitted: offset %d is read, isolation %d; the high watermark is %d, the last stable offset %d", at, c.isolation, out.Offsets.HighWatermark, out.Offsets.LastStable)
			}
			if c.isolation > 0 {
				c.log.consumersSeeWhatWasDecided(at, e.value, dropped)
			}
			if e.told = out.Offsets.Epoch; at >= o.From {
				c.log.committedRecordsNeverChange(at, e, "is read")
				archive.wasSkipped(unread, at, e.told)
				archive.wasRead(at, e.value, e.told)
				unread = at + 1
				s.cover.RecordsRead++
			}
			return s.err == nil
		})
		if failed != nil {
			c.log.failf("ReadersGetWholeBatches: %w", failed)
		}
		archive.wasSkipped(unread, next, out.Offsets.Epoch)
		if c.next = next; epoch != protocol.NoLeaderEpoch {
			c.last, c.told = epoch, out.Offsets.Epoch // a marker's too
		}
	}
	try = c.tries
	s.after(s.about(c.pause(out)), func() {
		if c.tries == try { // else it has been rewound
			c.poll()
		}
	})
}

// recordsOf returns the records of a batch; none of a marker.
func recordsOf(b []byte, h *batch.Header) (out []placed) {
	r, err := batch.NewReader(b, 1<<20)
	if err != nil {
		return nil
	}
	defer r.Close()
	for range h.Count {
		var rec batch.Record
		if ok, err := r.Next(&rec); !ok || err != nil {
			return nil
		}
		for _, v := range rec.Headers.All() {
			rec.Value = v // of a tombstone
		}
		if len(rec.Value) != 8 {
			return nil
		}
		out = append(out, placed{rec.Offset, entry{value(binary.BigEndian.Uint64(rec.Value)), h.LeaderEpoch, -1}})
	}
	return out
}
