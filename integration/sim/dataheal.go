package sim

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"ottla/log/vfs"
	"ottla/protocol"
)

// progress tells what the replicated part still lacks after everything has healed: every partition has a leader, all replicas in sync, and takes writes; then, with nothing written any more, all replicas have the same
// bytes.
func (d *data) progress() error {
	if d == nil {
		return nil
	}
	for _, t := range d.topics {
		for _, l := range t.logs {
			p := l.newest()
			switch {
			case l.deleted():
			case p == nil:
				return fmt.Errorf("%s does not exist", l)
			case p.Leader == protocol.NoBroker:
				return fmt.Errorf("nobody leads %s: %+v", l, *p)
			case p.Reassignment != nil:
				return fmt.Errorf("%s is still being reassigned: %+v, %+v", l, *p, *p.Reassignment)
			case len(p.ISR) < len(p.Replicas):
				return fmt.Errorf("not all replicas of %s are in sync: %+v", l, *p)
			}
		}
	}
	if !d.done {
		d.done = true
		for _, p := range d.producers {
			p.wrote = 0
		}
	}
	for _, p := range d.producers {
		if p.values != nil && !p.log.deleted() {
			return fmt.Errorf("producer %d of %s has no answer, try %d", p.number, p.log, p.tries)
		}
	}
	if err := d.s.diskless.sharedObjectsGo(); err != nil {
		return err
	}
	for _, t := range d.topics {
		for _, l := range t.logs {
			if err := l.replicasAreEqual(); err != nil {
				return err
			}
		}
	}
	if err := d.transactionsEnd(); err != nil {
		return err
	}
	return d.s.tiers.progress()
}

// replicasAreEqual compares the files of all replicas.
func (l *ledger) replicasAreEqual() error {
	if l.deleted() {
		return nil
	}
	if l.archive != nil {
		return l.localLogsAreEqual()
	}
	p := l.newest()
	var first []byte
	for n, id := range p.Replicas {
		b, err := l.files(l.s.nodes[id-1])
		if err != nil {
			return err
		}
		if n == 0 {
			first = b
		} else if !bytes.Equal(first, b) {
			return fmt.Errorf("%s has %d bytes on broker %d, and other %d on %d", l, len(first), p.Replicas[0], len(b), id)
		}
	}
	return nil
}

// files is all records that a node has of the partition and would not lose with its process: the newest may be in its redo log alone.
func (l *ledger) files(n *node) ([]byte, error) {
	segments, err := l.segments(n, 0)
	return slices.Concat(segments...), err
}

// segments is files by segment, from the one that holds an offset on.
func (l *ledger) segments(n *node, from protocol.Offset) (all [][]byte, err error) {
	dir := path.Join("data", l.String())
	list, err := n.disk.mem.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) { // a log has no directory before its first append
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, e := range slices.Backward(list) {
		name, isLog := strings.CutSuffix(e.Name(), ".log")
		base, notBase := strconv.ParseInt(name, 10, 64)
		if !isLog || notBase != nil {
			continue
		}
		b, err := vfs.ReadFile(n.disk.mem, path.Join(dir, e.Name()), math.MaxInt64)
		if err == nil {
			b, err = n.putBack(b, l.String(), protocol.Offset(base))
		}
		if err != nil {
			return nil, err
		}
		if all = append(all, b); protocol.Offset(base) <= from {
			break
		}
	}
	slices.Reverse(all)
	return all, nil
}

// judgeEnd looks at the whole of every partition: what clients were told is there.
func (d *data) judgeEnd() {
	if d == nil || d.s.err != nil || d.s.tiers != nil { // there the consumers have read everything
		return
	}
	for _, t := range d.topics {
		for _, l := range t.logs {
			l.acknowledgedRecordsAreKept()
		}
	}
}

// acknowledgedRecordsAreKept: each record that a producer was told of is at its offset in the files of all replicas (which are equal).
func (l *ledger) acknowledgedRecordsAreKept() {
	b, err := l.files(l.s.nodes[l.newest().Replicas[0]-1])
	if err != nil {
		l.failf("%w", err)
		return
	}
	epoch := l.newest().LeaderEpoch
	end, err := read(b, 0, func(at protocol.Offset, e entry) bool {
		e.told = epoch
		l.committedRecordsNeverChange(at, e, "is on all replicas")
		return l.s.err == nil
	})
	if err != nil {
		l.failf("ReplicasHoldWholeBatches: %w", err)
	}
	if known := l.kept(); end < known && l.s.err == nil {
		l.failf("AcknowledgedRecordsAreKept: they go up to offset %d, the replicas to %d", known, end)
	}
}
