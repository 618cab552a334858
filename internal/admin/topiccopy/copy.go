// Package topiccopy copies the committed records of one topic to another, each of them once, however often the
// copy is interrupted. It is a plain Kafka client. DESIGN.md explains the protocol.
//
//	copy.go      Run, and the attempts that it makes
//	topics.go    the checks of both topics, and the creation of the target
//	schemas.go   compares what a schema id means in two clusters
//	progress.go  the progress, and how the target cluster stores it
//	read.go      fetches from the source
//	pack.go      turns the source's batches into a round of batches for the target
//	write.go     writes a round, and finishes an interrupted one
package topiccopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/phrase"
	"ottla/internal/base/retry"
	"ottla/internal/meta/partitioner"
	"ottla/internal/registry/client"
)

// Filter reports whether a record is to be copied. The record is valid only during the call.
type Filter func(*kgo.Record) (bool, error)

// Spec describes a copy. Runs with the same topics, Selection and Partitioner are runs of one copy.
type Spec struct {
	Source, Target *kgo.Client   // may be the same
	From, To       string        // the topics
	Registry       client.Client // the source's schema registry; nil means its cluster's

	// Selection is the user's choice of records, as it was typed: "1h ago" must not be resolved.
	Selection string
	// Spans are the offsets to copy, by partition. Only those of the first run count.
	Spans         map[int32]admin.Span
	AllPartitions bool // with Follow, also copy the partitions that are added
	// NewFilter is nil if all records are copied. Relative times count from began, the time of the first run.
	NewFilter   func(began time.Time) (Filter, error)
	Partitioner partitioner.Kind // if empty, each record keeps its partition
	Append      bool             // the first run may find records in the target
	Follow      bool             // go on after the end of the spans

	Note   func(string) // tells the user something, from any goroutine
	Report func(Status) // called when the copy has begun, and when it has advanced
}

// Status is how far a copy is.
type Status struct {
	Group          string    // stores the progress, in the target's cluster
	Began          time.Time // the first run
	Records, Bytes int64     // written by this run
	Total          int64     // records written by all runs
	Left           int64     // offsets up to the end of the spans
	Missed         int64     // offsets that the source has deleted before they were read, in all runs
	WasFinished    bool      // an earlier run has left nothing to do
}

// Outcome describes a copy that has run to its end.
func (s Status) Outcome(from, to string) string {
	if s.WasFinished {
		return fmt.Sprintf("Nothing was copied: this copy began at %s and has finished, with %s. To copy again, "+
			`first run "ottla group delete %s" in the cluster of topic %s.`, phrase.FormatMoment(s.Began),
			phrase.Quantity(int(s.Total), "record"), phrase.ShellName(s.Group), to)
	}
	text := fmt.Sprintf("Copied %s from %s to %s", phrase.Quantity(int(s.Records), "record"), from, to)
	if s.Total != s.Records {
		text += fmt.Sprintf(", %d with those of earlier runs", s.Total)
	}
	return text + "."
}

// Errors that the user can answer with Spec.Append and Spec.Partitioner.
var (
	ErrNotEmpty         = errors.New("the copy could repeat records")
	ErrNeedsPartitioner = errors.New("the copy must place each key as the target's producers do")
)

const (
	patience = 2 * time.Minute // of a copy that does not follow, without any progress
	// unknownTopicPatience is how long brokers may take to learn of a topic. After that it counts as deleted.
	unknownTopicPatience = 15 * time.Second
	quietFailures        = 3 * time.Second // shorter trouble, such as an election, is not worth a note
)

// copier is one run of a copy.
type copier struct {
	Spec
	from, to topic // as of the current attempt
	limits   targetLimits
	store    *store
	filter   Filter
	schemas  *schemaCheck // nil within one cluster
	status   Status
	// compacted says that the source is, or may be, compacted. It then keeps a tombstone for deleteRetentionMs.
	compacted         bool
	deleteRetentionMs int64
	opened            bool      // this run has loaded or stored the progress
	advanced          time.Time // when it last stored the progress
}

// Run copies until the spans are done or stop ends. It then finishes the writes under way, until alive ends.
func Run(stop, alive context.Context, spec Spec) (Status, error) {
	c := &copier{Spec: spec, advanced: time.Now()}
	if err := c.prepare(stop); err != nil {
		return c.status, err
	}
	backoff, noted := retry.Backoff{First: 20 * time.Millisecond, Max: time.Second}, ""
	for {
		before := c.advanced
		err := c.attempt(stop, alive)
		if c.advanced != before {
			backoff.Reset()
		}
		switch {
		case err == nil && c.status.Missed > 0:
			return c.status, fmt.Errorf("the copy has ended, but is incomplete: topic %s deleted %s before they "+
				"were read; %s", c.From, phrase.Quantity(int(c.status.Missed), "offset"),
				howToBeginAgain(c.store.group))
		case err == nil:
			return c.status, nil
		case stop.Err() != nil:
			return c.status, stop.Err()
		case !c.mayRetry(err):
			return c.status, err
		case time.Since(c.advanced) > quietFailures && err.Error() != noted:
			noted = err.Error()
			c.Note(noted + "; still trying")
		}
		if !backoff.Wait(stop) {
			return c.status, stop.Err()
		}
	}
}

