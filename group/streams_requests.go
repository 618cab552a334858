package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/group/streams"
	"ottla/internal/base/async"
	"ottla/protocol"
	"ottla/protocol/streamsreply"
)

// streamsHeartbeat answers a StreamsGroupHeartbeat with a *streamsreply.Response, once the state that the
// response shows is committed.
func (c *Coordinator) streamsHeartbeat(
	client protocol.Client, req *kmsg.StreamsGroupHeartbeatRequest, done func(kmsg.Response),
) {
	refuse := func(err error) { done(streams.Refusal(req, err)) }
	if err := streams.Validate(req); err != nil {
		refuse(err)
		return
	}
	write := c.write
	if req.MemberEpoch > 0 && req.ActiveTasks == nil { // most likely it changes nothing
		write = c.writeLater
	}
	write(req.Group, func(s *Shard, now time.Time) runtime.Effects {
		resp, e, err := s.streamsHeartbeat(now, client, req)
		if err != nil {
			resp = streams.Refusal(req, s.refusalFor(now, req.MemberEpoch, err))
		}
		return translated(runtime.Join(e, runtime.Effects{Ordered: true, Committed: func() { done(resp) }, Failed: refuse}))
	}, refuse)
}

// streamsHeartbeat lets a join replace an empty classic group. The committed offsets belong to the
// group id and not to a type, so they stay.
func (s *Shard) streamsHeartbeat(
	now time.Time, client protocol.Client, req *kmsg.StreamsGroupHeartbeatRequest,
) (*streamsreply.Response, runtime.Effects, error) {
	var vacated []runtime.Record
	if t := s.typeOf(req.Group); t != s.streams && t.Has(req.Group) {
		ok := false
		// A streams group behind a classic one is about to be deleted: see findShadowed.
		if req.MemberEpoch == 0 && !s.streams.Has(req.Group) {
			vacated, ok = s.vacate(req.Group)
		}
		if !ok {
			return nil, runtime.Effects{}, kind.NotOfType(req.Group, streams.GroupType)
		}
	}
	s.fitTaskOffsets(now, req)
	resp, e, err := s.streams.Heartbeat(now, client, req)
	if err == nil && req.MemberEpoch >= 0 {
		err = s.admitEffects(now, req.Group, e)
	}
	if err != nil {
		return nil, runtime.Effects{}, err
	}
	e.Records = append(vacated, e.Records...)
	return resp, e, nil
}

// topologyNotStored is the answer to a request for a topology's description (KIP-1331), which needs a
// plug-in in Kafka.
const topologyNotStored = 1

// describeStreams answers a StreamsGroupDescribe. Each group has its own error.
func (c *Coordinator) describeStreams(req *kmsg.StreamsGroupDescribeRequest, done func(kmsg.Response)) {
	resp := req.ResponseKind().(*kmsg.StreamsGroupDescribeResponse)
	resp.Groups = make([]kmsg.StreamsGroupDescribeResponseGroup, len(req.Groups))
	whole := async.Gather(len(req.Groups), func() { done(resp) })
	for n, id := range req.Groups {
		c.describeOne(id, streams.GroupType, func(s *Shard, committed protocol.Offset) (ok bool) {
			if resp.Groups[n], ok = s.streams.Describe(committed, id); req.IncludeTopologyDescription {
				resp.Groups[n].TopologyDescriptionStatus = topologyNotStored
			}
			return ok
		}, func(code int16, message *string) {
			g := kmsg.NewStreamsGroupDescribeResponseGroup()
			g.Group, g.ErrorCode, g.ErrorMessage = id, code, message
			resp.Groups[n] = g
		}, whole)
	}
}
