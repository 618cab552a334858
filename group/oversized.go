package group

// This file refuses the requests of a group that are too large, and keeps the cause for `ottla group explain`, because
// most responses have room only for a code.

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/protocol"
)

const (
	maxRefusals     = 64 // groups whose last refusal a coordinator remembers
	refusalShownFor = time.Hour
	refusalLogPause = time.Minute // between two warnings about one group
)

// refusals has the last refusal of each of a few groups, oldest first. It is safe for concurrent use.
type refusals struct {
	mu   sync.Mutex
	list []refusal
}

type refusal struct {
	kind.Refusal
	group string
}

func (r *refusals) of(group string) kind.Refusal {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, known := range r.list {
		if known.group == group && time.Since(known.At) < refusalShownFor {
			return known.Refusal
		}
	}
	return kind.Refusal{}
}

// noteRefusal logs and remembers the refusal of a group's request, and returns it.
func (c *Coordinator) noteRefusal(group string, err error) error {
	r := &c.refusals
	if time.Since(r.of(group).At) < refusalLogPause {
		return err
	}
	const maxID = 256
	cause := *protocol.ErrorMessage(err)
	c.Logger.Warn("group coordinator refused a request that is too large",
		slog.String("group", protocol.Printable(group[:min(len(group), maxID)])), slog.String("cause", cause))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = slices.DeleteFunc(r.list, func(known refusal) bool { return known.group == group })
	if len(r.list) == maxRefusals {
		r.list = slices.Delete(r.list, 0, 1)
	}
	r.list = append(r.list, refusal{kind.Refusal{At: time.Now(), Cause: cause}, group})
	return err
}

func (c *Coordinator) refuseWrite(group string, code *kerr.Error, size, limit int) error {
	return c.noteRefusal(group, protocol.Errorf(code, "The group's state needs a write of %d bytes to %s, but the "+
		"limit is %d. Raise max.message.bytes of that topic, or split the group.", size, Topic, limit))
}

// refuseRecords is the runtime's Options.Oversized.
func (c *Coordinator) refuseRecords(first runtime.Record, size, limit int) error {
	return c.refuseWrite(keyReader(first).String(), kerr.GroupMaxSizeReached, size, limit)
}

// checkCommitSize refuses a commit before its records are built. Each of them repeats the group and the topic, so they
// can be far larger than the request.
func (c *Coordinator) checkCommitSize(req *kmsg.OffsetCommitRequest) error {
	const recordBytes = 96 // apart from the strings
	size := 0
	for n := range req.Topics {
		t := &req.Topics[n]
		size += len(t.Partitions) * (recordBytes + len(req.Group) + len(t.Topic))
	}
	if size <= runtime.DefaultMaxBatch {
		return nil
	}
	if limit := c.MaxWrite(); size > limit {
		return c.refuseWrite(req.Group, kerr.InvalidCommitOffsetSize, size, limit)
	}
	return nil
}
