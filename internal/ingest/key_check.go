package ingest

// This file keeps a producer that has outlasted a repartition from writing a key to a second partition.

import (
	"fmt"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/meta/topicrestore"
	"ottla/log/batch"
	"ottla/protocol"
)

// activeKeyCheck returns nil if the topic has no check, or if that has ended. Added partitions end it too, because
// they move the keys anyway.
func activeKeyCheck(img *image.Image, t *image.Topic) *topicrestore.KeyCheck {
	k := img.KeyCheck(t.ID)
	if k == nil || k.Partitions != len(t.Partitions) || time.Now().UnixMilli() >= k.UntilMs {
		return nil
	}
	return k
}

// Substitute returns the partition that takes a batch with acks=0. That is another one if a repartition has just
// removed the named one: the producer would not learn of a refusal, which also ends its connection.
func (t *Topic) Substitute(partition int32) int32 {
	if t.keys == nil || int(partition) < t.keys.Partitions {
		return partition
	}
	return partition % int32(t.keys.Partitions)
}

// keyChecker checks a record's key before its schema.
type keyChecker struct {
	*topicrestore.KeyCheck
	partition int32
	next      batch.Checker // may be nil
}

// Check implements batch.Checker.
func (c *keyChecker) Check(key, value []byte, headers batch.Headers) error {
	if c.isPlacedByFormerNumber(key) {
		const rule = "the topic was just repartitioned, and the key belongs in another partition"
		return &protocol.RuleError{Rule: rule, Err: fmt.Errorf("%s; restart the producer, so that it learns of the %d "+
			"partitions, and check that it places keys as the partitioner %s does", rule, c.Partitions, c.Partitioner)}
	}
	if c.next == nil {
		return nil
	}
	return c.next.Check(key, value, headers)
}

func (c *keyChecker) isPlacedByFormerNumber(key []byte) bool {
	kind := c.Partitioner
	if !kind.Places(key) || kind.Partition(key, c.Partitions) == c.partition {
		return false
	}
	return slices.ContainsFunc(c.Former, func(former int) bool { return kind.Partition(key, former) == c.partition })
}
