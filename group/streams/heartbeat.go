package streams

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/internal/base/nullable"
	"ottla/protocol"
	"ottla/protocol/streamsreply"
)

// Heartbeat decides a StreamsGroupHeartbeat that has passed Validate. A join creates the group if it
// does not exist; the caller has made sure that no group of another type has the id.
//
// The response may be sent once the effects, and all earlier records, are committed. The caller adds
// that to the effects, whose own callbacks must run as well. After an error nothing has to be done.
func (gs *Groups) Heartbeat(
	now time.Time, client protocol.Client, req *kmsg.StreamsGroupHeartbeatRequest,
) (*streamsreply.Response, runtime.Effects, error) {
	g, exists := gs.groups.Get(req.Group)
	switch {
	case exists:
	case req.MemberEpoch == joinEpoch:
		g = newGroup(gs.timeline, req.Group) // stands in until the records are applied
	case req.MemberEpoch < 0:
		return nil, runtime.Effects{}, protocol.Errorf(kerr.GroupIDNotFound, "Group %s not found.", req.Group)
	default:
		return nil, runtime.Effects{}, protocol.Errorf(kerr.GroupIDNotFound, "Streams group %s not found.", req.Group)
	}
	cluster := gs.cluster()
	h := heartbeat{
		gs: gs, now: now, req: req, cluster: cluster, group: g, created: !exists, live: gs.liveOf(req.Group, cluster),
		owned: ownershipOf(req),
	}
	var resp *streamsreply.Response
	var err error
	if req.MemberEpoch < 0 {
		resp, err = h.leave()
	} else {
		resp, err = h.decide(client)
	}
	if err != nil || len(h.records) == 0 {
		return resp, runtime.Effects{}, err
	}
	live, touched := h.live, []string{req.MemberID, h.replaces}
	return resp, runtime.Effects{
		Records:   h.records,
		Committed: func() { gs.observe(now, live.id) },
		Failed:    func(error) { gs.restore(live, now, now.Add(live.settings.session), touched...) },
	}, nil
}

// heartbeat is one decision. It reads the replayed state and collects records.
type heartbeat struct {
	gs      *Groups
	now     time.Time
	req     *kmsg.StreamsGroupHeartbeatRequest
	cluster kind.Cluster
	group   *group
	created bool
	live    *liveGroup
	owned   ownership

	before, after member // the sender without and with this heartbeat
	replaces      string // the former id of a static member that returns
	layout        *layout
	reason        string // for a new group epoch; empty if none is needed
	records       []runtime.Record
	statuses      []status
}

func (h *heartbeat) write(recordType int16, member string, value []byte) {
	h.records = append(h.records, key{recordType, h.group.id, member}.record(value))
}

func (h *heartbeat) rebalanceBecause(format string, args ...any) {
	if h.reason == "" {
		h.reason = fmt.Sprintf(format, args...)
	}
}

// decide handles every heartbeat but a departure. Soft state changes only after the last check.
func (h *heartbeat) decide(client protocol.Client) (*streamsreply.Response, error) {
	if err := h.identify(); err != nil {
		return nil, err
	}
	h.updateMember(client)
	if err := h.resolveTopology(); err != nil {
		return nil, err
	}
	if h.group.members.Len() == 0 {
		h.live.delayedUntil, h.live.shutdownBy = h.now.Add(h.live.settings.initialDelay), ""
	}
	targetEpoch := h.updateTarget(h.updateEpoch())
	h.after.progress = reconciler{h.group, &h.after, h.replaces, targetEpoch, h.owned}.step()
	if !h.after.progress.equal(&h.before.progress) {
		h.write(progressRecord, h.after.id, h.after.progress.encode())
	}
	h.renewSession()
	return h.respond(), nil
}

// find returns the member that sent a heartbeat other than a join.
func (h *heartbeat) find() (*member, error) {
	req := h.req
	if req.InstanceID == nil {
		if m, ok := h.group.members.Get(req.MemberID); ok {
			return m, nil
		}
		return nil, kind.UnknownMember(req.Group, req.MemberID)
	}
	switch m := h.group.static(*req.InstanceID); {
	case m == nil:
		return nil, protocol.Errorf(kerr.UnknownMemberID, "Instance id %s is unknown.", *req.InstanceID)
	case m.id != req.MemberID:
		return nil, protocol.Errorf(kerr.FencedInstanceID,
			"Static member %s with instance id %s was fenced by member %s.", req.MemberID, *req.InstanceID, m.id)
	default:
		return m, nil
	}
}

