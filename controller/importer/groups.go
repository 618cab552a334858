package importer

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"ottla/log/batch"
	"ottla/log/segment"
)

const offsetsTopic = "__consumer_offsets"

// maxGroupBatch bounds the decompressed size of a batch of the offsets topic, in bytes.
const maxGroupBatch = 128 << 20

// unsupportedGroups holds a warning for each type of group that ottla does not coordinate, by the key
// type of the group's metadata record in the offsets topic.
var unsupportedGroups = map[uint16]string{
	3: "groups that use group.protocol=consumer keep their committed offsets, but their clients must " +
		"use group.protocol=classic: %s",
	11: "share groups are not supported, and their delivery state is not used: %s",
	17: "groups that use group.protocol=streams keep their committed offsets, but their applications must " +
		"use group.protocol=classic: %s",
}

// groupSet holds group ids by key type.
type groupSet map[uint16]map[string]bool

// checkGroups names the groups that cannot go on as they did under Kafka.
func (j *job) checkGroups(ctx context.Context) error {
	groups := groupSet{}
	for _, r := range j.replicas {
		if r.tp.Topic != offsetsTopic || r.dir == nil {
			continue
		}
		if err := groups.readPartition(ctx, r.path()); err != nil {
			return fmt.Errorf("reading the groups of %s: %w", r.tp, err)
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(groups)) {
		if ids := slices.Sorted(maps.Keys(groups[kind])); len(ids) > 0 {
			j.warn(unsupportedGroups[kind], strings.Join(ids, ", "))
		}
	}
	return nil
}

func (g groupSet) readPartition(ctx context.Context, dir string) error {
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

func (g groupSet) readBatch(b []byte) error {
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
		if len(r.Key) < 4 { // key type, and the length of the group id
			continue
		}
		kind := binary.BigEndian.Uint16(r.Key)
		switch {
		case unsupportedGroups[kind] == "":
		case r.Value == nil:
			delete(g[kind], string(r.Key[4:]))
		case g[kind] == nil:
			g[kind] = map[string]bool{string(r.Key[4:]): true}
		default:
			g[kind][string(r.Key[4:])] = true
		}
	}
}