// passing are the codes that Kafka's clients do not retry, and that a new attempt deals with.
var passing = []*kerr.Error{
	kerr.OffsetOutOfRange, kerr.InvalidProducerEpoch, kerr.OutOfOrderSequenceNumber, kerr.DuplicateSequenceNumber,
	kerr.ProducerFenced, kerr.InvalidTxnState, kerr.InvalidProducerIDMapping, kerr.ConcurrentTransactions,
	kerr.TransactionAbortable, kerr.BrokerNotAvailable,
}

// noAnswer is a request that got no response.
type noAnswer struct{ error }

func (e noAnswer) Unwrap() error { return e.error }

func unanswered(operation string, err error) error { return noAnswer{admin.Cannot(operation, err, "")} }

func (c *copier) mayRetry(err error) bool {
	waited := time.Since(c.advanced)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return waited < unknownTopicPatience
	}
	_, passes := errors.AsType[noAnswer](err)
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		passes = code.Retriable || slices.Contains(passing, code)
	}
	return (passes || errors.Is(err, errTopicChanged)) && (c.Follow || waited < patience)
}

// attempt goes on from the stored progress. After any failure the next one does the same as a new run would.
func (c *copier) attempt(stop, alive context.Context) error {
	p, err := c.open(stop)
	if err != nil {
		return err
	}
	r := &reader{copier: c}
	if r.logs, err = (admin.Position{Text: "start"}).Resolve(stop, c.from.admin, c.From, p.partitions()); err != nil {
		return noAnswer{err}
	}
	if c.compacted && len(p.Lanes) > 0 { // later records may have replaced those of the round
		for i, s := range p.Spans {
			p.Spans[i].End = max(s.End, r.logs[s.Partition].End)
		}
	}
	if err := c.finishRound(stop, r, p); err != nil {
		return err
	}
	reading, cancel := context.WithCancel(stop)
	defer cancel()
	rounds := make(chan *round)
	var readErr error
	go func(position progress) {
		defer close(rounds)
		readErr = r.run(reading, position, rounds)
	}(p.settled())
	writeErr := c.writeAll(alive, p, rounds)
	cancel()
	for range rounds { // wait for the reader
	}
	return cmp.Or(writeErr, readErr)
}

// open fences other runs, and returns the progress.
func (c *copier) open(ctx context.Context) (*progress, error) {
	from, to, err := c.lookUpAgain(ctx)
	if err != nil {
		return nil, err
	}
	c.from, c.to = from, to
	p, err := c.store.open(ctx, to)
	switch {
	case err != nil:
		return nil, err
	case p == nil && c.opened:
		return nil, fmt.Errorf("group %s was deleted while the copy ran, and with it the progress", c.store.group)
	case p == nil:
		if p, err = c.begin(ctx); err != nil {
			return nil, err
		}
	case p.Source != from.id:
		return nil, fmt.Errorf("topic %s was replaced after this copy began, so its offsets mean other records; %s",
			c.From, howToBeginAgain(c.store.group))
	case !c.opened && p.left() == 0 && len(p.Lanes) == 0 && !c.Follow:
		c.status.WasFinished = true
	case !c.opened && c.mayLackTombstones(p):
		return nil, fmt.Errorf("this copy stopped at %s, longer ago than delete.retention.ms of topic %s, so topic %s "+
			"could keep keys that were deleted since; copy to a new topic", phrase.FormatMoment(p.Saved), c.From, c.To)
	case !c.opened:
		c.Note(fmt.Sprintf("this copy began at %s, and goes on where it stopped", phrase.FormatMoment(p.Began)))
	}
	if err := c.adjustToPartitions(ctx, p); err != nil {
		return nil, err
	}
	if !c.opened {
		c.status.Total = p.Records
	}
	if !c.opened && c.NewFilter != nil {
		if c.filter, err = c.NewFilter(p.Began); err != nil {
			return nil, err
		}
	}
	c.opened = true
	c.report(p)
	return p, nil
}

// mayLackTombstones reports whether the source may have removed the tombstone of a key that the target has.
func (c *copier) mayLackTombstones(p *progress) bool {
	hasMore := func(s span) bool { return s.From < c.Spans[s.Partition].End }
	return c.compacted && p.Records > 0 && time.Since(p.Saved).Milliseconds() >= c.deleteRetentionMs &&
		slices.ContainsFunc(p.Spans, hasMore)
}

func (c *copier) report(p *progress) {
	c.status.Records += p.Records - c.status.Total
	c.status.Began, c.status.Total, c.status.Left, c.status.Missed = p.Began, p.Records, p.left(), p.Missed
	c.Report(c.status)
}
