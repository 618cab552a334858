package txn

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/retry"
	"ottla/protocol"
)

// scanInterval is the time between two scans for hanging transactions.
const scanInterval = time.Minute

// OpenTransaction is a transaction that holds back the last stable offset of one partition.
type OpenTransaction struct {
	protocol.TopicPartition
	ProducerID    protocol.ProducerID
	ProducerEpoch protocol.ProducerEpoch
	FirstOffset   protocol.Offset
}

// OpenTransactions maps open transactions to the last coordinator epoch that their partition saw.
type OpenTransactions map[OpenTransaction]int32

// AbortHanging scans for hanging transactions until ctx ends. open returns the open transactions of
// the partitions that this broker leads.
//
// A transaction hangs if no coordinator knows it, for example because __transaction_state was
// deleted: it would never end, and read_committed consumers would wait forever. But a coordinator may
// have committed a transaction that is still open here, and told the producer so. A transaction is
// therefore aborted only if, in two scans in a row, its producer belongs to no transactional id at
// all, according to every partition of __transaction_state in its current leader epoch. That is safe
// because an id is in the coordinator's log before its producer writes anything, and keeps its
// producer while a transaction remains to be ended. After a recovery the coordinator may have missed
// the transaction, so an id that has none to end does not count for a producer from before.
func (r *Router) AbortHanging(ctx context.Context, open func() OpenTransactions) error {
	s := hangingScanner{router: r, logger: r.Local.Logger}
	for retry.Sleep(ctx, scanInterval) {
		s.scan(ctx, open())
	}
	return nil
}

type hangingScanner struct {
	router   *Router
	logger   *slog.Logger
	suspects suspects
	failures int // scans in a row in which a coordinator did not answer
}

// scan aborts nothing unless every coordinator has answered.
func (s *hangingScanner) scan(ctx context.Context, open OpenTransactions) {
	if len(open) == 0 {
		s.suspects, s.failures = nil, 0
		return
	}
	states, err := s.states(ctx, open)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		if s.suspects, s.failures = nil, s.failures+1; s.failures == 2 {
			s.logger.Warn("cannot check for hanging transactions: a transaction coordinator is unavailable",
				"transactions", len(open), "error", err)
		}
		return
	}
	s.failures = 0
	if outdated := s.router.PredatesRecovery; outdated != nil {
		states.forgetOutdated(outdated)
	}
	var orphaned, stale []OpenTransaction
	s.suspects, orphaned, stale = s.suspects.next(maps.Keys(open), states)
	for _, t := range orphaned {
		s.abort(t, open[t])
	}
	for _, t := range stale {
		s.logger.Warn("hanging transaction: it is open in the partition, but not at its coordinator; "+
			"abort it with kafka-transactions.sh", t.attrs()...)
	}
}

// producerStates has, for each producer, the states of the transactional ids that it belongs to.
type producerStates map[protocol.ProducerID][]string

// forgetOutdated removes the outdated producers that have no transaction to end.
func (s producerStates) forgetOutdated(outdated func(protocol.ProducerID) bool) {
	maps.DeleteFunc(s, func(id protocol.ProducerID, states []string) bool {
		return outdated(id) && !slices.ContainsFunc(states, isUnfinished)
	})
}

// suspects are the open transactions that no coordinator was going to end at the last scan.
type suspects map[OpenTransaction]suspect

type suspect struct {
	orphan bool // the producer has no transactional id; otherwise the id has no transaction to end
	scans  int  // in a row with this finding
}

// next returns the suspects after another scan. orphaned may be aborted. stale, reported only once,
// will not end either, but their producers could still continue them.
func (s suspects) next(
	open iter.Seq[OpenTransaction], states producerStates,
) (now suspects, orphaned, stale []OpenTransaction) {
	now = suspects{}
	for t := range open {
		ids := states[t.ProducerID]
		if slices.ContainsFunc(ids, isUnfinished) {
			continue
		}
		found := suspect{orphan: len(ids) == 0, scans: 1}
		if before := s[t]; before.orphan == found.orphan {
			found.scans += before.scans
		}
		now[t] = found
		switch {
		case found.orphan && found.scans > 1:
			orphaned = append(orphaned, t)
		case found.scans == 2:
			stale = append(stale, t)
		}
	}
	return now, orphaned, stale
}