// identify sets h.before.
func (h *heartbeat) identify() error {
	if h.req.MemberEpoch == joinEpoch {
		return h.admit()
	}
	m, err := h.find()
	if err != nil {
		return err
	}
	h.before = *m
	// The previous epoch passes if the response that raised it may have been lost.
	epoch := h.req.MemberEpoch
	if epoch == m.epoch || epoch < m.epoch && epoch == m.previousEpoch && h.owned.known &&
		m.assigned.contains(h.owned.assignment) {
		return nil
	}
	return kind.FencedEpoch(GroupType, epoch, m.epoch, "")
}

func (h *heartbeat) admit() error {
	req := h.req
	known, rejoins := h.group.members.Get(req.MemberID)
	former := h.group.static(nullable.OrEmpty(req.InstanceID))
	switch {
	case rejoins && known == former && known.epoch != staticLeaveEpoch:
		h.before = *known // the holder itself was fenced, or the response to its join was lost
	case former != nil && former.epoch != staticLeaveEpoch:
		return protocol.Errorf(kerr.UnreleasedInstanceID, "Static member %s with instance id %s cannot join the group "+
			"because the instance id is owned by %s member.", req.MemberID, *req.InstanceID, former.id)
	case former != nil:
		if rejoins && known != former {
			h.rebalanceBecause("member %s took over instance %s", req.MemberID, *req.InstanceID)
		}
		h.takeOver(former)
	case rejoins:
		h.before = *known
	case h.group.members.Len() >= h.live.settings.maxSize:
		return kind.GroupFull(GroupType, h.live.settings.maxSize)
	default:
		h.before = newMember(req.MemberID)
		h.rebalanceBecause("member %s joined", req.MemberID)
	}
	return nil
}

// takeOver moves the records of a static member that has stopped to the id that it returns with.
func (h *heartbeat) takeOver(former *member) {
	m := *former
	m.id, m.epoch, m.previousEpoch = h.req.MemberID, 0, 0
	h.before, h.replaces = m, former.id
	h.records = append(h.records, memberTombstones(h.group.id, former.id)...)
	h.write(memberRecord, m.id, m.memberInfo.encode())
	h.write(memberTargetRecord, m.id, encodeTarget(m.target))
	h.write(progressRecord, m.id, m.progress.encode())
}

// updateMember sets h.after. A field that the heartbeat leaves out keeps its value.
func (h *heartbeat) updateMember(client protocol.Client) {
	req, m := h.req, h.before
	m.clientID, m.clientHost = client.ID, client.Host
	m.instance, m.rack = nullable.Or(req.InstanceID, m.instance), nullable.Or(req.RackID, m.rack)
	m.process = nullable.Or(req.ProcessID, m.process)
	if req.RebalanceTimeoutMillis != -1 {
		m.rebalanceTimeoutMs = req.RebalanceTimeoutMillis
	}
	if req.Topology != nil {
		m.topologyEpoch, m.endpoint = req.Topology.Epoch, endpoint{}
	}
	if e := req.UserEndpoint; e != nil {
		m.endpoint = endpoint{true, e.Host, e.Port}
	}
	if req.ClientTags != nil {
		m.tags = nil
		for _, tag := range req.ClientTags {
			m.tags = append(m.tags, keyValue{tag.Key, tag.Value})
		}
		sortPairs(m.tags)
	}
	if h.after = m; m.memberInfo.equal(&h.before.memberInfo) {
		return
	}
	h.write(memberRecord, m.id, m.memberInfo.encode())
	if req.InstanceID == nil || !m.samePlacement(&h.before.memberInfo) {
		h.rebalanceBecause("member %s changed its metadata", m.id)
	}
}

