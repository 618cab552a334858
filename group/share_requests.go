package group

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/group/share"
	"ottla/internal/base/async"
	"ottla/protocol"
)

// maxJoinWait is how long the response to a join waits for the member's first partitions to be
// initialized. Without the wait, a client would learn of them only at its next heartbeat.
const maxJoinWait = 2 * time.Second

// shareHeartbeat answers a ShareGroupHeartbeat.
func (c *Coordinator) shareHeartbeat(
	client protocol.Client, req *kmsg.ShareGroupHeartbeatRequest, done func(kmsg.Response),
) {
	refuse := func(err error) {
		done(&kmsg.ShareGroupHeartbeatResponse{
			Version: req.Version, ErrorCode: protocol.ErrorCode(err), ErrorMessage: protocol.ErrorMessage(err),
		})
	}
	if err := share.Validate(req); err != nil {
		refuse(err)
		return
	}
	decide := func(s *Shard, now time.Time, then func(share.Outcome)) runtime.Effects {
		if len(s.shadowed) > 0 {
			refuse(kerr.CoordinatorLoadInProgress)
			return runtime.Effects{}
		}
		out, err := s.shares.Heartbeat(now, client, req)
		if err == nil {
			err = s.admitEffects(now, req.GroupID, out.Effects)
		}
		if err != nil {
			refuse(err)
			return runtime.Effects{}
		}
		return respond(out.Effects, out, then, refuse)
	}
	answer := func(out share.Outcome) { done(out.Response) }
	if req.MemberEpoch > 0 {
		c.writeLater(req.GroupID, func(s *Shard, now time.Time) runtime.Effects { return decide(s, now, answer) }, refuse)
		return
	}
	// again repeats a join, unless the member has left in the meantime.
	again := func(s *Shard, now time.Time) runtime.Effects {
		if !s.shares.HasMember(req.GroupID, req.MemberID) {
			refuse(kind.UnknownMember(req.GroupID, req.MemberID))
			return runtime.Effects{}
		}
		return decide(s, now, answer)
	}
	c.write(req.GroupID, func(s *Shard, now time.Time) runtime.Effects {
		return decide(s, now, func(out share.Outcome) {
			if !out.Premature {
				answer(out)
				return
			}
			attempted := c.syncShareState(req.GroupID)
			c.shareTasks.start(maxJoinWait, func(ctx context.Context) {
				select {
				case <-attempted:
				case <-ctx.Done():
				}
				c.write(req.GroupID, again, refuse)
			}, refuse)
		})
	}, refuse)
}

// describeShareGroups answers a ShareGroupDescribe. Each group has its own error.
func (c *Coordinator) describeShareGroups(req *kmsg.ShareGroupDescribeRequest, done func(kmsg.Response)) {
	resp := req.ResponseKind().(*kmsg.ShareGroupDescribeResponse)
	resp.Groups = make([]kmsg.ShareGroupDescribeResponseGroup, len(req.GroupIDs))
	whole := async.Gather(len(req.GroupIDs), func() { done(resp) })
	for n, id := range req.GroupIDs {
		c.describeOne(id, share.GroupType, func(s *Shard, committed protocol.Offset) (ok bool) {
			resp.Groups[n], ok = s.shares.Describe(committed, id)
			return ok
		}, func(code int16, message *string) {
			g := kmsg.NewShareGroupDescribeResponseGroup()
			g.GroupID, g.ErrorCode, g.ErrorMessage = id, code, message
			resp.Groups[n] = g
		}, whole)
	}
}
