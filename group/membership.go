package group

import (
	"bytes"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/runtime"
	"ottla/protocol"
)

const versionOfNamedProtocol = 5 // of SyncGroup: KIP-559 makes the protocol's type and name mandatory

// maxSaid bounds, in bytes, what is kept of a member's protocols.
const maxSaid = 4 << 20

// join answers a JoinGroup: when the generation is complete, or at once with an error.
func (c *Coordinator) join(client protocol.Client, req *kmsg.JoinGroupRequest, done func(kmsg.Response)) {
	answer := func(resp *kmsg.JoinGroupResponse) {
		resp.Version = req.Version
		done(resp)
	}
	refuse := func(err error) {
		resp := kmsg.NewPtrJoinGroupResponse()
		resp.Generation, resp.MemberID, resp.ErrorCode = -1, req.MemberID, protocol.ErrorCode(err)
		answer(resp)
	}
	session := time.Duration(req.SessionTimeoutMillis) * time.Millisecond
	switch {
	case req.Group == "" || len(req.Group) > math.MaxInt16:
		refuse(kerr.InvalidGroupID)
		return
	case session < c.Settings.MinSession || session > c.Settings.MaxSession:
		refuse(kerr.InvalidSessionTimeout)
		return
	}
	if err := checkJoinStrings(req); err != nil {
		refuse(err)
		return
	}
	said := 0
	for n := range req.Protocols {
		said += len(req.Protocols[n].Name) + len(req.Protocols[n].Metadata)
	}
	if said > maxSaid {
		refuse(c.noteRefusal(req.Group, protocol.Errorf(kerr.InvalidRequest, "A member's protocol metadata has %d "+
			"bytes, but the limit is %d. Subscribe to fewer topics, or configure fewer assignors.", said, maxSaid)))
		return
	}
	for n := range req.Protocols {
		req.Protocols[n].Metadata = bytes.Clone(req.Protocols[n].Metadata)
	}
	c.write(req.Group, func(s *Shard, now time.Time) runtime.Effects {
		return translated(s.join(now, client, req, answer))
	}, refuse)
}

// checkJoinStrings refuses strings that only a flexible request can carry: a group's record has no space
// for them, and the coordinator would keep them all the same.
func checkJoinStrings(req *kmsg.JoinGroupRequest) error {
	longest := len(req.ProtocolType)
	if req.InstanceID != nil {
		longest = max(longest, len(*req.InstanceID))
	}
	for n := range req.Protocols {
		longest = max(longest, len(req.Protocols[n].Name))
	}
	if longest > math.MaxInt16 {
		return protocol.Errorf(kerr.InvalidRequest,
			"a protocol type, protocol name or instance id has %d bytes, but the limit is %d", longest, math.MaxInt16)
	}
	return nil
}

// join decides a JoinGroup. An empty group of another type gives way to a classic one.
func (s *Shard) join(
	now time.Time, client protocol.Client, req *kmsg.JoinGroupRequest, answer func(*kmsg.JoinGroupResponse),
) runtime.Effects {
	t := s.typeOf(req.Group)
	refuse := func(err error) { answer(&kmsg.JoinGroupResponse{Generation: -1, ErrorCode: protocol.ErrorCode(err)}) }
	joinsClassic := s.isClassic(t)
	if !joinsClassic {
		_, joinsClassic = t.EmptySince(req.Group)
	}
	if !joinsClassic {
		if !s.isConsumerGroup(req.Group) {
			refuse(kerr.InconsistentGroupProtocol)
			return runtime.Effects{}
		}
		e, resp, err := s.consumers.ClassicJoin(now, client, req)
		if err == nil {
			err = s.admitEffects(now, req.Group, e)
		}
		if err != nil {
			refuse(err)
			return runtime.Effects{}
		}
		return respond(e, resp, answer, refuse)
	}
	if err := s.admitClassicJoin(now, client, req); err != nil {
		refuse(err)
		return runtime.Effects{}
	}
	e := s.groups.Join(now, client, req, answer)
	if !s.isClassic(t) && len(e.Records) > 0 { // without records the join was refused
		e.Records = append(t.Delete(req.Group), e.Records...)
	}
	return e
}

// sync answers a SyncGroup: when the leader's assignment is committed, or at once with an error.
func (c *Coordinator) sync(req *kmsg.SyncGroupRequest, done func(kmsg.Response)) {
	answer := func(resp *kmsg.SyncGroupResponse) {
		resp.Version = req.Version
		done(resp)
	}
	refuse := func(err error) {
		resp := kmsg.NewPtrSyncGroupResponse()
		if resp.ErrorCode = protocol.ErrorCode(err); resp.ErrorCode == kerr.CoordinatorLoadInProgress.Code {
			resp.ErrorCode = kerr.RebalanceInProgress.Code // the member cannot wait for what the old coordinator knew: it joins anew
		}
		answer(resp)
	}
	switch {
	case req.Group == "":
		refuse(kerr.InvalidGroupID)
		return
	case req.Version >= versionOfNamedProtocol && (req.ProtocolType == nil || req.Protocol == nil):
		refuse(kerr.InconsistentGroupProtocol)
		return
	}
	for n := range req.GroupAssignment {
		req.GroupAssignment[n].MemberAssignment = bytes.Clone(req.GroupAssignment[n].MemberAssignment)
	}
	c.write(req.Group, func(s *Shard, now time.Time) runtime.Effects {
		if !s.isConsumerGroup(req.Group) {
			if err := s.admitClassicSync(now, req); err != nil {
				refuse(err)
				return runtime.Effects{}
			}
			return translated(s.groups.Sync(now, req, answer))
		}
		resp, err := s.consumers.ClassicSync(now, req)
		if err != nil {
			refuse(err)
			return runtime.Effects{}
		}
		return respond(runtime.Effects{Ordered: true}, resp, answer, refuse)
	}, refuse)
}

// heartbeat answers a Heartbeat, without the log.
func (c *Coordinator) heartbeat(req *kmsg.HeartbeatRequest, done func(kmsg.Response)) {
	answer := func(err error) {
		done(&kmsg.HeartbeatResponse{Version: req.Version, ErrorCode: protocol.ErrorCode(err)})
	}
	if req.Group == "" {
		answer(kerr.InvalidGroupID)
		return
	}
	c.touch(req.Group, func(s *Shard, now time.Time) {
		if s.isConsumerGroup(req.Group) {
			answer(s.consumers.ClassicHeartbeat(now, req))
		} else {
			answer(s.groups.Heartbeat(now, req))
		}
	}, func(err error) {
		if protocol.ErrorCode(err) == kerr.CoordinatorLoadInProgress.Code {
			err = nil // whether the member is known is not known yet: its session begins when the group is loaded
		}
		answer(err)
	})
}

// leave answers a LeaveGroup once it is committed.
func (c *Coordinator) leave(req *kmsg.LeaveGroupRequest, done func(kmsg.Response)) {
	refuse := func(err error) {
		resp := req.ResponseKind().(*kmsg.LeaveGroupResponse)
		resp.ErrorCode = protocol.ErrorCode(err)
		done(resp)
	}
	if req.Group == "" {
		refuse(kerr.InvalidGroupID)
		return
	}
	c.write(req.Group, func(s *Shard, now time.Time) runtime.Effects {
		leave := s.groups.Leave
		if s.isConsumerGroup(req.Group) {
			leave = s.consumers.ClassicLeave
		}
		e, resp := leave(now, req)
		return respond[kmsg.Response](e, resp, done, refuse)
	}, refuse)
}
