package group

import (
	"context"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/consumer"
	"ottla/group/runtime"
	"ottla/internal/base/async"
	"ottla/protocol"
)

// checkConsumerProtocol returns UNSUPPORTED_VERSION, as Kafka does, while KIP-848 is switched off.
func (c *Coordinator) checkConsumerProtocol() error {
	switch {
	case !c.consumerSettings.Offered:
		return protocol.Errorf(kerr.UnsupportedVersion,
			"The consumer group protocol is disabled by group.coordinator.rebalance.protocols.")
	case c.Cluster().Feature(consumer.Feature) < 1:
		return protocol.Errorf(kerr.UnsupportedVersion, "The consumer group protocol requires level 1 of %s. "+
			"Upgrade all nodes, then run `ottla cluster finalize`.", consumer.Feature)
	}
	return nil
}

// ConsumerHeartbeat is Submit for a ConsumerGroupHeartbeat. mayDescribe limits the topics that the
// group's regular expressions match; it may be called later, from any goroutine.
func (c *Coordinator) ConsumerHeartbeat(
	client protocol.Client, req *kmsg.ConsumerGroupHeartbeatRequest, mayDescribe func(topic string) bool,
	done func(kmsg.Response),
) {
	refuse := func(err error) {
		done(&kmsg.ConsumerGroupHeartbeatResponse{
			Version: req.Version, ErrorCode: protocol.ErrorCode(err), ErrorMessage: protocol.ErrorMessage(err),
		})
	}
	err := c.checkConsumerProtocol()
	if err == nil {
		err = c.consumerSettings.Validate(req)
	}
	if err != nil {
		refuse(err)
		return
	}
	decide := func(s *Shard, now time.Time) runtime.Effects {
		if len(s.shadowed) > 0 {
			refuse(kerr.CoordinatorLoadInProgress)
			return runtime.Effects{}
		}
		out, err := s.consumers.Heartbeat(now, client, req)
		if err == nil && req.MemberEpoch >= 0 {
			if err = s.admitEffects(now, req.Group, out.Effects); err != nil && out.Resolve != nil {
				out.Resolve.Abandon()
			}
		}
		if err != nil {
			refuse(s.refusalFor(now, req.MemberEpoch, err))
			return runtime.Effects{}
		}
		if out.Resolve != nil {
			c.resolve(out.Resolve, mayDescribe)
		}
		if len(out.Effects.Records) == 0 && !out.Effects.Ordered {
			done(out.Response)
			return runtime.Effects{}
		}
		return respond[kmsg.Response](out.Effects, out.Response, done, refuse)
	}
	if req.MemberEpoch > 0 {
		c.writeLater(req.Group, decide, refuse) // under load, heartbeats share a turn
	} else {
		c.write(req.Group, decide, refuse)
	}
}

// respond extends effects so that they send resp when they are committed.
func respond[R any](e runtime.Effects, resp R, done func(R), refuse func(error)) runtime.Effects {
	return translated(runtime.Join(e, runtime.Effects{Committed: func() { done(resp) }, Failed: refuse}))
}

// maxResolutionTime bounds the matching of one group's regular expressions against all topics.
const maxResolutionTime = 30 * time.Second

// resolve matches a group's regular expressions in the background, and writes the result.
func (c *Coordinator) resolve(r *consumer.Resolution, mayDescribe func(string) bool) {
	c.background(func(ctx context.Context) {
		limited, cancel := context.WithTimeout(ctx, maxResolutionTime)
		defer cancel()
		if err := r.Run(limited, mayDescribe); err != nil && ctx.Err() == nil {
			c.Logger.Warn("cannot resolve a consumer group's subscription: it keeps its previous topics",
				slog.String("group", protocol.Printable(r.Group)), slog.Any("error", err))
		}
		c.write(r.Group, func(s *Shard, now time.Time) runtime.Effects { return s.consumers.Resolved(now, r) },
			func(error) { r.Abandon() })
	})
}

// describeConsumerGroups answers a ConsumerGroupDescribe. Each group has its own error.
func (c *Coordinator) describeConsumerGroups(req *kmsg.ConsumerGroupDescribeRequest, done func(kmsg.Response)) {
	resp := req.ResponseKind().(*kmsg.ConsumerGroupDescribeResponse)
	resp.Groups = make([]kmsg.ConsumerGroupDescribeResponseGroup, len(req.Groups))
	whole := async.Gather(len(req.Groups), func() { done(resp) })
	disabled := c.checkConsumerProtocol()
	for n, id := range req.Groups {
		refuse := func(code int16, message *string) {
			g := kmsg.NewConsumerGroupDescribeResponseGroup()
			g.Group, g.ErrorCode, g.ErrorMessage = id, code, message
			resp.Groups[n] = g
		}
		if disabled != nil {
			refuse(protocol.ErrorCode(disabled), nil)
			whole()
			continue
		}
		c.describeOne(id, consumer.GroupType, func(s *Shard, committed protocol.Offset) (ok bool) {
			resp.Groups[n], ok = s.consumers.Describe(committed, id)
			return ok
		}, refuse, whole)
	}
}

// isConsumerGroup reports whether classic requests for the group go to a consumer group.
func (s *Shard) isConsumerGroup(group string) bool {
	return s.consumers.Has(group) && !s.groups.Has(group)
}
