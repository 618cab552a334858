package restore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/runtime"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

const offsetsTopic = "__consumer_offsets"

// Keys up to this version are those of committed offsets.
const commitKeyVersion = 1

type commitKey struct {
	group, topic string
	partition    int32
}

type commit struct {
	at         protocol.Offset // of the record
	key, value []byte
}

// commits follows the committed offsets in one partition of the offsets topic, as its coordinator does.
type commits struct {
	committed        map[commitKey]commit
	open             map[protocol.ProducerID]*transaction
	coordinatorEpoch int32 // the highest of any marker
}

type transaction struct {
	epoch   protocol.ProducerEpoch
	pending map[commitKey]commit
}

func newCommits() *commits {
	return &commits{committed: map[commitKey]commit{}, open: map[protocol.ProducerID]*transaction{}}
}

func (c *commits) apply(h *batch.Header, b []byte) error {
	if h.Attributes.Control() {
		return c.applyMarker(h, b)
	}
	into := c.committed
	if h.Attributes.Transactional() {
		if c.open[h.ProducerID] == nil {
			c.open[h.ProducerID] = &transaction{pending: map[commitKey]commit{}}
		}
		c.open[h.ProducerID].epoch, into = h.ProducerEpoch, c.open[h.ProducerID].pending
	}
	return eachRecord(b, func(r *batch.Record) error {
		if len(r.Key) < 2 || binary.BigEndian.Uint16(r.Key) > commitKeyVersion {
			return nil
		}
		var k kmsg.OffsetCommitKey
		if err := k.ReadFrom(r.Key); err != nil {
			return fmt.Errorf("decode the key of an offset commit: %w", err)
		}
		key := commitKey{k.Group, k.Topic, k.Partition}
		if r.Value != nil {
			into[key] = commit{at: r.Offset, key: bytes.Clone(r.Key), value: bytes.Clone(r.Value)}
			return nil
		}
		delete(c.committed, key)
		for _, t := range c.open {
			delete(t.pending, key)
		}
		return nil
	})
}

func (c *commits) applyMarker(h *batch.Header, b []byte) error {
	m, ok, err := batch.ParseMarker(b, batch.MaxDecompressed)
	if !ok {
		return err
	}
	c.coordinatorEpoch = max(c.coordinatorEpoch, m.CoordinatorEpoch)
	if t := c.open[h.ProducerID]; t != nil && m.Type == batch.MarkerCommit {
		for key, pending := range t.pending {
			if was, found := c.committed[key]; !found || pending.at > was.at {
				c.committed[key] = pending
			}
		}
	}
	delete(c.open, h.ProducerID)
	return nil
}

// fitCommits aborts the open transactions of the offsets topic, and moves the committed offsets to where
// their groups skip no new record.
func (p *plan) fitCommits(context.Context) error {
	for _, id := range inOrder(p.offsets) {
		c := p.offsets[id]
		for _, producer := range slices.Sorted(maps.Keys(c.open)) {
			if p.report.Aborted++; p.target == nil {
				continue
			}
			abort := log.TransactionEnd{
				ProducerID: producer, ProducerEpoch: c.open[producer].epoch, CoordinatorEpoch: c.coordinatorEpoch,
			}
			if err := p.target.endTransaction(p.image, id, p.restoreEpoch(id), abort); err != nil {
				return err
			}
		}
		var records []runtime.Record
		byOffset := func(a, b commitKey) int { return cmp.Compare(c.committed[a].at, c.committed[b].at) }
		for _, key := range slices.SortedFunc(maps.Keys(c.committed), byOffset) {
			r, changed, err := p.fitCommit(key, c.committed[key])
			if err != nil {
				return fmt.Errorf("the offset of group %q for %s-%d: %w", key.group, key.topic, key.partition, err)
			}
			if changed {
				records = append(records, r)
			}
		}
		if err := p.append(id, records); err != nil {
			return err
		}
	}
	return nil
}

// fitCommit returns the record that replaces a commit, if one must.
func (p *plan) fitCommit(key commitKey, c commit) (_ runtime.Record, changed bool, err error) {
	v := kmsg.OffsetCommitValue{LeaderEpoch: int32(protocol.NoLeaderEpoch)}
	if err := v.ReadFrom(c.value); err != nil {
		return runtime.Record{}, false, err
	}
	move := Move{Group: key.group, Topic: key.topic, Partition: key.partition, From: protocol.Offset(v.Offset)}
	if trashed := p.trashedOwner(key.topic, v.TopicID); trashed != nil {
		if !p.hasRecords(trashed) { // it is purged, and the offset must not pass to the next topic of that name
			return runtime.Record{Key: c.key}, true, nil
		}
		v.TopicID = trashed.ID
	}
	t := cmp.Or(p.image.TopicByID(v.TopicID), p.image.Topic(key.topic)) // the key may predate a rename by the trash
	if t == nil || int(key.partition) >= len(t.Partitions) {            // it would apply to the partition if that came again
		move.To = protocol.NoOffset
		p.report.Moved = append(p.report.Moved, move)
		return runtime.Record{Key: c.key}, true, nil
	}
	p.groups[key.group] = true
	part, exists := p.partitions[protocol.TopicIDPartition{ID: t.ID, Partition: key.partition}]
	otherTopic := v.TopicID != [16]byte{} && v.TopicID != t.ID // the coordinator ignores such a commit
	if !exists || otherTopic || move.From < 0 || part.Start < part.End && move.From <= part.End {
		return runtime.Record{}, false, nil
	}
	// The offset is beyond the end, or the partition is empty. Below the start of an empty partition,
	// auto.offset.reset=latest would skip the new records. The log does not know the commit's leader epoch.
	if move.To = part.End; move.To != move.From {
		p.report.Moved = append(p.report.Moved, move)
	}
	v.Offset, v.LeaderEpoch = int64(part.End), int32(protocol.NoLeaderEpoch)
	return runtime.Record{Key: c.key, Value: v.AppendTo(nil)}, true, nil
}
