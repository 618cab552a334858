package operator

// This file has the queue and the consumer group of a migration.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/groupadmin"
)

type queueModel struct {
	moved bool // a worker has run here since the mirror was created
	// The offsets whose acknowledgements were sent, and whether each was confirmed.
	doneAtSource, doneHere map[int64]bool
}

// sourceStart returns the offset below which the source has finished all jobs. A mirror copies no more than that.
func (q *queueModel) sourceStart() (start int64) {
	for q.doneAtSource[start] {
		start++
	}
	return start
}

func (h *history) createQueue() error {
	return h.command("ottla queue create "+jobsTopic, commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
		_, err := groupadmin.CreateQueue(ctx, cl, groupadmin.QueueSpec{Name: jobsTopic, Partitions: 1})
		return err
	})
}

// work finishes up to n jobs, and returns how many it has got.
func (m *migration) work(at *history, n int) (taken int) {
	q, here := &m.queue, at != m.source
	done := &q.doneAtSource
	if here {
		done, q.moved = &q.doneHere, true
	}
	if *done == nil {
		*done = map[int64]bool{}
	}
	line := fmt.Sprintf("ottla consume %s --share --count %d  # at the source: %t", jobsTopic, n, !here)
	_ = at.command(line, time.Minute, func(ctx context.Context, cl *kgo.Client) (err error) {
		w := groupadmin.JoinQueue(ctx, cl, jobsTopic, jobsTopic)
		defer func() { err = cmp.Or(err, w.Leave(ctx)) }()
		for idleSince := time.Now(); taken < n && time.Since(idleSince) < 6*time.Second; {
			var job *groupadmin.Job
			if job, err = w.Take(ctx); job == nil {
				time.Sleep(200 * time.Millisecond)
				continue
			}
			offset := job.Record.Offset
			m.note("job %d", offset)
			if (*done)[offset] || (here && !m.forced && offset < q.sourceStart()) {
				m.fail(positionsMove, "the job at offset %d is delivered again after it was finished", offset)
			}
			(*done)[offset] = w.Acknowledge(ctx, job, kgo.AckAccept) == nil
			taken, idleSince = taken+1, time.Now()
			m.trace.count("jobs finished")
		}
		return err
	})
	return taken
}

// drainQueue requires that each job has been done, apart from a rehearsal.
func (m *migration) drainQueue() {
	m.eventually(positionsMove, noticeWithin, func() error {
		open := m.openJobs()
		if len(open) > 0 {
			m.work(m.history, len(open))
		}
		if open = m.openJobs(); len(open) > 0 {
			return fmt.Errorf("the jobs at the offsets %v are not delivered", open)
		}
		return nil
	})
}

func (m *migration) openJobs() (open []int64) {
	for _, r := range m.stream(jobsTopic).records {
		_, here := m.queue.doneHere[r.offset]
		_, atSource := m.queue.doneAtSource[r.offset]
		// After a forced promotion, new jobs can get the offsets of those that only the source had.
		atSource = atSource && !(m.forced && !r.atSource && !r.copied && m.lostJobAt(r.offset))
		if r.owed() && !here && !atSource {
			open = append(open, r.offset)
		}
	}
	return open
}

func (m *migration) lostJobAt(offset int64) bool {
	return slices.ContainsFunc(m.stream(jobsTopic).records, func(r *sent) bool { return r.offset == offset && !r.owed() })
}

type groupModel struct {
	moved          bool  // it has committed here since the mirror was created
	atSource, here int64 // its latest commits; 0 if there is none
}

// commit moves the group to the end of ordersTopic.
func (m *migration) commit(at *history) {
	_, end, err := at.bounds(&topic{name: ordersTopic})
	if err != nil || end == 0 {
		return
	}
	offsets := kadm.Offsets{}
	offsets.AddOffset(ordersTopic, 0, end, -1)
	line := fmt.Sprintf("group %s commits offset %d  # at the source: %t", groupName, end, at == m.source)
	m.eventually(adviceWorks, noticeWithin, func() error {
		return at.command(line, commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
			return kadm.NewClient(cl).CommitAllOffsets(ctx, groupName, offsets)
		})
	})
	if at == m.source {
		m.group.atSource = end
	} else {
		m.group.here, m.group.moved = end, true
	}
}

// checkGroup requires that the group goes on where it has last committed, apart from a rehearsal.
func (m *migration) checkGroup() {
	var got int64
	m.eventually(adviceWorks, noticeWithin, func() error {
		return m.call(commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
			offsets, err := kadm.NewClient(cl).FetchOffsetsForTopics(ctx, groupName, ordersTopic)
			got = max(0, offsets[ordersTopic][0].At)
			return cmp.Or(err, offsets.Error())
		})
	})
	want := m.group.atSource
	if m.group.moved {
		want = m.group.here
	}
	mayLag := m.forced && !m.group.moved
	if got > want || (got < want && !mayLag) {
		m.fail(positionsMove, "group %s is at offset %d, and has last committed %d", groupName, got, want)
	}
}
