package streams

// reconciler moves one member a step towards its target assignment.
type reconciler struct {
	group       *group
	member      *member // with the latest target
	replaces    string  // the id that a static member had until this heartbeat
	targetEpoch int32
	owned       ownership
}

// step returns the member's progress after the heartbeat.
func (r reconciler) step() progress {
	switch m := r.member; {
	case m.reconciled(r.targetEpoch):
		return m.progress
	case m.state != unrevoked:
		return r.advance(m.epoch)
	case r.owned.mayHold(m.revoking):
		return m.progress
	default:
		// A target that takes several writes changes before its epoch does, so the member may have that epoch.
		return r.advance(min(m.epoch+1, r.targetEpoch))
	}
}

// advance first takes away what the member must not keep, at revokeEpoch. Only a member with nothing
// left to give up gets the target's epoch, and with it those of its new tasks that are free.
func (r reconciler) advance(revokeEpoch int32) progress {
	m := r.member
	var kept, revoking, granted, promoted []duty
	for _, d := range m.assigned {
		switch {
		case m.target.has(d.role, d.task):
			kept = append(kept, d)
		case d.role != active && m.target.has(active, d.task):
			promoted = append(promoted, d) // keeps its state warm until the active task is granted
		default:
			revoking = append(revoking, d)
		}
	}
	state := stable
	for _, d := range m.target {
		switch {
		case m.assigned.has(d.role, d.task):
		case !r.free(d):
			state = unreleased
		case d.role == active:
			granted = append(granted, duty{d.task, active, r.targetEpoch})
		case m.assigned.has(active, d.task):
			kept = append(kept, d) // demoted in one step, so that the client keeps its state store
		default:
			granted = append(granted, d)
		}
	}
	if len(revoking) > 0 && r.owned.mayHold(revoking) {
		return progress{revokeEpoch, m.epoch, unrevoked, newAssignment(append(kept, promoted...)), revoking}
	}
	for _, d := range promoted {
		if !assignment(granted).has(active, d.task) {
			kept = append(kept, d)
		}
	}
	return progress{r.targetEpoch, m.epoch, state, newAssignment(append(kept, granted...)), nil}
}

// free reports whether the member may be given a duty. An active task has one holder in the group.
// Any task has one holder in a process, whose threads share a state directory.
func (r reconciler) free(d duty) bool {
	holders, _ := r.group.holders.Get(d.task)
	for _, h := range holders {
		if h.member == r.member.id || h.member == r.replaces {
			continue
		}
		other, _ := r.group.members.Get(h.member)
		if d.role == active && h.role == active || other.process == r.member.process {
			return false
		}
	}
	return true
}
