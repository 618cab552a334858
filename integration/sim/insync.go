package sim

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"ottla/controller/image"
	"ottla/log/batch"
	"ottla/log/redo"
	"ottla/log/vfs"
	"ottla/protocol"
)

// What replicas that are in sync have to have, whoever leads.

// serves tells whether the process that runs on a node is the one that the quorum knows, and its disk can be asked.
func (n *node) serves(b *image.Broker) bool {
	return n.up && b != nil && b.Incarnation == n.incarnation() && !n.disk.sick
}

// whoJoinsHasWhatIsCommitted: a replica that comes to be in sync holds every record that a client was told of, if it is the process that the leader has seen.
func (l *ledger) whoJoinsHasWhatIsCommitted(b *image.Broker) {
	n := l.s.nodes[b.ID-1]
	if !n.serves(b) || l.rotten(n) {
		return
	}
	if l.archive != nil {
		if end, err := l.localEnd(n); err != nil || end < l.kept() {
			l.failf("WhoJoinsHasWhatIsCommitted: node %d has records up to %d (%v), clients know of %d",
				n.number, end, err, l.kept())
		}
		return
	}
	files, err := l.files(n)
	known := l.kept()
	if err != nil && known > 0 {
		l.failf("WhoJoinsHasWhatIsCommitted: %w", err)
		return
	}
	end, err := read(files, 0, func(protocol.Offset, entry) bool { return true })
	if end < known {
		l.failf("WhoJoinsHasWhatIsCommitted: node %d has records up to %d (%v), clients know of %d", n.number, end, err, known)
	}
}

// ackedLook is how many acknowledgements there are to one for which the disks are looked at.
const ackedLook = 4

// acknowledgedRecordsAreOnAllDisks: what a producer is told of is on the disk of every replica in sync, where a power cut does not take it; unless the topic does not want that.
func (l *ledger) acknowledgedRecordsAreOnAllDisks(end protocol.Offset) {
	if l.topic.memory || end == 0 { // a marker, with no values, can be the first batch after an accepted loss
		return
	}
	img := l.s.judge.images[l.s.judge.end()]
	for _, id := range l.newest().ISR {
		n := l.s.nodes[id-1]
		if !n.serves(img.Broker(id)) || l.rotten(n) {
			continue
		}
		if has, err := l.durableEnd(n, end-1); err != nil || has < end && !l.compactedOn(n, end-1) {
			l.failf("AcknowledgedRecordsAreOnAllDisks: they go up to %d, on the disk of node %d up to %d (%v)", end, n.number, has, err)
		}
	}
}

// compactedOn reports whether a replica has a gap at an offset below its log end, and a cleaner was allowed to make it.
func (l *ledger) compactedOn(n *node, at protocol.Offset) bool {
	if l.archive == nil || !l.archive.cleanedLocally(at) {
		return false
	}
	segments, err := l.segments(n, at)
	if err != nil {
		return false
	}
	for h := range batchesOf(slices.Concat(segments...)) {
		if h.LastOffset() >= at {
			return h.BaseOffset > at
		}
	}
	return false
}

// durableEnd is where the records end that a power cut would leave, in the segment that holds an offset.
func (l *ledger) durableEnd(n *node, at protocol.Offset) (end protocol.Offset, err error) {
	dir := path.Join("data", l.String())
	list, err := n.disk.mem.ReadDir(dir)
	if err != nil {
		return 0, err
	}
	for _, e := range slices.Backward(list) {
		name, isLog := strings.CutSuffix(e.Name(), ".log")
		base, err := strconv.ParseInt(name, 10, 64)
		if !isLog || err != nil || protocol.Offset(base) > at {
			continue
		}
		end = protocol.Offset(base)
		b, ok := n.disk.mem.Durable(path.Join(dir, e.Name()))
		if !ok {
			return end, fmt.Errorf("a power cut takes %s", e.Name())
		}
		if b, err = n.putBack(b, l.String(), protocol.Offset(base)); err != nil {
			return end, err
		}
		for len(b) >= batch.HeaderSize {
			var h batch.Header
			if err := batch.ParseHeader(b, &h); err != nil || h.Size() > len(b) {
				break
			}
			end, b = h.NextOffset(), b[h.Size():]
		}
		return end, nil
	}
	if l.archive != nil { // retention has deleted the offset, or the replica has started beyond it
		return l.localEnd(n)
	}
	return 0, fmt.Errorf("there is no segment for offset %d", at)
}

// putBack is what a start after a power cut makes of the bytes that it would leave of a segment: the redo log has what is missing.
func (n *node) putBack(b []byte, folder string, base protocol.Offset) ([]byte, error) {
	left := vfs.NewMem()
	for _, name := range redo.Names {
		was, ok := n.disk.mem.Durable(path.Join("data", name))
		if !ok {
			continue
		}
		f, err := left.Create(name)
		if err == nil {
			_, err = f.WriteAt(was, 0)
		}
		if err != nil {
			return nil, err
		}
	}
	err := redo.Replay(left, ".", func(e redo.Entry) error {
		if e.Dir == folder && e.Base == base {
			b = append(b, make([]byte, max(0, int(e.Position)+len(e.Bytes)-len(b)))...)
			copy(b[e.Position:], e.Bytes)
		}
		return nil
	})
	return b, err
}
