package sim

import (
	"iter"
	"slices"
	"time"
)

// This file runs the blocking jobs of tiered storage as coroutines, so that the event queue alone
// decides in which order they proceed.

// job is a coroutine of one process. It runs only inside an event, and returns control in await.
type job struct {
	on    *storage
	next  func() (struct{}, bool)
	stop  func()
	yield func(struct{}) bool
}

// jobStopped unwinds a job that will never continue.
type jobStopped struct{}

// start is the option Go of the storage packages. The job begins in an event of its own, so the
// state that it was planned for may have changed by then.
func (st *storage) start(run func()) {
	s := st.s
	s.after(s.about(s.tiers.plan.startAfter), func() {
		if st.ended() {
			return
		}
		j := &job{on: st}
		j.next, j.stop = iter.Pull(func(yield func(struct{}) bool) {
			defer func() {
				if p := recover(); p != nil && p != (jobStopped{}) {
					panic(p)
				}
			}()
			j.yield = yield
			run()
		})
		s.tiers.jobs = append(s.tiers.jobs, j)
		j.resume()
	})
}

// resume runs the job until it waits or ends. A power failure inside it ends its process.
func (j *job) resume() {
	st := j.on
	if st.ended() || st.r.n.busy(j.resume) {
		return
	}
	st.r.do(func() {
		st.running = j
		if _, waits := j.next(); !waits {
			t := st.s.tiers
			t.jobs = slices.DeleteFunc(t.jobs, func(other *job) bool { return other == j })
		}
		st.running = nil
	})
}

// await suspends the running job until done is called, and returns the value of the first call.
func await[T any](st *storage, begin func(done func(T))) (result T) {
	j, answered := st.running, false
	begin(func(v T) {
		if !answered {
			answered, result = true, v
			st.s.after(0, j.resume)
		}
	})
	if !j.yield(struct{}{}) {
		panic(jobStopped{})
	}
	return result
}

// sleep suspends the running job for a time.
func (st *storage) sleep(d time.Duration) {
	await(st, func(done func(struct{})) { st.s.after(d, func() { done(struct{}{}) }) })
}

// stopJobs ends the coroutines that are left, because a synctest bubble waits for them.
func (t *tiers) stopJobs() {
	if t == nil {
		return
	}
	for _, j := range t.jobs {
		j.stop()
	}
}
