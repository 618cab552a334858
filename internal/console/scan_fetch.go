package console

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/log/batch"
	"ottla/protocol"
)

const (
	maxResponseBytes = 4 << 20
	// maxInflatedBytes bounds one batch, and roughly the work for one partition of a response.
	maxInflatedBytes = 64 << 20
	readCommitted    = 1
	// loadTimeout is how long a fetch is repeated while its records are being loaded. It leaves the last
	// request time within brokerTimeout. The leader normally waits, so loadPause can be short.
	loadTimeout, loadPause = 3 * time.Second, 10 * time.Millisecond
)

// fetched is one partition of a Fetch response.
type fetched struct {
	batches []byte // the last one may be cut off
	aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction
	// first says that no earlier partition of the response has data. The broker then sends at least one
	// whole batch, however large, so an empty answer means that there is none.
	first bool
}

// walk visits the records with offsets in [from, to) until visit returns false, leaving out markers
// and aborted records. It returns the offset from which on records have not been visited.
func (f fetched) walk(from, to int64, visit func(*batch.Record) bool) (int64, error) {
	if len(f.batches) == 0 && f.first {
		return to, nil
	}
	aborted, work := slices.Clone(f.aborted), 0
	for rest := f.batches; len(rest) >= batch.HeaderSize && from < to && work < maxInflatedBytes; {
		var h batch.Header
		if err := batch.ParseHeader(rest, &h); err != nil {
			return from, fmt.Errorf("the batch at offset %d is invalid: %w", from, err)
		}
		if h.Size() > len(rest) {
			break
		}
		if !batch.CheckCRC(rest) {
			return from, fmt.Errorf("the batch at offset %d is corrupt: its checksum does not match", h.BaseOffset)
		}
		next := int64(h.NextOffset())
		stopped := false
		ofThisBatch := func(t kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
			return t.ProducerID == int64(h.ProducerID) && t.FirstOffset <= int64(h.LastOffset())
		}
		if h.Attributes.Control() {
			aborted = slices.DeleteFunc(aborted, ofThisBatch)
		} else if !h.Attributes.Transactional() || !slices.ContainsFunc(aborted, ofThisBatch) {
			err := batch.Visit(rest, maxInflatedBytes, func(r *batch.Record) bool {
				work += batch.HeaderSize + len(r.Key) + len(r.Value)
				if offset := int64(r.Offset); offset >= from && offset < to && !visit(r) {
					next, stopped = offset+1, true
				}
				return !stopped
			})
			if err != nil {
				return from, fmt.Errorf("the batch at offsets %d to %d cannot be read: %w",
					h.BaseOffset, h.LastOffset(), err)
			}
		}
		if from, rest = max(from, min(next, to)), rest[h.Size():]; stopped {
			break
		}
	}
	return from, nil
}

// wantedRecords is one partition of a Fetch request, and what to do with its answer.
type wantedRecords struct {
	partition *partitionLayout
	offset    int64
	maxBytes  int32
	answer    func(fetched, error)
}

// fetchRecords sends one Fetch to each leader, as any consumer does, so the leaders check the
// permission Read. All partitions are of one topic.
func (r *request) fetchRecords(wanted []wantedRecords, isolation int8) {
	byLeader := map[int32][]wantedRecords{}
	for _, w := range wanted {
		byLeader[w.partition.Leader] = append(byLeader[w.partition.Leader], w)
	}
	askBrokers(r, byLeader, func(ctx context.Context, leader kmsg.Requestor, wanted []wantedRecords) {
		fetchLoaded(ctx, r.ctx, leader, wanted, isolation)
	})
}

// fetchLoaded fetches from one leader, and asks again for the records that it is loading from tiered
// storage. ctx limits the requests, and page the work on their answers.
func fetchLoaded(ctx, page context.Context, leader kmsg.Requestor, wanted []wantedRecords, isolation int8) {
	giveUp := time.Now().Add(loadTimeout)
	for {
		if wanted = fetchOnce(ctx, page, leader, wanted, isolation); len(wanted) == 0 || time.Now().After(giveUp) {
			break
		}
		retry.Sleep(ctx, loadPause) // if ctx ends, the next request fails
	}
	for _, w := range wanted {
		w.answer(fetched{}, errLoading)
	}
}

// fetchOnce answers all partitions except those that the leader is loading, which it returns.
func fetchOnce(
	ctx, page context.Context, leader kmsg.Requestor, wanted []wantedRecords, isolation int8,
) (loading []wantedRecords) {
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
					w.answer(fetched{p.RecordBatches, p.AbortedTransactions, first}, fetchError(p.ErrorCode))
				}
				first = first && len(p.RecordBatches) == 0
			}
		}
	}
	for _, w := range waiting {
		w.answer(fetched{}, err)
	}
	return loading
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
			answer := func(f fetched, err error) {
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
	return admin.Cannot("read topic "+protocol.Printable(t.Name), err, "")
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