// resolveTopology sets h.layout. The first member's topology becomes the group's.
func (h *heartbeat) resolveTopology() (err error) {
	t := h.group.header.Get().topology
	switch sent := h.req.Topology; {
	case sent == nil && t == nil: // the load skipped the record, so the member has to send it again
		return protocol.Errorf(kerr.FencedMemberEpoch, "The group has no topology. The member must rejoin.")
	case sent == nil:
	case t == nil:
		t = newTopology(sent.Epoch, sent.Subtopologies)
		h.write(topologyRecord, "", t.encode())
	case sent.Epoch >= t.epoch && !bytes.Equal(newTopology(sent.Epoch, sent.Subtopologies).encode(), t.encode()):
		return kind.InvalidRequest("Topology updates are not supported yet.")
	}
	if h.after.topologyEpoch < t.epoch {
		h.statuses = append(h.statuses, *statusf(staleTopology,
			"The member's topology epoch %d is behind the group's topology epoch %d.", h.after.topologyEpoch, t.epoch))
	}
	if h.layout, err = h.live.layoutOf(t, h.cluster); err != nil || h.layout.problem != nil {
		return err
	}
	for _, d := range h.owned.assignment {
		switch tasks, ok := h.layout.tasks[d.subtopology]; {
		case h.before.holds(d), h.before.holds(duty{task: d.task, role: active}):
			// The coordinator gave it out, and its topic may since have been recreated with fewer partitions.
		case !ok:
			return kind.InvalidRequest("Subtopology %s does not exist in the topology.", d.subtopology)
		case d.partition < 0 || d.partition >= tasks:
			return kind.InvalidRequest("Task %d for subtopology %s is invalid. Number of tasks for this subtopology: %d",
				d.partition, d.subtopology, tasks)
		}
	}
	return nil
}

// updateEpoch raises the group epoch if an input of the assignor has changed, and returns it.
func (h *heartbeat) updateEpoch() int32 {
	old := nullable.Or(h.group.header.Get().info, initialInfo)
	info := groupInfo{old.epoch + 1, h.layout.hash, h.layout.validatedEpoch(), h.live.settings.assignmentParameters}
	switch {
	case info.metadataHash != old.metadataHash || info.validated != old.validated:
		h.rebalanceBecause("the topics of the topology changed")
	case !slices.Equal(info.configs, old.configs):
		h.rebalanceBecause("the group's configs changed")
	}
	if h.reason == "" {
		return old.epoch
	}
	h.live.beginRebalance(h.now, h.reason)
	h.write(groupRecord, "", info.encode())
	return info.epoch
}

// updateTarget runs the assignor if the target assignment is behind the group epoch and no delay
// holds it back. It returns the epoch of the target assignment.
func (h *heartbeat) updateTarget(groupEpoch int32) int32 {
	target := nullable.Or(h.group.header.Get().target, initialTarget)
	// A negative age means that the last coordinator's clock was ahead, which must not delay the group.
	age := h.now.Sub(time.UnixMilli(target.computedMs))
	var delay string
	switch {
	case h.now.Before(h.live.delayedUntil):
		delay = "initial rebalance delay"
	case target.epoch >= groupEpoch:
		return target.epoch
	case age >= 0 && age < h.live.settings.assignmentInterval:
		delay = "assignment interval"
	default:
		if !h.assign(groupEpoch) {
			return target.epoch
		}
		h.write(targetEpochRecord, "", targetInfo{groupEpoch, h.now.UnixMilli()}.encode())
		return groupEpoch
	}
	h.statuses = append(h.statuses, *statusf(assignmentDelayed, "Assignment delayed due to the configured %s.", delay))
	return target.epoch
}

// members returns the group's members as they are with this heartbeat, sorted by id.
func (h *heartbeat) members() []*member {
	members := slices.DeleteFunc(h.group.sortedMembers(latest), func(m *member) bool {
		return m.id == h.after.id || m.id == h.replaces
	})
	at, _ := slices.BinarySearchFunc(members, &h.after, compareMembers)
	return slices.Insert(members, at, &h.after)
}

// maxTargetBytes bounds the target records of one write.
const maxTargetBytes = 256 << 10

// unwrittenTargets is a target assignment that takes more than one write.
type unwrittenTargets struct {
	groupEpoch int32
	byMember   map[string]assignment
}

