package catalog

import (
	"bytes"
	"cmp"
	"fmt"

	"ottla/group/runtime"
	"ottla/internal/storage/object"
	"ottla/protocol"
)

// A key begins with its kind, and a value with its version. DESIGN.md has the formats.
const (
	kindEntry  = 1
	kindObject = 2

	recordVersion = 0
	// damageVersion is that of an entry which ends with its Damage.
	damageVersion = 1
)

// state is an entry with the fields that only the catalog needs.
type state struct {
	Entry
	// series counts the times that all objects were dropped. The objects of earlier series are garbage.
	series int64
	// revision counts the changes other than at the two ends of Ranges. Pages of one revision
	// fit together.
	revision int64
	// dropped is set from the collector's drop until the next claim.
	dropped bool
	// corrupt says that the replayed records do not add up to an entry. It is not stored.
	corrupt bool
}

// objectKey identifies an object, as its key in the bucket does.
type objectKey struct {
	partition protocol.TopicIDPartition
	id        object.ID
	base      protocol.Offset
}

func keyOf(p protocol.TopicIDPartition, r *object.Range) objectKey { return objectKey{p, r.ID, r.Base} }

func comparePartitions(a, b protocol.TopicIDPartition) int {
	return cmp.Or(bytes.Compare(a.ID[:], b.ID[:]), cmp.Compare(a.Partition, b.Partition))
}

func compareObjects(a, b objectKey) int {
	return cmp.Or(comparePartitions(a.partition, b.partition), cmp.Compare(a.base, b.base),
		cmp.Compare(a.id.Generation, b.id.Generation), cmp.Compare(a.id.Claim, b.id.Claim),
		cmp.Compare(a.id.Sequence, b.id.Sequence))
}

// listing is the value of an object that was added to an entry.
type listing struct {
	object.Range
	series int64
}

func entryKey(p protocol.TopicIDPartition) []byte { return putPartition([]byte{kindEntry}, p) }

func (k objectKey) encode() []byte {
	return put64(putID(putPartition([]byte{kindObject}, k.partition), k.id), k.base)
}

func entryRecord(p protocol.TopicIDPartition, s *state) runtime.Record {
	version := byte(recordVersion)
	if len(s.Damage) > 0 {
		version = damageVersion
	}
	value := put64(putHeader([]byte{version}, &s.Entry), s.series, s.revision)
	return runtime.Record{Key: entryKey(p), Value: putDamage(putBool(value, s.dropped), s.Damage)}
}

func listedRecord(p protocol.TopicIDPartition, series int64, r *object.Range) runtime.Record {
	value := put64(putBool([]byte{recordVersion}, true), series)
	return runtime.Record{Key: keyOf(p, r).encode(), Value: putRange(value, r)}
}

func garbageRecord(k objectKey) runtime.Record {
	return runtime.Record{Key: k.encode(), Value: putBool([]byte{recordVersion}, false)}
}

// record is a decoded record.
type record struct {
	kind      byte
	key       objectKey // an entry's has only the partition
	tombstone bool
	state     state // of an entry, without ranges
	listed    bool  // of an object; otherwise it is garbage
	listing   listing
}

func decodeRecord(raw runtime.Record) (record, error) {
	key, value := decoder{b: raw.Key}, decoder{b: raw.Value}
	r := record{kind: key.byte(), key: objectKey{partition: key.partition()}, tombstone: raw.Value == nil}
	if r.kind == kindObject {
		r.key.id, r.key.base = key.id(), key.offset()
	}
	if key.end() != nil || r.kind != kindEntry && r.kind != kindObject {
		return r, fmt.Errorf("%w: the key is not one that this version of ottla writes", errMalformed)
	}
	if r.tombstone {
		return r, nil
	}
	version := value.byte()
	hasDamage := r.kind == kindEntry && version == damageVersion
	if version != recordVersion && !hasDamage {
		return r, fmt.Errorf("the record has version %d, which needs a newer version of ottla", version)
	}
	if r.kind == kindEntry {
		r.state = state{Entry: value.header(), series: value.int64(), revision: value.int64(), dropped: value.bool()}
		if hasDamage {
			r.state.Damage = value.damage()
		}
	} else if r.listed = value.bool(); r.listed {
		r.listing = listing{series: value.int64(), Range: value.objectRange()}
		if keyOf(r.key.partition, &r.listing.Range) != r.key {
			value.fail()
		}
	}
	return r, value.end()
}
