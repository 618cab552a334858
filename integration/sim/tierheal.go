package sim

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/storage/object"
	"ottla/internal/storage/tier"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

// This file has the final checks of a tiered run, and reads the files of a log that does not begin at 0.

// audit is the last pass of a partition's consumers, from the log start offset to the end.
type audit struct {
	until   protocol.Offset
	expires bool                     // retention.ms must delete all records below until
	removed map[protocol.Offset]bool // what compaction had removed below the cleaned offset when it began
}

// progress tells what tiered storage still lacks after the faults have ended and the producers are done.
func (t *tiers) progress() (err error) {
	if t == nil {
		return nil
	}
	for l := range t.ledgers() {
		if !l.deleted() {
			err = errors.Join(err, l.archive.audited())
		}
	}
	if err != nil {
		return err
	}
	return t.noObjectLeaks()
}

// audited waits until the uploads have caught up, and then until each consumer has read everything again.
func (a *archive) audited() error {
	l := a.l
	if a.audit == nil {
		if err := a.beginAudit(); err != nil {
			return err
		}
	}
	for _, c := range l.s.data.consumers {
		if c.log == l && c.next < a.audit.until {
			return fmt.Errorf("ReadersGetEveryRecord: a consumer of %s is at offset %d of %d; %s", l, c.next, a.audit.until, a)
		}
	}
	if a.audit.expires && a.expired < a.audit.until {
		return fmt.Errorf("RecordsExpire: %s has its records from offset %d to %d; %s", l, a.expired, a.audit.until, a)
	}
	return nil
}

func (a *archive) beginAudit() error {
	l, e := a.l, &a.entry
	n := l.s.nodes[l.newest().Leader-1]
	if !n.up {
		return fmt.Errorf("the leader of %s is down", l)
	}
	part, err := n.replicas.manager.Leader(l.topic.id, l.partition)
	if err != nil {
		return err
	}
	local, _, err := n.replicas.manager.ReplicaLog(l.topic.id, l.partition)
	if err != nil {
		return err
	}
	o, state := part.Offsets(), log.TierState{End: e.End, Cleaned: e.Cleaned}
	switch {
	case o.HighWatermark < o.LogEnd:
		return fmt.Errorf("%s is not committed: %+v", l, o)
	case o.LogEnd < l.kept():
		return fmt.Errorf("AcknowledgedRecordsAreKept: those of %s go up to offset %d: %+v", l, l.kept(), o)
	case l.topic.isTiered && l.hasLost() && o.LastStable < e.End:
		// The store has the marker, but this replica has diverged below the log start offset, where a follower
		// does not truncate. The transaction hangs until the leader or the operator aborts it.
		n.replicas.do(func() { l.abortHanging(part) })
		return fmt.Errorf("UploadsCatchUp: a transaction hangs in %s: %+v; %s", l, o, a)
	case l.topic.isTiered && (e.End != o.LastStable || e.Start != o.LogStart || local.TierState() != state):
		return fmt.Errorf("UploadsCatchUp: %s is at %+v; %s; %+v", l, o, a, n.replicas.storage.tier.Status())
	case l.topic.isTiered && !a.knownTo(n):
		return fmt.Errorf("UploadsCatchUp: the leader of %s has an older entry; %s", l, a)
	}
	a.onlyExpiredRecordsAreDeleted(o.LogStart, o.Epoch, "the last leader")
	a.audit = &audit{until: o.LastStable, removed: map[protocol.Offset]bool{}}
	// An open transaction keeps its whole segment.
	a.audit.expires = l.topic.tiered.retention > 0 && (l.topic.isTiered || o.LastStable == o.LogEnd)
	for at := e.Start; at < e.Cleaned && l.topic.isTiered; at++ {
		a.audit.removed[at] = a.records[at].removed
	}
	for _, c := range l.s.data.consumers {
		if c.log == l {
			c.rewind()
		}
	}
	return nil
}

