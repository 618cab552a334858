package streams

import (
	"cmp"
	"container/heap"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// assignorName is the name of the only task assignor.
const assignorName = "sticky"

// candidate is a member as the assignor sees it.
type candidate struct {
	process  string
	previous assignment        // its last target
	offsets  []kmsg.TaskOffset // of the state that it has on disk
}

// assignSticky returns the target assignment of each candidate, in their order.
//
// The members' numbers of active tasks differ by at most one. Within that bound a task stays where it
// was, or else goes to a member that has its state. Each stateful task gets the given number of
// standbys, in processes that do not have it otherwise, as far as there are such processes.
func assignSticky(l *layout, candidates []candidate, standbys int) []assignment {
	if len(candidates) == 0 {
		return nil
	}
	var tasks, stateful []task
	for _, s := range l.topology.subtopologies {
		for p := range l.tasks[s.SubtopologyID] {
			tasks = append(tasks, task{s.SubtopologyID, p})
			if len(s.StateChangelogTopics) > 0 {
				stateful = append(stateful, task{s.SubtopologyID, p})
			}
		}
	}
	a := newSticky(candidates)
	a.assignActive(tasks)
	a.assignStandby(stateful, min(standbys, len(a.processes)-1), len(tasks))
	out := make([]assignment, len(candidates))
	for n, t := range a.threads {
		out[n] = newAssignment(t.duties)
	}
	return out
}

// thread is a member during an assignment: one stream thread of a process.
type thread struct {
	index   int
	process *process
	duties  []duty
}

type process struct {
	index   int
	threads minHeap[*thread]
	tasks   map[task]bool
}

type sticky struct {
	threads   []*thread
	processes []*process
	wasActive map[task][]*thread
	hasState  map[task][]*thread // standbys first, then others by how much of the state they have
}

func newSticky(candidates []candidate) *sticky {
	a := &sticky{wasActive: map[task][]*thread{}, hasState: map[task][]*thread{}}
	type stateCopy struct {
		thread *thread
		kmsg.TaskOffset
	}
	var copies []stateCopy
	byID := map[string]*process{}
	for n, c := range candidates {
		p := byID[c.process]
		if p == nil {
			p = &process{index: len(a.processes), tasks: map[task]bool{}, threads: minHeap[*thread]{compare: compareThreads}}
			byID[c.process], a.processes = p, append(a.processes, p)
		}
		t := &thread{index: n, process: p}
		a.threads, p.threads.items = append(a.threads, t), append(p.threads.items, t)
		for _, d := range c.previous {
			if d.role == active {
				a.wasActive[d.task] = append(a.wasActive[d.task], t)
			} else {
				a.hasState[d.task] = append(a.hasState[d.task], t)
			}
		}
		for _, o := range c.offsets {
			copies = append(copies, stateCopy{t, o})
		}
	}
	slices.SortStableFunc(copies, func(x, y stateCopy) int { return cmp.Compare(y.Offset, x.Offset) })
	for _, c := range copies {
		t := task{c.SubtopologyID, c.Partition}
		a.hasState[t] = append(a.hasState[t], c.thread)
	}
	return a
}

func (t *thread) give(task task, r role) {
	t.duties = append(t.duties, duty{task: task, role: r})
	t.process.tasks[task] = true
}

func (a *sticky) assignActive(tasks []task) {
	// Every thread gets share tasks, and `extra` threads get one more.
	share, extra := len(tasks)/len(a.threads), len(tasks)%len(a.threads)
	// A thread with too many keeps the low partitions, and so a part of each subtopology.
	slices.SortFunc(tasks, func(x, y task) int {
		return cmp.Or(cmp.Compare(x.partition, y.partition), strings.Compare(x.subtopology, y.subtopology))
	})
	for _, preferred := range []map[task][]*thread{a.wasActive, a.hasState} {
		tasks = slices.DeleteFunc(tasks, func(task task) bool {
			for _, t := range preferred[task] {
				if len(t.duties) == share && extra > 0 {
					extra--
				} else if len(t.duties) >= share {
					continue
				}
				t.give(task, active)
				return true
			}
			return false
		})
	}
	slices.SortFunc(tasks, compareTasks) // deals out each subtopology in turn
	a.giveToLeastLoaded(tasks, active)
}

func (a *sticky) assignStandby(tasks []task, copies, activeTasks int) {
	if copies == 0 {
		return
	}
	total := activeTasks + copies*len(tasks)
	share := (total + len(a.threads) - 1) / len(a.threads)
	var rest []task
	for _, task := range tasks {
		needed := copies
		for _, t := range slices.Concat(a.wasActive[task], a.hasState[task]) {
			if needed > 0 && !t.process.tasks[task] && len(t.duties) < share {
				t.give(task, standby)
				needed--
			}
		}
		for range needed {
			rest = append(rest, task)
		}
	}
	a.giveToLeastLoaded(rest, standby)
}

// giveToLeastLoaded gives each task to the thread with the fewest duties among the processes that do
// not have the task. There must be such a process.
func (a *sticky) giveToLeastLoaded(tasks []task, r role) {
	for _, p := range a.processes {
		heap.Init(&p.threads)
	}
	processes := &minHeap[*process]{items: slices.Clone(a.processes), compare: compareProcesses}
	heap.Init(processes)
	var passed []*process
	for _, task := range tasks {
		for processes.items[0].tasks[task] {
			passed = append(passed, heap.Pop(processes).(*process))
		}
		p := processes.items[0]
		p.threads.items[0].give(task, r)
		heap.Fix(&p.threads, 0)
		heap.Fix(processes, 0)
		for _, p := range passed {
			heap.Push(processes, p)
		}
		passed = passed[:0]
	}
}

func compareThreads(a, b *thread) int {
	return cmp.Or(cmp.Compare(len(a.duties), len(b.duties)), cmp.Compare(a.index, b.index))
}

// compareProcesses orders by the least loaded thread, and then by tasks per thread.
func compareProcesses(a, b *process) int {
	return cmp.Or(
		cmp.Compare(len(a.threads.items[0].duties), len(b.threads.items[0].duties)),
		cmp.Compare(len(a.tasks)*b.threads.Len(), len(b.tasks)*a.threads.Len()),
		cmp.Compare(a.index, b.index))
}

// minHeap implements heap.Interface.
type minHeap[T any] struct {
	items   []T
	compare func(a, b T) int
}

func (h *minHeap[T]) Len() int           { return len(h.items) }
func (h *minHeap[T]) Less(a, b int) bool { return h.compare(h.items[a], h.items[b]) < 0 }
func (h *minHeap[T]) Swap(a, b int)      { h.items[a], h.items[b] = h.items[b], h.items[a] }
func (h *minHeap[T]) Push(x any)         { h.items = append(h.items, x.(T)) }

func (h *minHeap[T]) Pop() any {
	last := h.items[len(h.items)-1]
	h.items = h.items[:len(h.items)-1]
	return last
}
