package sim

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"slices"
	"strings"

	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/diskless/write"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/protocol"
	"ottla/protocol/peer"
	"ottla/replica"
)

// This file has the invariants of pointers and shared objects.

func isShared(key string) bool { return strings.HasPrefix(key, shared.KeyPrefix) }

// tag numbers a request in the leader epoch of its pointer, which no checksum covers and the leader overwrites.
func (d *diskless) tag(h *batch.Header, q *produce) {
	h.LeaderEpoch, d.submitted = protocol.LeaderEpoch(len(d.submitted)), append(d.submitted, q)
}

// checkedLeader shows the checker each pointer that a writer appends.
type checkedLeader struct {
	*replica.Partition
	n *node
}

func (dn *disklessNode) leader(id protocol.TopicID, partition int32) (write.Partition, error) {
	part, err := dn.r.manager.Leader(id, partition)
	if err != nil {
		return nil, err
	}
	return checkedLeader{part, dn.r.n}, nil
}

func (c checkedLeader) Append(pointer []byte, acks int16, o log.AppendOptions, info *log.AppendInfo) error {
	s := c.n.s
	var h batch.Header
	s.fail(batch.ParseHeader(pointer, &h))
	q, to := s.diskless.submitted[h.LeaderEpoch], s.diskless.parse(pointer)
	q.by = c.Offsets().Epoch
	if int32(to.Object.Epoch) < c.n.controller.image.StorageEpoch()-1 {
		s.cover.PointersExpired++
	}
	if err := c.Partition.Append(pointer, acks, o, info); err != nil {
		return err
	}
	if info.Duplicate {
		s.cover.PointersRepeated++
		return nil
	}
	s.cover.RecordsAppended += len(q.values)
	s.say("%d appends %v to %s at %d: %s", c.n.number, q.values, q.log, info.BaseOffset, shared.Key(to.Object))
	q.log.epochsHaveOneHistory(c.n, q.by, info.BaseOffset, q.values)
	if original := s.diskless.resolve(pointer); !bytes.HasSuffix(original, q.records[batch.HeaderSize:]) {
		q.log.failf("PointersLeadToStoredRecords: that of %v leads to others", q.values)
	}
	q.log.referredObjectsExist(c.n, pointer, "appends")
	return nil
}

func (d *diskless) parse(pointer []byte) batch.Pointer {
	p, err := batch.ParsePointer(pointer)
	d.s.fail(err)
	return p
}

// dangles tells whether a batch is a pointer to an object that the store lacks.
func (d *diskless) dangles(h *batch.Header, b []byte) bool {
	return h.Attributes.Pointer() && d.s.tiers.store.objects[shared.Key(d.parse(b).Object)] == nil
}

// batchesOf yields the batches of b up to the first torn one, which the log of a dead node may have.
func batchesOf(b []byte) iter.Seq2[*batch.Header, []byte] {
	return func(yield func(*batch.Header, []byte) bool) {
		var h batch.Header
		for batch.ParseHeader(b, &h) == nil && h.Size() <= len(b) && batch.CheckCRC(b) && yield(&h, b[:h.Size()]) {
			b = b[h.Size():]
		}
	}
}

// resolve replaces the pointers among batches, by all that the store has ever had.
func (d *diskless) resolve(batches []byte) (resolved []byte) {
	for h, b := range batchesOf(batches) {
		if !h.Attributes.Pointer() {
			resolved = append(resolved, b...)
			continue
		}
		p, start := d.parse(b), len(resolved)
		content := d.s.tiers.store.written[shared.Key(p.Object)]
		if len(content) != int(p.ObjectSize) {
			d.s.judge.failf("PointersLeadToStoredRecords: the store has had %d bytes of %+v", len(content), p)
			return nil
		}
		resolved = append(resolved, content[p.Position:][:p.Size]...)
		if err := batch.Resolve(resolved[start:], b); err != nil {
			d.s.judge.failf("PointersLeadToStoredRecords: %w", err)
		}
	}
	return resolved
}