// knownTo tells whether a leader's copy of the entry lists the committed objects. Until the catalog's response
// arrives, the leader serves the object that a compaction has replaced, which need not move any offset.
func (a *archive) knownTo(n *node) bool {
	var size int64
	for i := range a.entry.Ranges {
		size += a.entry.Ranges[i].Size()
	}
	id := protocol.TopicIDPartition{ID: a.l.topic.id, Partition: a.l.partition}
	return slices.ContainsFunc(n.replicas.storage.tier.Status(), func(p tier.PartitionStatus) bool {
		return p.Partition == id && p.Objects == len(a.entry.Ranges) && p.Bytes == size
	})
}

// noObjectLeaks tells why the store does not hold exactly the listed objects of the tiered topics.
func (t *tiers) noObjectLeaks() error {
	if t.store.pending > 0 {
		return errors.New("requests to the store are under way")
	}
	listed := map[string]bool{}
	for l := range t.ledgers() {
		for i := range l.archive.entry.Ranges {
			key := l.archive.key(&l.archive.entry.Ranges[i])
			if listed[key] = true; !l.topic.isTiered {
				return fmt.Errorf("NoObjectLeaks: %s is not tiered, but %s", l, l.archive)
			}
			if t.store.objects[key] == nil {
				return fmt.Errorf("ListedObjectsExist: %s is missing", key)
			}
		}
	}
	for _, key := range slices.DeleteFunc(slices.Sorted(maps.Keys(t.store.objects)), isSweepNote) {
		// The sweep spares an object at or beyond the tiered end. Only a loss leaves one there for good.
		l, _, name := t.parseKey(key)
		_, _, base, _ := object.ParseKey(key)
		if !listed[key] && !(l.topic.isTiered && l.hasLost() && base >= l.archive.entry.End) {
			return fmt.Errorf("NoObjectLeaks: %s is not listed; %s", name, l.archive)
		}
	}
	return nil
}

// localEnd returns where a node's newest segment of the partition ends, even if that is empty.
func (l *ledger) localEnd(n *node) (protocol.Offset, error) {
	dir := path.Join("data", l.String())
	list, err := n.disk.mem.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	for _, e := range slices.Backward(list) {
		name, isLog := strings.CutSuffix(e.Name(), ".log")
		base, notBase := strconv.ParseInt(name, 10, 64)
		if !isLog || notBase != nil {
			continue
		}
		end := protocol.Offset(base)
		b, err := vfs.ReadFile(n.disk.mem, path.Join(dir, e.Name()), math.MaxInt64)
		if err == nil {
			b, err = n.putBack(b, l.String(), end)
		}
		for h := new(batch.Header); batch.ParseHeader(b, h) == nil && h.Size() <= len(b); b = b[h.Size():] {
			end = h.NextOffset()
		}
		return end, err
	}
	return 0, nil
}

// comparableFiles is files, but after a loss without the batches below the replica's log start offset.
// A follower that has diverged there truncates only to the leader's log start offset, as in Kafka.
func (l *ledger) comparableFiles(n *node) ([]byte, error) {
	b, err := l.files(n)
	if err != nil || !l.hasLost() || !n.up {
		return b, err
	}
	local, _, err := n.replicas.manager.ReplicaLog(l.topic.id, l.partition)
	if err != nil {
		return nil, err
	}
	var h batch.Header
	for batch.ParseHeader(b, &h) == nil && h.Size() <= len(b) && h.NextOffset() <= local.LogStartOffset() {
		b = b[h.Size():]
	}
	return b, nil
}

// localLogsAreEqual compares the files of all replicas, as far as local retention has left them.
func (l *ledger) localLogsAreEqual() error {
	var longest []byte
	replicas, end := l.newest().Replicas, protocol.NoOffset
	for _, id := range replicas {
		b, err := l.comparableFiles(l.s.nodes[id-1])
		if err != nil {
			return err
		}
		next, err := l.localEnd(l.s.nodes[id-1])
		if err != nil {
			return err
		}
		if len(b) > len(longest) {
			b, longest = longest, b
		}
		if end >= 0 && next != end || !bytes.HasSuffix(longest, b) && !l.hasLocalGaps() {
			return fmt.Errorf("%s differs on broker %d of %v, where it ends at %d, not %d", l, id, replicas, next, end)
		}
		end = next
	}
	return nil
}
