package importer

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

const offsetsTopic = "__consumer_offsets"

// maxGroupBatch bounds the decompressed size of a batch of the offsets topic, in bytes.
const maxGroupBatch = 128 << 20

// unsupportedGroups holds a warning for each type of group that ottla does not coordinate, by the key
// type of the group's metadata record in the offsets topic.
var unsupportedGroups = map[uint16]string{
	11: "share groups are not supported, and their delivery state is not used: %s",
}

// Key types up to this one are of committed offsets.
const offsetCommitKey = 1

// groupScan is what the offsets topic says.
type groupScan struct {
	unsupported map[uint16]map[string]bool    // group ids by key type
	ends        offsetTable                   // of the imported partitions
	ahead       map[commitKey]protocol.Offset // the committed offsets that are beyond those ends
}

type commitKey struct {
	group string
	tp    protocol.TopicPartition
}

// checkGroups names the groups that cannot go on as they did under Kafka.
func (j *job) checkGroups(ctx context.Context) error {
	groups := &groupScan{unsupported: map[uint16]map[string]bool{}, ends: offsetTable{},
		ahead: map[commitKey]protocol.Offset{}}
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
	for _, kind := range slices.Sorted(maps.Keys(groups.unsupported)) {
		if ids := slices.Sorted(maps.Keys(groups.unsupported[kind])); len(ids) > 0 {
			j.warn(unsupportedGroups[kind], strings.Join(ids, ", "))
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
	for _, f := range files {
		// checkLog has already reported corruption and old message formats.
		err := walkSegment(ctx, filepath.Join(dir, f.name), readBatch, func(legacyEnd) {})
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
		g.apply(r.Key, r.Value)
	}
}

// apply replays one record. Its key begins with the key type and the length of the group id.
func (g *groupScan) apply(key, value []byte) {
	if len(key) < 4 {
		return
	}
	switch kind := binary.BigEndian.Uint16(key); {
	case kind <= offsetCommitKey:
		g.applyCommit(key, value)
	case unsupportedGroups[kind] == "":
	case value == nil:
		delete(g.unsupported[kind], string(key[4:]))
	case g.unsupported[kind] == nil:
		g.unsupported[kind] = map[string]bool{string(key[4:]): true}
	default:
		g.unsupported[kind][string(key[4:])] = true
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
