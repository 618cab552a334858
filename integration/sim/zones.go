package sim

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/protocol"
	"ottla/replica"
)

// This file has the clients of a diskless run that name their zone. Each node is a rack of its own.

func (n *node) rack() string { return "rack" + strconv.Itoa(n.number) }

// anyRack returns the rack of a new client, or "".
func (d *diskless) anyRack() string {
	if d == nil || d.s.dice.IntN(4) == 0 {
		return ""
	}
	return d.s.nodes[d.s.dice.IntN(len(d.s.nodes))].rack()
}

// leaderIn returns the broker that a rack's clients take for the leader of p.
func (l *ledger) leaderIn(rack string, img *image.Image, p *image.Partition) protocol.BrokerID {
	if rack == "" || !l.topic.disklessIn(img) {
		return p.Leader
	}
	return img.ZoneLeader(p, rack)
}

// replicaFor returns the local replica if it serves a rack's clients, as their follower or as the leader.
func (r *replicas) replicaFor(rack string, l *ledger) (part *replica.Partition, follows bool, err error) {
	if img := r.n.controller.image; img != nil {
		p := img.Partition(l.topic.id, l.partition)
		follows = p != nil && p.Leader != r.n.id && l.leaderIn(rack, img, p) == r.n.id
	}
	if follows {
		part, err = r.manager.Readable(l.topic.id, l.partition)
	} else {
		part, err = r.manager.Leader(l.topic.id, l.partition)
	}
	return part, follows, err
}

// errAskLeader stands in for the call with which a zone's replica has the leader check a consumer's position.
var errAskLeader = errors.New("only the leader may tell a consumer to give up its position")

// readFollower reads as protocol/handlers does on a zone's replica.
func (c *consumer) readFollower(part *replica.Partition, o log.ReadOptions, out *log.ReadResult) error {
	if o.LastFetchedEpoch == o.CurrentEpoch {
		o.LastFetchedEpoch = protocol.NoLeaderEpoch
	}
	err := part.Read(o, out)
	if out.Diverging.Found || errors.Is(err, kerr.OffsetOutOfRange) {
		return errAskLeader
	}
	if out.Offsets.Epoch = o.CurrentEpoch; out.Range.Size > 0 {
		if c.d.s.cover.FollowerReads++; o.From < out.Offsets.LocalStart {
			c.d.s.cover.FollowerBucketReads++
		}
	}
	return err
}

// zone returns the rack in which the consumer looks for a broker. The audit of a compacted topic reads from the
// leader, because a follower may use replaced objects for a while.
func (c *consumer) zone() string {
	if c.rack == "" || c.asksLeader || c.log.archive.audit != nil && c.log.topic.tiered.keys > 0 {
		return ""
	}
	return c.rack
}

// excerpt is catalog.Client.Excerpt, with fewer ranges.
func (st *storage) excerpt(ctx context.Context, p protocol.TopicIDPartition, from protocol.Offset,
) (catalog.Entry, error) {
	e, err := st.Do(ctx, catalog.Request{Op: catalog.Describe, Partition: p})
	e.Ranges = slices.DeleteFunc(e.Ranges, func(r object.Range) bool { return r.Next <= from })
	e.Ranges = e.Ranges[:min(len(e.Ranges), 4)]
	return e, err
}