// referredObjectsExist: the store has the object of each pointer that a replica has from the catalog's end on.
// It returns the number of those among batches.
func (l *ledger) referredObjectsExist(n *node, batches []byte, how string) (pointers int) {
	if p := l.newest(); p == nil || !slices.Contains(p.Replicas, n.id) {
		return 0
	}
	for h, b := range batchesOf(batches) {
		if !h.Attributes.Pointer() || h.NextOffset() <= l.archive.entry.End {
			continue
		}
		pointers++
		if d := l.s.diskless; d.dangles(h, b) && !l.mayDangle(h) {
			l.failf("ReferredObjectsExist: node %d %s a pointer at offset %d to the deleted %s; %s",
				n.number, how, h.BaseOffset, shared.Key(d.parse(b).Object), l.archive)
		}
	}
	return pointers
}

// checkPointersOn applies referredObjectsExist to a node's disk, whether or not its process runs.
func (l *ledger) checkPointersOn(n *node, how string) (pointers int) {
	if l.s.diskless == nil {
		return 0
	}
	// A power failure can bring back the files below the checkpointed log start offset, but no process uses them.
	starts, err := checkpoint.ReadOffsets(n.disk.mem, "data", checkpoint.LogStarts)
	if !errors.Is(err, fs.ErrNotExist) {
		l.s.fail(err)
	}
	start := starts[protocol.TopicPartition{Topic: l.topic.name, Partition: l.partition}]
	segments, err := l.segments(n, max(start, l.archive.entry.End))
	l.s.fail(err)
	for _, b := range segments {
		pointers += l.referredObjectsExist(n, b, how)
	}
	return pointers
}

// checkCopiedPointers looks at the disk of a follower that was sent a pointer to a deleted object. It need not
// have taken it.
func (f *stream) checkCopiedPointers(reply []byte) {
	s := f.from.n.s
	portions, err := peer.ScanReplicated(reply, peer.AgeReplicateVersion)
	for p := new(peer.PartitionResponse); err == nil && portions.Next(p); {
		for h, b := range batchesOf(p.Records) {
			if s.diskless.dangles(h, b) {
				s.data.ledger(p.ID, int(p.Partition)).checkPointersOn(f.from.n, "has copied")
				break
			}
		}
	}
}

// stored is a PUT of a shared object that takes effect.
func (d *diskless) stored(by *node, key string, data []byte) {
	s, store := d.s, &d.s.tiers.store
	s.say("%s is stored by %d: %d bytes", key, by.number, len(data))
	if was, ok := store.written[key]; !ok {
		s.cover.SharedObjects++
	} else if s.cover.SharedPutTwice++; !bytes.Equal(was, data) {
		s.judge.failf("ObjectsNeverChange: %s is overwritten with other bytes", key)
	}
	store.objects[key], store.written[key] = data, data
}

// deleted is a DELETE of shared objects that takes effect.
func (d *diskless) deleted(by *node, keys []string) {
	s := d.s
	s.say("%v are deleted by %d", keys, by.number)
	for _, key := range keys {
		delete(s.tiers.store.objects, key)
	}
	if !s.healed {
		s.cover.SweptDuringFaults += len(keys)
	}
	for l := range s.tiers.ledgers() {
		for _, n := range s.nodes {
			if l.checkPointersOn(n, "has") > 0 && !n.up {
				s.cover.SweptBesideDeadReplica++
			}
		}
	}
}

// sharedObjectsGo tells of the shared objects that are left after the faults have ended and the producers are done.
func (d *diskless) sharedObjectsGo() error {
	if d == nil {
		return nil
	}
	left := slices.Collect(maps.Keys(d.s.tiers.store.objects))
	if left = slices.DeleteFunc(left, func(key string) bool { return !isShared(key) }); len(left) == 0 {
		return nil
	}
	var failures []string
	for _, n := range d.s.nodes {
		if n.up && n.replicas.storage.diskless.sweeper.Status() != nil {
			failures = append(failures, n.replicas.storage.diskless.sweeper.Status().Failure.Error)
		}
	}
	return fmt.Errorf("SharedObjectsGo: %d are left, such as %s; the sweep says %q", len(left), slices.Min(left), failures)
}
