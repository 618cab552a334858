package importer

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

const offsetsTopic = "__consumer_offsets"

// maxGroupBatch bounds the decompressed size of a batch of the offsets topic, in bytes.
const maxGroupBatch = 128 << 20

// Key types up to this one are of committed offsets.
const offsetCommitKey = 1

// groupScan is what the offsets topic says.
type groupScan struct {
	ends  offsetTable                   // of the imported partitions
	ahead map[commitKey]protocol.Offset // the committed offsets that are beyond those ends
}

type commitKey struct {
	group string
	tp    protocol.TopicPartition
}

// checkGroups names the groups that cannot go on as they did under Kafka.
func (j *job) checkGroups(ctx context.Context) error {
	groups := &groupScan{ends: offsetTable{}, ahead: map[commitKey]protocol.Offset{}}
	for _, r := range j.replicas {
		groups.ends[r.tp] = r.log.end
	}
	for _, r := range j.replicas {
		if r.tp.Topic != offsetsTopic || r.dir == nil {
			continue
		}
		if err := groups.readPartition(ctx, r.path()); err != nil {
			return fmt.Errorf("reading the groups of %s: %w", r.tp, err)
		}
	}
	byName := func(a, b commitKey) int {
		return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.tp.String(), b.tp.String()))
	}
	for _, k := range slices.SortedFunc(maps.Keys(groups.ahead), byName) {
		j.warn("group %s has committed offset %d of %s, which ends at %d: reset the offset before producers "+
			"write, or the group may skip new records", k.group, groups.ahead[k], k.tp, groups.ends[k.tp])
	}
	return nil
}

func (g *groupScan) readPartition(ctx context.Context, dir string) error {
	files, err := listSegments(dir)
	if err != nil {
		return err
	}
	var buf []byte
	readBatch := func(c *segment.Cursor) (err error) {
		if buf, err = c.Batch(buf); err != nil || c.Header.Attributes.Control() || !batch.CheckCRC(buf) {
			return err // a wrong CRC is for the log's recovery to deal with
		}
		return g.readBatch(buf)
	}
	readConverted := func(_ *batch.Header, converted []byte) error { return g.readBatch(converted) }
	for _, f := range files {
		// checkLog has already reported corruption.
		err := walkSegment(ctx, filepath.Join(dir, f.name), readBatch, readConverted)
		if err != nil && !isCorruption(err) {
			return err
		}
	}
	return nil
}

func (g *groupScan) readBatch(b []byte) error {
	records, err := batch.NewReader(b, maxGroupBatch)
	if err != nil {
		return err
	}
	defer records.Close()
	var r batch.Record
	for {
		if ok, err := records.Next(&r); err != nil || !ok {
			return err
		}
		if len(r.Key) >= 2 && binary.BigEndian.Uint16(r.Key) <= offsetCommitKey {
			g.applyCommit(r.Key, r.Value)
		}
	}
}

// applyCommit notes a committed offset beyond the end of its partition. Every version of the value
// begins with the version (2 bytes) and the offset (8).
func (g *groupScan) applyCommit(key, value []byte) {
	var k kmsg.OffsetCommitKey
	if k.ReadFrom(key) != nil {
		return // the coordinator reports it when it loads the partition
	}
	id := commitKey{k.Group, protocol.TopicPartition{Topic: k.Topic, Partition: k.Partition}}
	delete(g.ahead, id)
	if end, imported := g.ends[id.tp]; imported && len(value) >= 10 {
		if offset := protocol.Offset(binary.BigEndian.Uint64(value[2:])); offset > end {
			g.ahead[id] = offset
		}
	}
}
