package streams

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// task is one partition of a subtopology: the unit of assignment.
type task struct {
	subtopology string
	partition   int32
}

// String is the name that Kafka Streams logs, such as "0_1".
func (t task) String() string { return t.subtopology + "_" + strconv.Itoa(int(t.partition)) }

func compareTasks(a, b task) int {
	return cmp.Or(strings.Compare(a.subtopology, b.subtopology), cmp.Compare(a.partition, b.partition))
}

// role is what a member does with a task.
type role int8

const (
	active  role = iota // processes its records
	standby             // keeps a copy of its state
	warmup              // builds such a copy; the assignor hands out none, but Kafka's records may have them
)

// roles is the order of the task lists in requests, responses and records.
var roles = [...]role{active, standby, warmup}

// duty is a task in a role.
type duty struct {
	task
	role role
	// epoch is the member epoch at which an active task was granted (KIP-1251). It is 0 for other
	// roles, and in a target assignment.
	epoch int32
}

func (d duty) String() string {
	return d.task.String() + [...]string{active: "", standby: " (standby)", warmup: " (warm-up)"}[d.role]
}

func compareDuties(a, b duty) int {
	return cmp.Or(cmp.Compare(a.role, b.role), compareTasks(a.task, b.task))
}

// assignment is a set of duties, sorted by role and task. It is never modified once it is built.
type assignment []duty

// newAssignment sorts duties in place and drops repeated ones.
func newAssignment(duties []duty) assignment {
	if len(duties) == 0 {
		return nil
	}
	slices.SortFunc(duties, compareDuties)
	return slices.CompactFunc(duties, func(a, b duty) bool { return compareDuties(a, b) == 0 })
}

func (a assignment) find(r role, t task) (duty, bool) {
	if at, ok := slices.BinarySearchFunc(a, duty{task: t, role: r}, compareDuties); ok {
		return a[at], true
	}
	return duty{}, false
}

func (a assignment) has(r role, t task) bool {
	_, ok := a.find(r, t)
	return ok
}

// contains, intersects and sameTasks ignore the epochs of duties.
func (a assignment) contains(b assignment) bool {
	return !slices.ContainsFunc(b, func(d duty) bool { return !a.has(d.role, d.task) })
}

func (a assignment) intersects(b assignment) bool {
	return slices.ContainsFunc(b, func(d duty) bool { return a.has(d.role, d.task) })
}

func (a assignment) sameTasks(b assignment) bool {
	return slices.EqualFunc(a, b, func(x, y duty) bool { return compareDuties(x, y) == 0 })
}

// bySubtopology cuts the duties of one role into runs of one subtopology.
func (a assignment) bySubtopology(r role) (runs []assignment) {
	for start := 0; start < len(a); {
		end := start + 1
		for end < len(a) && a[end].role == a[start].role && a[end].subtopology == a[start].subtopology {
			end++
		}
		if a[start].role == r {
			runs = append(runs, a[start:end])
		}
		start = end
	}
	return runs
}

func (a assignment) partitions() []int32 {
	out := make([]int32, len(a))
	for n, d := range a {
		out[n] = d.partition
	}
	return out
}

// taskIDs is the wire form of one role. It is never nil, because a null list means "unchanged".
func (a assignment) taskIDs(r role) []kmsg.TaskIDs {
	out := []kmsg.TaskIDs{}
	for _, run := range a.bySubtopology(r) {
		out = append(out, kmsg.TaskIDs{SubtopologyID: run[0].subtopology, Partitions: run.partitions()})
	}
	return out
}

// reportedTasks returns the task lists of a heartbeat, indexed by role.
func reportedTasks(req *kmsg.StreamsGroupHeartbeatRequest) [len(roles)][]kmsg.TaskIDs {
	return [...][]kmsg.TaskIDs{req.ActiveTasks, req.StandbyTasks, req.WarmupTasks}
}

// ownership is what a heartbeat says that its member runs.
type ownership struct {
	assignment
	known bool // false if the heartbeat leaves the tasks out
}

func ownershipOf(req *kmsg.StreamsGroupHeartbeatRequest) ownership {
	var duties []duty
	for r, list := range reportedTasks(req) {
		for _, ids := range list {
			for _, p := range ids.Partitions {
				duties = append(duties, duty{task: task{ids.SubtopologyID, p}, role: role(r)})
			}
		}
	}
	return ownership{newAssignment(duties), req.ActiveTasks != nil}
}

// mayHold reports whether the member has not shown that it runs none of the duties.
func (o ownership) mayHold(duties assignment) bool { return !o.known || o.intersects(duties) }