// assign writes the target assignments that change, and reports whether that was all of them. If not,
// the next heartbeat goes on. Overlapping targets in between are safe: see reconciler.free.
func (h *heartbeat) assign(groupEpoch int32) (complete bool) {
	members := h.members()
	targets := h.live.unwritten.byMember
	if h.live.unwritten.groupEpoch != groupEpoch || slices.ContainsFunc(members, func(m *member) bool {
		_, ok := targets[m.id] // a static member can change its id within an epoch
		return !ok
	}) {
		targets = h.computeTargets(members)
	}
	size := 0
	for _, m := range members {
		target := targets[m.id]
		if slices.Equal(target, m.target) && m.records&(1<<memberTargetRecord) != 0 {
			continue
		}
		if size > maxTargetBytes {
			h.live.unwritten = unwrittenTargets{groupEpoch, targets}
			return false
		}
		value := encodeTarget(target)
		h.write(memberTargetRecord, m.id, value)
		size += len(h.group.id) + len(m.id) + len(value) + 40 // with the framing of the key and the record
		if m == &h.after {
			h.after.target = target
		}
	}
	h.live.unwritten = unwrittenTargets{}
	return true
}

// computeTargets runs the assignor. The targets are empty while the topology is not ready.
func (h *heartbeat) computeTargets(members []*member) map[string]assignment {
	candidates := make([]candidate, len(members))
	for n, m := range members {
		candidates[n] = candidate{process: m.process, previous: m.target}
		if m == &h.after && h.req.TaskOffsets != nil {
			candidates[n].offsets = h.req.TaskOffsets
		} else if s := h.live.sessions[m.id]; s != nil {
			candidates[n].offsets = s.offsets
		}
	}
	targets := make(map[string]assignment, len(members))
	for n, target := range assignSticky(h.layout, candidates, h.live.settings.standbys) {
		targets[members[n].id] = target
	}
	return targets
}

func (h *heartbeat) renewSession() {
	req, l := h.req, h.live
	s := h.gs.track(l, &h.after, h.now, h.now.Add(l.settings.session))
	if h.replaces != h.after.id {
		h.gs.untrack(l, h.replaces)
	}
	if req.MemberEpoch == joinEpoch {
		s.joined = h.now
	}
	if req.TaskOffsets != nil {
		h.gs.setTaskOffsets(&s.offsets, h.knownOffsets(req.TaskOffsets))
	}
	if req.TaskEndOffsets != nil {
		h.gs.setTaskOffsets(&s.endOffsets, h.knownOffsets(req.TaskEndOffsets))
	}
	if req.ShutdownApplication {
		l.shutdownBy = cmp.Or(l.shutdownBy, req.MemberID)
	}
}

// knownOffsets copies the offsets of the topology's subtopologies, sorted by task.
func (h *heartbeat) knownOffsets(reported []kmsg.TaskOffset) (kept []kmsg.TaskOffset) {
	for _, o := range reported {
		if _, ok := h.layout.topology.inputs[o.SubtopologyID]; ok {
			kept = append(kept, kmsg.TaskOffset{SubtopologyID: o.SubtopologyID, Partition: o.Partition, Offset: o.Offset})
		}
	}
	slices.SortStableFunc(kept, func(a, b kmsg.TaskOffset) int {
		return compareTasks(task{a.SubtopologyID, a.Partition}, task{b.SubtopologyID, b.Partition})
	})
	return kept
}

// leave handles the epochs -1 and -2.
func (h *heartbeat) leave() (*streamsreply.Response, error) {
	req := h.req
	if req.ShutdownApplication { // counts even if the sender has just been fenced
		h.live.shutdownBy = cmp.Or(h.live.shutdownBy, req.MemberID)
	}
	m, err := h.find()
	if err != nil {
		return nil, err
	}
	if req.MemberEpoch == leaveEpoch {
		h.records = h.gs.remove(h.now, h.live, []*member{m}, fmt.Sprintf("member %s left", m.id))
	} else {
		// The member returns with a low epoch, so its tasks must not have higher ones.
		stopped := *m
		stopped.epoch, stopped.revoking, stopped.assigned = staticLeaveEpoch, nil, slices.Clone(m.assigned)
		for n := range stopped.assigned {
			stopped.assigned[n].epoch = 0
		}
		h.write(progressRecord, m.id, stopped.progress.encode())
		h.gs.track(h.live, &stopped, h.now, h.live.sessions[m.id].expires)
	}
	resp := newResponse(req)
	resp.MemberID, resp.MemberEpoch, resp.Status = req.MemberID, req.MemberEpoch, []status{}
	return resp, nil
}
