//go:build clients

package clients

// A job client has two commands. "send QUEUE JOB..." sends jobs, each of the form NAME:SECONDS. "work QUEUE TIMEOUT"
// runs one job at a time, and prints "ready" once, and "started JOB" and "finished" for each.

import (
	"bufio"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
)

// sqsWorkers are processes that work on one queue, each through the next node.
type sqsWorkers struct {
	commands []*exec.Cmd
	running  sync.WaitGroup
	events   chan string // "ready", "finished", or how a worker ended
	started  [][]string  // by worker; complete once the workers have stopped
}

func (c sqsCluster) startWorkers(t *testing.T, count int, p sqsProgram, queue, timeout string) *sqsWorkers {
	w := &sqsWorkers{events: make(chan string, 10_000), started: make([][]string, count)}
	t.Cleanup(w.running.Wait)
	for i := range count {
		var stderr strings.Builder
		cmd := c.command(t, i, p, "work", queue, timeout)
		cmd.Stderr = &stderr
		stdout, err := cmd.StdoutPipe()
		need(t, err)
		need(t, cmd.Start())
		w.commands = append(w.commands, cmd)
		w.running.Go(func() {
			for lines := bufio.NewScanner(stdout); lines.Scan(); {
				if job, ok := strings.CutPrefix(lines.Text(), "started "); ok {
					w.started[i] = append(w.started[i], job)
				} else {
					w.events <- lines.Text()
				}
			}
			w.events <- fmt.Sprintf("worker %d ended: %v\n%s", i, cmd.Wait(), &stderr)
		})
	}
	w.await(t, "ready", count)
	return w
}

func (w *sqsWorkers) await(t *testing.T, event string, count int) {
	t.Helper()
	for i := range count {
		if got := <-w.events; got != event {
			t.Fatalf("%d of %d were %s, and then: %s", i, count, event, got)
		}
	}
}

// expectEachOnce stops the workers when their queue is empty, so that no job could have come again.
func (c sqsCluster) expectEachOnce(t *testing.T, w *sqsWorkers, queue string, jobs []string) {
	t.Helper()
	w.await(t, "finished", len(jobs))
	c.call(t, 2, c.boto, "await_empty", queue)
	for _, cmd := range w.commands {
		need(t, cmd.Cancel())
	}
	w.running.Wait()
	if got := slices.Sorted(slices.Values(slices.Concat(w.started...))); !slices.Equal(got, jobs) {
		t.Errorf("%d jobs ran %d times: %v", len(jobs), len(got), got)
	}
}

// jobsOf returns jobs in sorted order.
func jobsOf(count, seconds int) (jobs []string) {
	for i := range count {
		jobs = append(jobs, fmt.Sprintf("%03d:%d", i, seconds))
	}
	return jobs
}

// burst takes longer than the visibility timeout, so a job that was locked too early would run twice.
func (c sqsCluster) burst(t *testing.T, p sqsProgram, queue string) {
	c.run(t, "queue", "create", queue, "--partitions", "3", "--lock-duration", "30s")
	workers, jobs := c.startWorkers(t, 4, p, queue, "30"), jobsOf(200, 1)
	c.call(t, 1, p, append([]string{"send", queue}, jobs...)...)
	c.expectEachOnce(t, workers, queue, jobs)
	for i, started := range workers.started {
		if len(started) < len(jobs)/10 {
			t.Errorf("worker %d got only %d of %d jobs", i, len(started), len(jobs))
		}
	}
}

// longJob outlives two timeouts beside an idle worker. Celery deletes a job as it starts; the others extend its time.
func (c sqsCluster) longJob(t *testing.T, p sqsProgram, queue string) {
	c.call(t, 0, c.boto, "create", queue, "12")
	workers, jobs := c.startWorkers(t, 2, p, queue, "12"), jobsOf(1, 25)
	c.call(t, 2, p, "send", queue, jobs[0])
	c.expectEachOnce(t, workers, queue, jobs)
}
