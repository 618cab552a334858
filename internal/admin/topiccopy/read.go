package topiccopy

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/phrase"
	"ottla/internal/base/retry"
	"ottla/protocol"
)

const (
	fetchBytes    = 16 << 20 // from all leaders together
	fetchWait     = 100 * time.Millisecond
	checkInterval = 2 * time.Second // between two looks at the topics' metadata
	stallNotice   = 5 * time.Second
)

// fetched is a partition of a Fetch response.
type fetched struct {
	admin.Fetched
	stable, end int64 // the last stable offset and the high watermark
}

// fetch reads from the given offsets, at each leader at once. It leaves out a partition that is throttled or being
// loaded from tiered storage.
func (t topic) fetch(ctx context.Context, from []place, committed bool, minBytes int32) (map[int32]fetched, error) {
	byLeader := map[int32][]kmsg.FetchRequestTopicPartition{}
	for _, i := range rand.Perm(len(from)) { // a leader fills its response in the order of the request
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset = from[i].Partition, from[i].Offset
		p.PartitionMaxBytes = int32(max(fetchBytes/len(from), 2<<20))
		if _, err := t.leader(p.Partition); err != nil {
			return nil, err
		}
		byLeader[t.leaders[p.Partition]] = append(byLeader[t.leaders[p.Partition]], p)
	}
	var mu sync.Mutex
	all := map[int32]fetched{}
	return all, inParallel(byLeader, func(leader int32, partitions []kmsg.FetchRequestTopicPartition) error {
		req := kmsg.NewPtrFetchRequest()
		req.MaxBytes, req.SessionEpoch = int32(fetchBytes/len(byLeader)), -1
		req.MinBytes, req.MaxWaitMillis = minBytes, int32(fetchWait.Milliseconds())
		if committed {
			req.IsolationLevel = 1
		}
		req.UnknownTags.Set(protocol.FetchCheckedTag, nil) // a corrupt base offset must not look like removed records
		req.Topics = []kmsg.FetchRequestTopic{{Topic: t.name, TopicID: t.id, Partitions: partitions}}
		resp, err := req.RequestWith(ctx, t.client.Broker(int(leader)))
		if err != nil {
			return unanswered("read topic "+t.name, err)
		}
		mu.Lock()
		defer mu.Unlock()
		return t.collect(resp, all)
	})
}

func (t topic) collect(resp *kmsg.FetchResponse, into map[int32]fetched) error {
	for _, answer := range resp.Topics {
		for _, p := range answer.Partitions {
			switch err := kerr.ErrorForCode(p.ErrorCode); err {
			case nil:
				f := admin.Fetched{Batches: p.RecordBatches, Aborted: p.AbortedTransactions}
				into[p.Partition] = fetched{f, p.LastStableOffset, p.HighWatermark}
			case kerr.OffsetNotAvailable:
			default:
				return admin.ToRead.CannotInPartition("read partition", t.name, p.Partition, err, "")
			}
		}
	}
	return admin.ToRead.Topic(t.name).CannotCode("read topic", resp.ErrorCode, nil)
}

// reader makes the rounds of one attempt.
type reader struct {
	*copier
	logs map[int32]admin.Span // the source's offsets when the attempt began
}

