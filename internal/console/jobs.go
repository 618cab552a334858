package console

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/protocol"
)

const (
	maxJobs         = 64 // running and finished; a new one replaces a finished one
	maxJobsPerUser  = 16 // running, if users log in
	revocationCheck = time.Second
	jobWait         = time.Second // how long an action waits, so that a refusal or a short job is its own answer
	jobRetries      = 30 * time.Second
)

// jobs are the operations that outlive their request, such as a decommission. A job acts as the user
// who started it, and only that user sees its status. It lives in this node's memory: after a restart
// the cluster's own state shows what is left, and the operation can be started again.
type jobs struct {
	mu      sync.Mutex
	byKey   map[string]*job
	closed  bool
	running sync.WaitGroup
}

type job struct {
	owner  protocol.Principal
	cancel context.CancelFunc
	ended  chan struct{}
	status jobStatus // guarded by jobs.mu
}

// jobStatus is the argument of the template "job".
type jobStatus struct {
	Text        string // what is happening, or the outcome
	Done, Total int    // Total is 0 if the progress is not known
	Waiting     bool   // for the person to do what Text says
	Finished    bool
	Problem     *problem
	at          time.Time
}

// jobRun is what a job's function works with.
type jobRun struct {
	ctx       context.Context
	client    *kgo.Client
	newClient groupadmin.ClientFactory
	report    func(jobStatus)
}

// startJob runs work in the background under a key, of which one job runs at a time. It answers with
// the page at target, which shows jobStatus(key). work returns its outcome as a sentence.
func (r *request) startJob(key, target, text string, work func(jobRun) (string, error)) error {
	if err := r.outage().Err(); err != nil {
		return admin.ToAlter.Cannot("start the operation", err, "")
	}
	js, seeds := &r.console.jobs, r.seeds()
	ctx, cancel := context.WithCancel(context.Background())
	run := jobRun{ctx: ctx, newClient: func(ctx context.Context, extra ...kgo.Opt) (*kgo.Client, error) {
		own := []kgo.Opt{kgo.SeedBrokers(seeds.Addresses...), kgo.WithContext(ctx), kgo.RetryTimeout(jobRetries)}
		return kgo.NewClient(slices.Concat(seeds.Options, own, extra)...)
	}}
	owner := r.caller.Principal.WithoutGroups() // the groups of a session can change
	j := &job{owner: owner, cancel: cancel, ended: make(chan struct{}), status: jobStatus{Text: text}}
	run.report = func(s jobStatus) {
		js.mu.Lock()
		defer js.mu.Unlock()
		j.status, j.status.at = s, time.Now()
	}
	revoked := r.revoked
	if users := r.console.Users; users != nil && revoked == nil {
		revoked = users.Revoked(j.owner)
	}
	err := js.add(key, j, func() {
		defer close(j.ended)
		defer cancel()
		outcome, err := run.perform(work, revoked, cancel)
		run.report(jobStatus{Text: outcome, Finished: true, Problem: problemFor(j.owner, err)})
	})
	if err != nil {
		cancel()
		return err
	}
	select {
	case <-j.ended:
		if js.drop(key, j); j.status.Problem != nil {
			return j.status.Problem
		}
		return r.done(target, "%s", j.status.Text)
	case <-time.After(jobWait):
		return r.done(target, "Started. It goes on if you close this page.")
	}
}

var errRevoked = newProblem(http.StatusForbidden, "The operation was stopped",
	"The password of the user who started it has been changed or deleted, or their single sign-on has ended or "+
		"has other groups.", "Start it again to finish it.")

// perform runs work, and calls cancel once revoked, which may be nil, reports true.
func (run jobRun) perform(work func(jobRun) (string, error), revoked func() bool, cancel func()) (_ string, err error) {
	if revoked != nil {
		go func() {
			for ticks := time.Tick(revocationCheck); !revoked(); {
				select {
				case <-ticks:
				case <-run.ctx.Done():
					return
				}
			}
			cancel()
		}()
		defer func() {
			if err != nil && revoked() {
				err = errRevoked
			}
		}()
	}
	if run.client, err = run.newClient(run.ctx); err != nil {
		return "", err
	}
	defer run.client.Close()
	return work(run)
}

func (js *jobs) add(key string, j *job, run func()) error {
	js.mu.Lock()
	defer js.mu.Unlock()
	if old := js.byKey[key]; old != nil && !old.status.Finished {
		return &problem{Status: http.StatusConflict, Title: "Already running", Text: "This operation is in progress."}
	}
	own := 0
	for _, other := range js.byKey {
		if other.owner == j.owner && !other.status.Finished {
			own++
		}
	}
	if own >= maxJobsPerUser && j.owner != protocol.Anonymous {
		return newProblem(http.StatusTooManyRequests, "The operation cannot start",
			"You run too many operations on this node.", "Wait for one of them to finish.")
	}
	if len(js.byKey) >= maxJobs {
		maps.DeleteFunc(js.byKey, func(_ string, j *job) bool { return j.status.Finished })
	}
	if js.closed || len(js.byKey) >= maxJobs {
		return &problem{Status: http.StatusServiceUnavailable, Title: "The operation cannot start",
			Text: "This node is stopping, or runs too many operations.", Hint: "Use the console of another node."}
	}
	if js.byKey == nil {
		js.byKey = map[string]*job{}
	}
	js.byKey[key] = j
	js.running.Go(run)
	return nil
}

func (js *jobs) drop(key string, j *job) {
	js.mu.Lock()
	defer js.mu.Unlock()
	if js.byKey[key] == j {
		delete(js.byKey, key)
	}
}

// stop cancels the job with a key, if there is one, and waits for it. The caller has checked that the
// user may do that.
func (js *jobs) stop(key string) {
	js.mu.Lock()
	j := js.byKey[key]
	js.mu.Unlock()
	if j != nil {
		j.cancel()
		<-j.ended
		js.drop(key, j)
	}
}

// outcomeLifetime is how long a page shows the outcome of a job.
const outcomeLifetime = 15 * time.Minute

// jobStatus returns the status of the user's job with a key, or nil.
func (r *request) jobStatus(key string) *jobStatus {
	js := &r.console.jobs
	js.mu.Lock()
	defer js.mu.Unlock()
	j := js.byKey[key]
	user := r.caller.Principal.WithoutGroups()
	if j == nil || j.owner != user || j.status.Finished && time.Since(j.status.at) > outcomeLifetime {
		return nil
	}
	return new(j.status)
}

// Close cancels the running actions and the operations in the background, and waits for the latter.
func (c *Console) Close() {
	c.close()
	c.jobs.mu.Lock()
	c.jobs.closed = true
	for _, j := range c.jobs.byKey {
		j.cancel()
	}
	c.jobs.mu.Unlock()
	c.jobs.running.Wait()
}
