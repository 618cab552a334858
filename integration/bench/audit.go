package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// idBytes is the length of the id at the end of every record value of the three-node workloads.
// Ids start at 1. A record with id 0 is not tracked.
const idBytes = 8

func idOf(value []byte) uint64 { return binary.BigEndian.Uint64(value[len(value)-idBytes:]) }

func setID(value []byte, id uint64) { binary.BigEndian.PutUint64(value[len(value)-idBytes:], id) }

// position is where a record is in a topic.
type position struct {
	partition int32
	offset    int64
}

// ack is a broker's acknowledgement that the record with an id is at a position.
type ack struct {
	position
	id uint64
	at time.Time // when it arrived
}

// contents maps the positions of a topic's tracked records to their ids.
type contents map[position]uint64

func (c contents) add(r *kgo.Record) {
	if id := idOf(r.Value); id != 0 {
		c[position{r.Partition, r.Offset}] = id
	}
}

// audit returns an error unless every acknowledged record is at its acknowledged position and no
// record is stored twice.
func audit(acks []ack, stored contents) error {
	var missing []ack
	for _, a := range acks {
		if stored[a.position] != a.id {
			missing = append(missing, a)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("%d of %d acknowledged records are missing, the first at offset %d of partition %d",
			len(missing), len(acks), missing[0].offset, missing[0].partition)
	}
	distinct := make(map[uint64]bool, len(stored))
	for _, id := range stored {
		distinct[id] = true
	}
	if duplicates := len(stored) - len(distinct); duplicates > 0 {
		return fmt.Errorf("%d of %d stored records are duplicates", duplicates, len(stored))
	}
	return nil
}

// verify reads a topic from its start to its end and audits the acknowledgements against it.
func (t *testbed) verify(ctx context.Context, topic string, acks []ack) error {
	ends, err := t.endOffsets(ctx, topic)
	if err != nil {
		return err
	}
	consumer, err := t.client(kgo.ConsumeTopics(topic))
	if err != nil {
		return err
	}
	defer consumer.Close()
	stored := contents{}
	for len(ends) > 0 {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("read the topic back: %w", err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			stored.add(r)
			if r.Offset+1 >= ends[r.Partition] {
				delete(ends, r.Partition)
			}
		})
	}
	return audit(acks, stored)
}

// endOffsets returns the high watermarks of the partitions that are not empty.
func (t *testbed) endOffsets(ctx context.Context, topic string) (map[int32]int64, error) {
	ends := map[int32]int64{}
	err := poll(ctx, "the end offsets of "+topic, func() error {
		listed, err := t.admin.ListEndOffsets(ctx, topic)
		if err != nil {
			return err
		}
		listed.Each(func(o kadm.ListedOffset) {
			if o.Offset > 0 {
				ends[o.Partition] = o.Offset
			}
		})
		return listed.Error()
	})
	return ends, err
}
