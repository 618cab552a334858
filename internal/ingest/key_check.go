package ingest

// This file keeps a producer that has outlasted a repartition from writing a key to a second partition.

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/meta/topicrestore"
	"ottla/log/batch"
	"ottla/protocol"
)

// ActiveKeyCheck returns nil if the topic has no check, or if that has ended. Added partitions end it too, because
// they move the keys anyway.
func ActiveKeyCheck(img *image.Image, t *image.Topic) *topicrestore.KeyCheck {
	k := img.KeyCheck(t.ID)
	if k == nil || k.Partitions != len(t.Partitions) || time.Now().UnixMilli() >= k.UntilMs {
		return nil
	}
	return k
}

const misplacedKeyRule = "the topic was just repartitioned, and the key belongs in another partition"

// IsMisplacedKey reports whether the check of keys has refused a batch.
func IsMisplacedKey(err error) bool {
	refused, ok := errors.AsType[*protocol.RuleError](err)
	return ok && refused.Rule == misplacedKeyRule
}

// withKeyCheck puts the topic's check of keys, if it has one, before that of schemas, which may be nil.
func (b *Batch) withKeyCheck(schemas batch.Checker) batch.Checker {
	if b.Topic.keys == nil {
		return schemas
	}
	return &keyChecker{b.Topic.keys, b.Partition, schemas}
}

type keyChecker struct {
	*topicrestore.KeyCheck
	partition int32
	next      batch.Checker // may be nil
}

// Check implements batch.Checker.
func (c *keyChecker) Check(key, value []byte, headers batch.Headers) error {
	if c.isPlacedByFormerNumber(key) {
		advice := fmt.Errorf("%s; restart the producer, so that it learns of the %d partitions, and check that it "+
			"places keys as the partitioner %s does", misplacedKeyRule, c.Partitions, c.Partitioner)
		return &protocol.RuleError{Rule: misplacedKeyRule, Err: advice}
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
