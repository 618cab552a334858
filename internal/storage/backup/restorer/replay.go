package restorer

// This file reads the internal topics of a moment.

import (
	"bytes"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group"
	"ottla/group/offsets"
	"ottla/group/runtime"
	"ottla/group/share/state"
	"ottla/internal/meta/trash"
	"ottla/internal/storage/backup/archive"
	"ottla/log/batch"
	"ottla/log/timeline"
	"ottla/protocol"
)

// replay passes on the batches of those of the topics that the moment has, in one pass over the packs.
func (m *moment) replay(
	ctx context.Context, topics []string, visit func(protocol.TopicPartition, *batch.Header, []byte) error,
) error {
	from := map[protocol.TopicIDPartition]protocol.Offset{}
	for _, name := range topics {
		if t := m.image.Topic(name); t != nil {
			for n := range t.Partitions {
				from[protocol.TopicIDPartition{ID: t.ID, Partition: int32(n)}] = 0
			}
		}
	}
	return m.Replay(ctx, from, func(id protocol.TopicIDPartition, batches []byte) error {
		tp := protocol.TopicPartition{Topic: m.image.TopicByID(id.ID).Name, Partition: id.Partition}
		var h batch.Header
		for ; len(batches) > 0; batches = batches[h.Size():] {
			if err := batch.ParseHeader(batches, &h); err != nil {
				return err
			}
			if err := visit(tp, &h, batches[:h.Size()]); err != nil {
				return fmt.Errorf("%s-%d at offset %d: %w", tp.Topic, tp.Partition, h.BaseOffset, err)
			}
		}
		return nil
	})
}

// pastPositions has the positions in one topic, and keeps nothing of other topics. The maps are by the partition of the
// coordinator's topic.
type pastPositions struct {
	topic   protocol.TopicID
	names   map[string]bool // under which the topic's offsets are stored
	offsets map[int32]*offsets.Store
	shares  map[int32]*state.Replay
}

func readPositions(
	ctx context.Context, from *archive.Moment, topic protocol.TopicID, name string,
) (*pastPositions, error) {
	metadata, err := from.Metadata(ctx)
	if err != nil {
		return nil, err
	}
	m := &moment{Moment: from, image: metadata.Image}
	p := &pastPositions{
		topic: topic, names: map[string]bool{name: true, trash.HiddenName(topic): true},
		offsets: map[int32]*offsets.Store{}, shares: map[int32]*state.Replay{},
	}
	return p, m.replay(ctx, []string{group.Topic, state.Topic}, func(
		tp protocol.TopicPartition, h *batch.Header, whole []byte,
	) error {
		if tp.Topic == group.Topic {
			return p.addOffsets(tp.Partition, h, whole)
		}
		if p.shares[tp.Partition] == nil {
			p.shares[tp.Partition] = state.NewReplay()
		}
		return runtime.EachRecord(whole, func(at protocol.Offset, r runtime.Record) error {
			return p.shares[tp.Partition].ApplyIf(topic, at, r)
		})
	})
}

func (p *pastPositions) addOffsets(shard int32, h *batch.Header, whole []byte) error {
	if p.offsets[shard] == nil {
		p.offsets[shard] = offsets.New(timeline.New())
	}
	return group.ReplayOffsets(p.offsets[shard], h, whole, func(r runtime.Record) bool {
		var key kmsg.OffsetCommitKey
		if key.ReadFrom(r.Key) != nil {
			return true // the store reports it
		}
		if bytes.Contains(r.Value, p.topic[:]) { // the topic has had this name before a restore from the trash
			p.names[key.Topic] = true
		}
		return p.names[key.Topic]
	})
}
