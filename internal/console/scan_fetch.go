package console

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/protocol"
)

const (
	maxResponseBytes = 2 << 20 // for each of the scanLanes
	// The isolation levels. A scan with readUncommitted shows aborted and undecided records, and marks them.
	readUncommitted, readCommitted = 0, 1
	// loadTimeout is how long a fetch is repeated while its records are being loaded. It leaves the last
	// request time within brokerTimeout. The leader normally waits, so loadPause can be short.
	loadTimeout, loadPause = 3 * time.Second, 10 * time.Millisecond
)

// wantedRecords is one partition of a Fetch request, and what to do with its answer.
type wantedRecords struct {
	partition *partitionLayout
	offset    int64
	maxBytes  int32
	answer    func(admin.Fetched, error)
}

// fetchRecords sends one Fetch to each leader, as any consumer does, so the leaders check the
// permission Read. All partitions are of one topic.
func (r *request) fetchRecords(wanted []wantedRecords, isolation int8) {
	byLeader := map[int32][]wantedRecords{}
	for _, w := range wanted {
		w.answer = r.whileLoggedIn(w.answer)
		byLeader[w.partition.Leader] = append(byLeader[w.partition.Leader], w)
	}
	askBrokers(r, byLeader, func(ctx context.Context, leader kmsg.Requestor, wanted []wantedRecords) {
		fetchLoaded(ctx, r.ctx, leader, wanted, isolation)
	})
}

// whileLoggedIn withholds records that arrive after the user was deleted or its password changed, as in a download.
func (r *request) whileLoggedIn(answer func(admin.Fetched, error)) func(admin.Fetched, error) {
	return func(f admin.Fetched, err error) {
		if r.revoked != nil && r.revoked() {
			f, err = admin.Fetched{}, errLoggedOut
		}
		answer(f, err)
	}
}

// fetchLoaded fetches from one leader, and asks again for the records that it is loading from tiered
// storage. ctx limits the requests, and page the work on their answers.
func fetchLoaded(ctx, page context.Context, leader kmsg.Requestor, wanted []wantedRecords, isolation int8) {
	giveUp := time.Now().Add(loadTimeout)
	for {
		// Only a read_committed fetch names the aborted transactions, so the other level serves only the rest.
		loading, unstable := fetchOnce(ctx, page, leader, wanted, readCommitted, isolation == readUncommitted)
		wanted = loading
		if len(unstable) > 0 {
			loading, _ = fetchOnce(ctx, page, leader, unstable, readUncommitted, false)
			wanted = append(wanted, loading...)
		}
		if len(wanted) == 0 || time.Now().After(giveUp) {
			break
		}
		retry.Sleep(ctx, loadPause) // if ctx ends, the next request fails
	}
	for _, w := range wanted {
		w.answer(admin.Fetched{}, errLoading)
	}
}

// fetchOnce answers all partitions except those that it returns: the ones that the leader is loading and, with
// keepUnstable, the ones whose records lie at or after the last stable offset.
func fetchOnce(
	ctx, page context.Context, leader kmsg.Requestor, wanted []wantedRecords, isolation int8, keepUnstable bool,
) (loading, unstable []wantedRecords) {
	topic := wanted[0].partition.topic
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes, req.IsolationLevel, req.SessionEpoch = maxResponseBytes, isolation, -1
	req.UnknownTags.Set(protocol.FetchCheckedTag, nil) // so the leader notices corruption, and repairs it
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic.Name, TopicID: topic.ID}}
	waiting := map[int32]wantedRecords{}
	for _, w := range wanted {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = w.partition.Partition, w.offset, w.maxBytes
		req.Topics[0].Partitions, waiting[p.Partition] = append(req.Topics[0].Partitions, p), w
	}
	resp, err := req.RequestWith(ctx, leader)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	} else {
		err = leaderFailure(wanted[0].partition.Leader, err)
	}
	if err == nil {
		err = errThrottled // a response over the quota has no partitions
		first := true
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if w, ok := waiting[p.Partition]; ok && page.Err() == nil {
					delete(waiting, p.Partition)
					if p.ErrorCode == kerr.OffsetNotAvailable.Code {
						loading = append(loading, w)
						continue
					}
					isUnstable := w.offset >= p.LastStableOffset && w.offset < p.HighWatermark
					if keepUnstable && p.ErrorCode == 0 && isUnstable {
						unstable = append(unstable, w)
						continue
					}
					w.answer(admin.Fetched{
						Batches: p.RecordBatches, Aborted: p.AbortedTransactions, First: first,
						Unstable: isolation == readUncommitted,
					}, fetchError(p.ErrorCode))
				}
				first = first && len(p.RecordBatches) == 0
			}
		}
	}
	for _, w := range waiting {
		w.answer(admin.Fetched{}, err)
	}
	return loading, unstable
}

// fetchError explains the error code of a partition in a Fetch response.
func fetchError(code int16) error {
	if code == kerr.KafkaStorageError.Code {
		return errUnreadable
	}
	return kerr.ErrorForCode(code)
}

var errUnreadable = errors.New("its leader cannot read the records, because they are corrupt or the disk " +
	"or object store has failed; see the cluster's health")

var errLoading = errors.New("its leader is still loading the records from tiered storage: try again in a moment")

var errThrottled = errors.New("your quota for consuming is used up: try again in a moment")

// fetcher returns the fetch function for a scan's run. It fails if the user may not read the topic.
func (r *request) fetcher(s *recordScan, isolation int8) func([]*partitionScan) error {
	return func(hungry []*partitionScan) error {
		var wanted []wantedRecords
		for _, p := range hungry {
			answer := func(f admin.Fetched, err error) {
				if p.err = err; err == nil {
					s.consume(p, f)
				}
			}
			wanted = append(wanted, wantedRecords{p.partitionLayout, s.fetchOffset(p), p.fetchBytes, answer})
		}
		r.fetchRecords(wanted, isolation)
		for _, p := range hungry {
			if r.ctx.Err() == nil && (denied(p.err) || p.err == errThrottled) {
				return cannotRead(p.topic, p.err)
			}
		}
		return r.ctx.Err()
	}
}

func cannotRead(t *topicLayout, err error) error {
	return admin.ToRead.Topic(t.Name).Cannot("read topic", err, "")
}

// beginScan takes one of the maxScans. The caller must call the function that it returns.
func (r *request) beginScan() (end func(), _ error) {
	select {
	case r.console.scans <- struct{}{}:
		return func() { <-r.console.scans }, nil
	default:
		return nil, errBusy
	}
}