// isUnfinished reports whether an id in this state has a transaction that its coordinator will end.
func isUnfinished(state string) bool {
	return state == kmsg.TransactionStateOngoing.String() || state == kmsg.TransactionStatePrepareCommit.String() ||
		state == kmsg.TransactionStatePrepareAbort.String()
}

// states asks all coordinators about the producers of the open transactions. It fails if one does
// not answer for every partition that it leads.
func (s *hangingScanner) states(ctx context.Context, open OpenTransactions) (producerStates, error) {
	// Read after open, so it names the coordinators of those transactions or their successors.
	leaders := s.router.Locator.Leaderships()
	states, covered := producerStates{}, map[int32]protocol.LeaderEpoch{}
	asked := map[protocol.BrokerID]bool{}
	for i, l := range leaders {
		if l.Broker == protocol.NoBroker {
			return nil, fmt.Errorf("partition %d of %s has no leader", i, Topic)
		}
		if asked[l.Broker] {
			continue
		}
		asked[l.Broker] = true
		list, err := s.list(ctx, l.Broker, open)
		if err != nil {
			return nil, fmt.Errorf("list transactions on broker %d: %w", l.Broker, err)
		}
		maps.Copy(covered, Covered(list))
		for _, t := range list.TransactionStates {
			id := protocol.ProducerID(t.ProducerID)
			states[id] = append(states[id], t.TransactionState)
		}
	}
	return states, checkCoverage(leaders, covered)
}

// checkCoverage fails unless each partition was read in its current leader epoch: a past or future
// coordinator may know less.
func checkCoverage(leaders []Leadership, covered map[int32]protocol.LeaderEpoch) error {
	for i, l := range leaders {
		if epoch, ok := covered[int32(i)]; !ok || epoch != l.Epoch {
			return fmt.Errorf("the coordinator of partition %d of %s is changing", i, Topic)
		}
	}
	return nil
}

// list returns a coordinator's transactional ids for the producers of the open transactions.
func (s *hangingScanner) list(
	ctx context.Context, coordinator protocol.BrokerID, open OpenTransactions,
) (*kmsg.ListTransactionsResponse, error) {
	req := kmsg.NewPtrListTransactionsRequest()
	req.Version = req.MaxVersion()
	for t := range open {
		req.ProducerIDFilters = append(req.ProducerIDFilters, int64(t.ProducerID))
	}
	askCovered(req)
	type result struct {
		resp kmsg.Response
		err  error
	}
	results := make(chan result, 1)
	done := func(resp kmsg.Response, err error) { results <- result{resp, err} }
	if r := s.router; coordinator == r.Broker {
		r.Local.Submit(protocol.Client{}, req, func(resp kmsg.Response) { done(resp, nil) })
	} else {
		r.Remote.Send(coordinator, req, coordinatorTimeout, done)
	}
	select {
	case r := <-results:
		if r.err != nil {
			return nil, r.err
		}
		list := r.resp.(*kmsg.ListTransactionsResponse)
		return list, kerr.ErrorForCode(list.ErrorCode)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (s *hangingScanner) abort(t OpenTransaction, coordinatorEpoch int32) {
	m := kmsg.NewWriteTxnMarkersRequestMarker()
	m.ProducerID, m.ProducerEpoch = int64(t.ProducerID), int16(t.ProducerEpoch)
	m.CoordinatorEpoch = max(coordinatorEpoch, 0)
	m.Topics = []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: t.Topic, Partitions: []int32{t.Partition}}}
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	req.Markers = append(req.Markers, m)
	local := s.router.Local
	local.Cluster.WriteMarkers(s.router.Broker, req, func(resp *kmsg.WriteTxnMarkersResponse, err error) {
		if err == nil {
			err = kerr.ErrorForCode(resp.Markers[0].Topics[0].Partitions[0].ErrorCode)
		}
		if err != nil {
			s.logger.Warn("aborting a hanging transaction failed; the next scan retries",
				append(t.attrs(), slog.Any("error", err))...)
			return
		}
		local.Metrics.orphanAborted()
		s.logger.Warn("aborted a hanging transaction: no coordinator knew it, and it blocked read_committed consumers",
			t.attrs()...)
	})
}

func (t OpenTransaction) attrs() []any {
	return []any{
		slog.String("partition", t.String()), slog.Int64("producer_id", int64(t.ProducerID)),
		slog.Int("producer_epoch", int(t.ProducerEpoch)), slog.Int64("offset", int64(t.FirstOffset)),
	}
}
