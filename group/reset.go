package group

// This file resets the offsets of a group that may have members. See "Resetting a running group" in DESIGN.md.

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/internal/base/tagged"
	"ottla/internal/meta/offsetreset"
	"ottla/protocol"
)

const (
	// resetFenceKey is ottla's record type for a group whose members a reset has removed. The key has the group, and
	// the value the Unix milliseconds until which such a member may still hold an old position.
	resetFenceKey = 10_001
	// resetLevel is the level of ottla.metadata from which every coordinator obeys these records.
	resetLevel = 10

	resetReason = "the group's offsets were reset"
)

// reset answers an OffsetCommit with offsetreset.Tag.
func (c *Coordinator) reset(req *kmsg.OffsetCommitRequest, done func(kmsg.Response), refuse func(error)) {
	c.write(req.Group, func(s *Shard, now time.Time) runtime.Effects {
		e, resp, err := s.reset(now, req)
		if err != nil {
			refuse(err)
			return runtime.Effects{}
		}
		return respond[kmsg.Response](e, resp, done, refuse)
	}, refuse)
}

// reset decides all of the request or, with an error, nothing.
func (s *Shard) reset(
	now time.Time, req *kmsg.OffsetCommitRequest,
) (e runtime.Effects, _ *kmsg.OffsetCommitResponse, _ error) {
	members := s.memberIDs(req.Group)
	if err := s.checkReset(now, req, len(members) > 0); err != nil {
		return e, nil, err
	}
	records, resp := s.offsets.Decide(now, req, s.settings.MaxMetadata)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return e, nil, kerr.ErrorForCode(p.ErrorCode)
			}
		}
	}
	e.Records = records
	if len(members) == 0 {
		return e, resp, nil
	}
	until := now.Add(max(rewindTime, s.consumers.LongestRebalanceTimeout(req.Group)))
	earlier, _ := s.resetFences.Get(req.Group)
	value := kind.NewValue()
	value.Int64(max(until.UnixMilli(), earlier))
	value.Tags()
	e.Records = append(e.Records, kind.Record(resetFenceKey, value.Bytes, req.Group))
	e.Committed = func() {
		s.logger.Info("reset the offsets of a running group, and removed its members",
			slog.String("group", protocol.Printable(req.Group)), slog.Int("members", len(members)))
	}
	if s.isClassic(s.typeOf(req.Group)) {
		return runtime.Join(e, s.groups.ExpelAll(now, req.Group, resetReason)), resp, nil
	}
	return runtime.Join(e, s.expel(now, req.Group, members, resetReason)), resp, nil
}

func (s *Shard) checkReset(now time.Time, req *kmsg.OffsetCommitRequest, hasMembers bool) error {
	t := s.typeOf(req.Group)
	if t == kind.Groups(s.shares) {
		return kerr.GroupIDNotFound
	}
	if hasMembers {
		if _, err := t.Subscriptions(req.Group); err != nil { // the members are not consumers
			return err
		}
		if s.shares.Cluster().Feature(protocol.MetadataFeature) < resetLevel {
			return kerr.UnsupportedVersion
		}
	}
	return cmp.Or(s.checkSwaps(now, kind.Commit{Group: req.Group}, req.Topics), s.checkExpected(req),
		s.admitCommit(now, req))
}

// checkExpected compares the offsets that a reset expects with the latest ones.
func (s *Shard) checkExpected(req *kmsg.OffsetCommitRequest) error {
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if !tagged.Has(&p.UnknownTags, offsetreset.ExpectedTag) {
				continue
			}
			expected, valid := offsetreset.Int64(&p.UnknownTags, offsetreset.ExpectedTag)
			tp := protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			c, pending := s.offsets.Latest(req.Group, tp, t.TopicID)
			atLogStart := c.AtStart && c.Offset == 0 && expected >= 0 // OffsetFetch has shown the log start offset
			switch {
			case !valid:
				return kerr.InvalidRequest
			case pending:
				return kerr.UnstableOffsetCommit
			case int64(c.Offset) != expected && !atLogStart:
				return offsetreset.ErrMoved
			}
		}
	}
	return nil
}

func (s *Shard) applyResetFence(r runtime.Record) error {
	until, err := kind.DecodeValue(r.Value, func(r *kind.Reader) int64 { return r.Int64() })
	if err != nil {
		return err
	}
	if group := keyReader(r).String(); until == nil {
		s.resetFences.Delete(group)
	} else {
		s.resetFences.Set(group, *until)
	}
	return nil
}

// wasJustReset reports whether a member of the group may still hold a position from before a reset.
func (s *Shard) wasJustReset(now time.Time, group string) bool {
	until, found := s.resetFences.Get(group)
	return found && now.UnixMilli() < until
}

// expireResetFences returns the tombstones of some fences that have ended or whose group is gone. The next periodic
// check gets the others.
func (s *Shard) expireResetFences(now time.Time) []runtime.Record {
	var tombstones []runtime.Record
	for _, group := range kind.SortedKeys(s.resetFences) {
		if !s.wasJustReset(now, group) || !s.typeOf(group).Has(group) {
			tombstones = append(tombstones, kind.Record(resetFenceKey, nil, group))
		}
	}
	some, _ := atMost(tombstones)
	return some
}