// run sends rounds from the position on, until the copy is done or ctx ends.
func (r *reader) run(ctx context.Context, position progress, rounds chan<- *round) error {
	for i := range position.Spans {
		s := &position.Spans[i]
		if end := r.logs[s.Partition].End; s.Next > end {
			return fmt.Errorf("partition %s ends at offset %d, before offset %d that the copy has reached, so it has "+
				"lost records; %s", admin.PartitionName(r.From, s.Partition), end, s.Next,
				howToBeginAgain(r.store.group))
		}
		s.Next = r.skipDeleted(&position, s.Partition, s.Next, limit(s.End, r.Follow))
	}
	k := r.newPacker(position)
	k.emit = func(next *round) error {
		select {
		case rounds <- next:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	checked, moved := time.Now(), time.Now()
	for k.left() > 0 || r.Follow {
		if time.Since(checked) > checkInterval {
			checked = time.Now()
			from, to, err := r.lookUpAgain(ctx)
			if err != nil {
				return err
			}
			if len(from.leaders) != len(r.from.leaders) || len(to.leaders) != len(r.to.leaders) {
				return errTopicChanged
			}
		}
		waitsFor, err := r.step(ctx, k)
		if err != nil {
			return err
		}
		if waitsFor == "" {
			moved = time.Now()
		} else if !moved.IsZero() && time.Since(moved) > stallNotice {
			r.Note(waitsFor + "; the copy waits")
			moved = time.Time{}
		}
	}
	return k.flush()
}

// limit is the offset up to which a span is read.
func limit(end int64, following bool) int64 {
	if following {
		return math.MaxInt64
	}
	return end
}

// step fetches once, and sends what it got. If the copy is stuck before its end, step says why.
func (r *reader) step(ctx context.Context, k *packer) (waitsFor string, _ error) {
	following, minBytes := k.left() == 0, int32(1)
	if following {
		minBytes = maxBatchBytes // or each record would cost a round
	}
	var wanted []place
	for _, s := range k.Spans {
		if s.Next < limit(s.End, following) {
			wanted = append(wanted, place{s.Partition, s.Next})
		}
	}
	got, err := r.from.fetch(ctx, wanted, true, minBytes)
	if err != nil {
		return "", err
	}
	moved := false
	for i := range k.Spans {
		f, answered := got[k.Spans[i].Partition]
		if r.compacted && !r.Follow { // a record after the end may have replaced one before it
			k.Spans[i].End = max(k.Spans[i].End, f.stable)
		}
		s := k.Spans[i]
		if err := k.pack(i, f.Fetched, limit(s.End, following)); err != nil {
			return "", err
		}
		moved = moved || k.Spans[i].Next > s.Next
		if s.Next < s.End && waitsFor == "" {
			waitsFor = "the leader does not send"
			if answered && f.stable <= s.Next {
				waitsFor = "an open transaction holds back"
			}
			waitsFor += fmt.Sprintf(" offset %d of partition %s", s.Next, admin.PartitionName(r.From, s.Partition))
		}
	}
	if moved {
		waitsFor = ""
	} else if !following {
		retry.Sleep(ctx, fetchWait)
	}
	return waitsFor, k.flush()
}

// skipDeleted returns the first offset in [from, to] that the partition has not deleted, and counts the others.
func (r *reader) skipDeleted(p *progress, partition int32, from, to int64) int64 {
	start := min(r.logs[partition].Next, to)
	if start <= from {
		return from
	}
	p.Missed += start - from
	r.Note(fmt.Sprintf("partition %s deleted %s, from %d on, before the copy read them",
		admin.PartitionName(r.From, partition), phrase.Quantity(int(start-from), "offset"), from))
	return start
}

// rebuild reads the records of a stored round again, and fills its lanes with the same batches as before, without the
// records that the source has deleted since.
func (r *reader) rebuild(ctx context.Context, p *progress) error {
	k := r.newPacker(p.settled())
	k.Lanes, k.replays = p.Lanes, true
	for i, s := range p.Spans {
		at := &k.Spans[i].Next
		for *at = r.skipDeleted(p, s.Partition, s.From, s.Next); *at < s.Next; {
			before := *at
			got, err := r.from.fetch(ctx, []place{{s.Partition, *at}}, true, 1)
			if err == nil {
				err = k.pack(i, got[s.Partition].Fetched, s.Next)
			}
			if err != nil {
				return err
			}
			if *at == before {
				retry.Sleep(ctx, fetchWait) // if ctx ends, the next fetch fails
			}
		}
	}
	return k.sealAll()
}
