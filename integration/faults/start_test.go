//go:build faults

package faults

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/integration/faults/history"
	"ottla/log/batch"
)

// startCases are logs whose beginning goes while somebody still wants it.
func startCases() []fault {
	return []fault{
		{id: "H05", name: "retention deletes what a slow reader and a follower that was away have not read", runs: 1, run: repeat(3, outrunByRetention, "log.retention.check.interval.ms=300")},
		{id: "H06", name: "records are deleted by request, and asked for by time, while leaders die", runs: 3, run: copied(4, deletedRecords)},
	}
}

// earliest asks for the log start offset.
const earliest = -2

// outrunByRetention: the follower begins anew where its leader's log begins, and the reader is told where it is.
func outrunByRetention(c *cluster) {
	l := c.loadCopies(1, durableModes[:2], c.nodes, "segment.ms", "300", "retention.ms", "1000")
	n := c.followerOf(l, 0)
	leader := c.leader(l, 0)
	behind, err := leader.end(l.topic, 0)
	c.must(err, "log end")
	back := c.kill(n)
	c.must(poll("retention", func() bool { return c.startOf(l, 0) > behind+100 }), "past offset %d", behind)
	if _, err := leader.fetch(l.topic, 0, behind); !errors.Is(err, kerr.OffsetOutOfRange) {
		c.Errorf("a reader that wants what is gone hears %v", err)
	}
	back()
	c.inSync(l)
	if !n.logged("resetting replica") {
		c.Errorf("node %d has not begun anew\\n%s", n.number, n.tail())
	}
	c.endFrom(l)
}

// deletedRecords: nobody tells of records before the new start, whoever leads, and nothing behind it is lost.
func deletedRecords(c *cluster, l *load, _ int) {
	l.judged = true // by endFrom: the judges would miss what is deleted
	to := kadm.Offsets{}
	for p := range l.parts {
		end, err := c.leader(l, p).end(l.topic, p)
		c.must(err, "log end")
		to.AddOffset(l.topic, p, end/2, -1)
	}
	cl := c.nodes[0].client()
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	_, err := kadm.NewClient(cl).DeleteRecords(ctx, to)
	c.must(err, "delete records")
	c.did("the first half of all records is deleted")
	c.kill(c.leader(l, 0))
	to.Each(func(o kadm.Offset) {
		for _, when := range []int64{0, 1, earliest} {
			var at int64
			c.must(poll("an answer", func() bool { at, err = c.leader(l, o.Partition).at(l.topic, o.Partition, when); return err == nil }), "%v", err)
			if at < o.At {
				c.Errorf("%s-%d begins at %d, and time %d is at %d", o.Topic, o.Partition, o.At, when, at)
			}
		}
	})
}

// at is the offset of a time.
func (n *node) at(topic string, p int32, when int64) (int64, error) {
	conn, err := n.raw()
	if err != nil {
		return 0, err
	}
	return conn.offsetAt(topic, p, when)
}

// startOf is the log start offset of a partition as its leader has it.
func (c *cluster) startOf(l *load, p int32) (start int64) {
	c.Helper()
	var err error
	c.must(poll("a log start offset", func() bool { start, err = c.leader(l, p).at(l.topic, p, earliest); return err == nil }), "%s-%d: %v", l.topic, p, err)
	return start
}

// endFrom ends a load whose partitions have lost their beginnings, and demands everything that was acknowledged since then.
func (c *cluster) endFrom(l *load) {
	c.Helper()
	l.judged = true
	c.must(l.waitAcked(50), "after the faults")
	l.halt()
	v := history.Verdict{Judge: "log"}
	for p := range l.parts {
		start := c.startOf(l, p)
		have := map[int64]history.ID{}
		end, err := c.leader(l, p).end(l.topic, p)
		c.must(err, "log end")
		for from := start; from < end; {
			b, err := c.leader(l, p).fetch(l.topic, p, from)
			if errors.Is(err, kerr.OffsetOutOfRange) { // retention goes on
				start = c.startOf(l, p)
				from = max(from, start)
				continue
			}
			c.must(err, "fetch")
			next, err := follows(from, b)
			c.must(err, "%s-%d", l.topic, p)
			c.must(l.ids(p, b, have), "%s-%d", l.topic, p)
			from = next
		}
		for _, h := range l.heard {
			for _, op := range h.ops {
				if op.Partition != p || op.Outcome != history.OK || op.Offset < start {
					continue
				}
				if id, there := have[op.Offset]; !there || id != op.ID {
					v.Violations++
					v.Witnesses = append(v.Witnesses, fmt.Sprintf("lost: partition %d offset %d is %v (%v), not %v", p, op.Offset, id, there, op.ID))
				}
			}
		}
	}
	c.hear(v)
}

// ids notes which records fetched batches have.
func (l *load) ids(p int32, b []byte, have map[int64]history.ID) error {
	for len(b) > 0 {
		var h batch.Header
		if err := batch.ParseHeader(b, &h); err != nil || h.Size() > len(b) {
			return err
		}
		rd, err := batch.NewReader(b[:h.Size()], 1<<20)
		if err != nil {
			return err
		}
		var rec batch.Record
		for more := true; more; {
			if more, err = rd.Next(&rec); err != nil || !more {
				break
			}
			if have[int64(rec.Offset)], err = history.ParseValue(rec.Value, l.run, l.topic, p); err != nil {
				break
			}
		}
		rd.Close()
		if err != nil {
			return err
		}
		b = b[h.Size():]
	}
	return nil
}
