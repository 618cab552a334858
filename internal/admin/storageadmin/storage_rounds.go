package storageadmin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/internal/health"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

// storagePatience is how long a flush or verification repeats without progress. It outlasts a failover.
const storagePatience = 20 * time.Second

// patience paces the attempts at a step. It counts from the end of the first one, which may have waited for
// a frozen broker until that was fenced.
type patience struct{ since time.Time }

// wait pauses before the next attempt, or returns false if there is to be none.
func (p *patience) wait(ctx context.Context) bool {
	if p.since.IsZero() {
		p.since = time.Now()
	}
	return time.Since(p.since) < admin.LeaderWait(ctx, storagePatience) && retry.Sleep(ctx, admin.PollInterval)
}

// unfinished is the problem of a partition that only needs more time.
const unfinished = "not finished in time"

// partitionOutcome is what one round has done for a partition.
type partitionOutcome struct {
	problem string // empty after success
	retry   bool   // another round may succeed
	working bool   // the leader is still at work, so only the caller's deadline ends the rounds
}

// rounds runs a command on the leaders of tiered partitions, until each partition has a final outcome.
type rounds struct {
	cl        *kgo.Client
	request   status.Request
	operation string // for Cannot
	// absorb records the results in a response, and calls report for each partition. It skips those that
	// are not pending. Calls do not overlap.
	absorb func(status.Request, status.Response)
	// resume, if set, completes a request of a later round. first is the lowest pending partition of the
	// request's topic that its broker leads. All calls of a round precede those of absorb.
	resume func(request *status.Request, first protocol.TopicPartition)

	layout   *storageLayout
	outcomes map[protocol.TopicPartition]partitionOutcome
	reported map[protocol.TopicPartition]bool // in this round
	advanced bool                             // this round has finished a partition, or found a leader at work
}

// begin reads the layout, and fails if the cluster has no store or the caller may not use it.
func (r *rounds) begin(ctx context.Context) (err error) {
	if r.layout, err = readStorageLayout(ctx, r.cl, r.request.Topic); err != nil {
		return err
	}
	if err := r.layout.requireUse(r.request.Topic); err != nil {
		return err
	}
	r.outcomes = map[protocol.TopicPartition]partitionOutcome{}
	for tp := range r.layout.tiered {
		r.outcomes[tp] = partitionOutcome{problem: unfinished, retry: true}
	}
	if len(r.layout.tiered)+len(r.layout.tabled) > 0 {
		return nil
	}
	return requireStore(AskBrokers(ctx, r.cl, r.layout.live, status.Request{Op: status.Describe}))
}

// requireStore fails unless a broker says that the cluster uses a store.
func requireStore(answers []storageAnswer) error {
	if err := denial("describe the object store", answers); err != nil {
		return err
	}
	var failed admin.Causes[int32]
	for _, a := range answers {
		switch {
		case a.err != nil:
			failed.Add(a.err.Error(), a.node)
		case a.Broker != nil && a.Broker.InUse:
			return nil
		case a.Broker != nil && a.Broker.Store.Error != "":
			failed.Add("the object store is not in use: "+health.WithoutObjectKeys(a.Broker.Store.Error), a.node)
		}
	}
	if len(failed.Order) == 0 {
		return errNoStore
	}
	return JoinLines(failed.Lines(admin.NodeList))
}

// JoinLines returns an error with the given lines, or nil if there are none.
func JoinLines(lines []string) error {
	errs := make([]error, len(lines))
	for i, line := range lines {
		errs[i] = errors.New(protocol.Printable(line))
	}
	return errors.Join(errs...)
}

// pending reports whether a partition needs a result. One that the caller may not describe, or that is
// newer than the layout, needs its first.
func (r *rounds) pending(tp protocol.TopicPartition) bool {
	o, known := r.outcomes[tp]
	return !known || o.retry
}

func (r *rounds) report(tp protocol.TopicPartition, o partitionOutcome) {
	r.outcomes[tp], r.reported[tp] = o, true
	r.advanced = r.advanced || !o.retry || o.working
}

// run returns an error only if it cannot begin, or lacks a permission. All else is in the outcomes.
func (r *rounds) run(ctx context.Context) error {
	if err := r.begin(ctx); err != nil {
		return err
	}
	var retries patience
	for first := true; ; first = false {
		if err := r.round(ctx, first); err != nil {
			return err
		}
		if r.advanced {
			retries = patience{}
		}
		if !slices.ContainsFunc(r.partitions(), r.pending) || !retries.wait(ctx) {
			return nil
		}
		// Without a new layout the old leaders are asked again, and their errors are reported.
		if l, err := readStorageLayout(ctx, r.cl, r.request.Topic); err == nil {
			r.layout = l
		}
	}
}

// round asks the leaders of pending partitions. After the first round it names their topics, so that
// finished topics do not use up the brokers' time limit.
func (r *rounds) round(ctx context.Context, first bool) error {
	requests := r.requests(first)
	r.reported, r.advanced = map[protocol.TopicPartition]bool{}, false
	failures := map[int32]error{}
	var mu sync.Mutex
	async.EachEntry(requests, func(id int32, list []status.Request) {
		for _, request := range list {
			resp, err := AskStorage(ctx, r.cl.Broker(int(id)), request)
			mu.Lock()
			failures[id] = err
			r.absorb(request, resp)
			mu.Unlock()
			if err != nil {
				return
			}
		}
	})
	for _, err := range failures {
		if err := denial(r.operation, []storageAnswer{{err: err}}); err != nil {
			return err
		}
	}
	r.explainUnreported(failures, ctx.Err() != nil)
	return nil
}

// requests returns what to ask each leader in a round.
func (r *rounds) requests(first bool) map[int32][]status.Request {
	requests := map[int32][]status.Request{}
	for _, tp := range slices.SortedFunc(maps.Keys(r.layout.tiered), admin.ComparePartitions) {
		node, request := r.layout.tiered[tp].node, r.request
		if !first {
			request.Topic = tp.Topic
		}
		if list := requests[node]; node < 0 || !r.pending(tp) || len(list) > 0 && list[len(list)-1].Topic == request.Topic {
			continue
		}
		if !first && r.resume != nil {
			r.resume(&request, tp)
		}
		requests[node] = append(requests[node], request)
	}
	return requests
}

// explainUnreported gives an outcome to the pending partitions that no broker has reported.
func (r *rounds) explainUnreported(failures map[int32]error, late bool) {
	for tp, o := range r.outcomes {
		l, exists := r.layout.tiered[tp]
		switch err := failures[l.node]; {
		case !o.retry || r.reported[tp]:
		case !exists:
			r.outcomes[tp] = partitionOutcome{problem: "the topic is gone, no longer tiered, or not yours to describe"}
		case !late || l.node < 0:
			r.outcomes[tp] = partitionOutcome{problem: leaderProblem(l.node, err), retry: !errors.Is(err, ErrNoTiering)}
		}
	}
}

// partitions lists the partitions in order.
func (r *rounds) partitions() []protocol.TopicPartition {
	return slices.SortedFunc(maps.Keys(r.outcomes), admin.ComparePartitions)
}

// problems returns one line for each cause.
func (r *rounds) problems() []string {
	var failed admin.Causes[string]
	for _, tp := range r.partitions() {
		if problem := r.outcomes[tp].problem; problem != "" {
			failed.Add(health.WithoutObjectKeys(problem), tp.String())
		}
	}
	return failed.Lines(admin.Abbreviate)
}
