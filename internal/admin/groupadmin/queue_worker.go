package groupadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
)

const (
	// workerIdleWait is how long Take waits for a record, over all leaders.
	workerIdleWait = 500 * time.Millisecond
	// workerLeadersAge is how soon a worker finds added partitions.
	workerLeadersAge = 5 * time.Second
	// workerTimeout bounds one request.
	workerTimeout = 10 * time.Second

	acquireRecordLimit               = 1 // ShareFetch's mode that splits batches
	ackGap             kgo.AckStatus = 0 // the offset has no record
)

// QueueWorker is a member of a share group that holds only the records it asks for. The client's own share
// consumer can fetch ahead, and the lock of such a record would run out while it waits. A worker also takes from every
// partition, whatever it is assigned, so that none is idle while a job is ready.
//
// It needs a client of its own, because its locks end with that client's connections. It is not safe for
// concurrent use.
type QueueWorker struct {
	*shareMember
	leaders   []partitionLeader
	leadersAt time.Time
	epochs    map[int32]int32 // of the next request in each broker's share session
	turn      int             // counts fetches, so that the brokers take turns
	idle      bool            // the last Take found nothing
}

// Job is a record that a worker has locked.
type Job struct {
	Record     *kgo.Record
	Deliveries int16 // including this one
	Lock       time.Duration

	at     partitionLeader
	offset int64
}

// JoinQueue returns a worker that is a member of the queue until Leave, or the end of ctx.
func JoinQueue(ctx context.Context, cl *kgo.Client, queue, topic string) *QueueWorker {
	return &QueueWorker{shareMember: joinShareGroup(ctx, cl, queue, topic), epochs: map[int32]int32{}}
}

// Take locks one record, or returns nil after a short wait. After an error it can be called again, which is
// of no use if IsRefusal says so.
func (w *QueueWorker) Take(ctx context.Context) (*Job, error) {
	jobs, err := w.TakeUpTo(ctx, 1)
	if len(jobs) == 0 {
		return nil, err
	}
	return jobs[0], nil
}

// TakeUpTo is Take for several records, which all have one leader.
func (w *QueueWorker) TakeUpTo(ctx context.Context, limit int) (jobs []*Job, err error) {
	if ready, err := w.await(ctx, workerIdleWait); !ready || err != nil {
		return nil, err
	}
	brokers, err := w.brokers(ctx)
	for range brokers {
		var wait time.Duration
		if w.idle {
			wait = workerIdleWait / time.Duration(len(brokers))
		}
		w.turn++
		var failed error
		if jobs, failed = w.fetch(ctx, brokers[w.turn%len(brokers)], wait, limit); failed != nil {
			err, w.leadersAt = errors.Join(err, failed), time.Time{}
		}
		if len(jobs) > 0 {
			break
		}
	}
	if w.idle = len(jobs) == 0; w.idle {
		return nil, err // a failure shows once no partition has a record
	}
	gaps := slices.DeleteFunc(slices.Clone(jobs), func(j *Job) bool { return j.Record != nil })
	if err := w.AcknowledgeAll(ctx, gaps, ackGap); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(jobs, func(j *Job) bool { return j.Record == nil }), nil
}

// brokers returns the leaders of the topic's partitions.
func (w *QueueWorker) brokers(ctx context.Context) (ids []int32, err error) {
	if time.Since(w.leadersAt) > workerLeadersAge {
		leaders, err := topicLeaders(ctx, w.cl, w.topic)
		if err != nil {
			return nil, err
		}
		if !slices.Equal(leaders, w.leaders) {
			clear(w.epochs) // new sessions forget the partitions that have moved
		}
		w.leaders, w.leadersAt = leaders, time.Now()
	}
	for _, l := range w.leaders {
		if l.leader >= 0 && !slices.Contains(ids, l.leader) {
			ids = append(ids, l.leader)
		}
	}
	if len(ids) == 0 {
		return nil, fmt.Errorf("topic %s has no leader, or has been deleted", w.topic)
	}
	return ids, nil
}

// fetch can return both jobs and the error of another partition.
func (w *QueueWorker) fetch(ctx context.Context, broker int32, wait time.Duration, limit int) (jobs []*Job, _ error) {
	req := kmsg.NewPtrShareFetchRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch = &w.group, &w.id, w.epochs[broker]
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(wait.Milliseconds()), 1, 1<<20
	req.MaxRecords, req.BatchSize, req.ShareAcquireMode = int32(limit), int32(limit), acquireRecordLimit
	topic := kmsg.ShareFetchRequestTopic{TopicID: w.leaders[0].topicID}
	for _, l := range w.leaders {
		if l.leader == broker {
			topic.Partitions = append(topic.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: l.index})
		}
	}
	req.Topics = append(req.Topics, topic)
	ctx, cancel := context.WithTimeout(ctx, workerTimeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, w.cl.Broker(int(broker)))
	if err == nil {
		err = brokerError(resp.ErrorCode, resp.ErrorMessage)
	}
	if w.advance(broker, err); err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			at := partitionLeader{partitionID{t.TopicID, p.Partition}, w.topic, broker}
			decoded, failed := decodeJobs(at, &p, time.Duration(resp.AcquisitionLockTimeoutMillis)*time.Millisecond)
			jobs, err = append(jobs, decoded...), cmp.Or(err, brokerError(p.ErrorCode, p.ErrorMessage), failed)
		}
	}
	return jobs, err
}

// decodeJobs leaves Record nil for an offset that has none, such as a transaction's marker.
func decodeJobs(
	at partitionLeader, p *kmsg.ShareFetchResponseTopicPartition, lock time.Duration,
) (jobs []*Job, _ error) {
	var got fetchedRange
	for _, acquired := range p.AcquiredRecords {
		for offset := acquired.FirstOffset; offset <= acquired.LastOffset; offset++ {
			if offset < got.from || offset >= got.next {
				got = fetchedRange{topic: at.topic, partition: at.index, from: offset}
				// With this high watermark, batches that end before the offset are an error and not a gap.
				batches := kmsg.FetchResponseTopicPartition{
					Partition: at.index, HighWatermark: offset + 1, RecordBatches: p.Records,
				}
				if err := got.decode(&batches); err != nil {
					return jobs, cannotFetch(at.topic, at.index, offset, err)
				}
			}
			jobs = append(jobs,
				&Job{Record: got.at(offset), Deliveries: acquired.DeliveryCount, Lock: lock, at: at, offset: offset})
		}
	}
	return jobs, nil
}

// Acknowledge returns nil once the leader has confirmed the acknowledgement.
func (w *QueueWorker) Acknowledge(ctx context.Context, job *Job, status kgo.AckStatus) error {
	return w.AcknowledgeAll(ctx, []*Job{job}, status)
}

// AcknowledgeAll is Acknowledge for some jobs of one TakeUpTo, in their order.
func (w *QueueWorker) AcknowledgeAll(ctx context.Context, jobs []*Job, status kgo.AckStatus) error {
	if len(jobs) == 0 {
		return nil
	}
	broker := jobs[0].at.leader
	if w.epochs[broker] == 0 {
		return errors.New("the share session has ended")
	}
	req := kmsg.NewPtrShareAcknowledgeRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch = &w.group, &w.id, w.epochs[broker]
	req.IsRenewAck = status == kgo.AckRenew
	partitions := acknowledgements(jobs, status)
	req.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: jobs[0].at.topicID, Partitions: partitions}}
	ctx, cancel := context.WithTimeout(ctx, workerTimeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, w.cl.Broker(int(broker)))
	if err == nil {
		err = brokerError(resp.ErrorCode, resp.ErrorMessage)
	}
	if w.advance(broker, err); err != nil {
		return admin.Plain(err)
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != len(partitions) {
		return errors.New("the leader's response leaves the partition out")
	}
	for _, p := range resp.Topics[0].Partitions {
		if p.ErrorCode == kerr.UnknownTopicOrPartition.Code {
			return errors.New("the leader has reloaded the queue, or the topic is deleted")
		}
		err = cmp.Or(err, brokerError(p.ErrorCode, p.ErrorMessage))
	}
	return err
}

// acknowledgements joins neighbouring offsets into ranges.
func acknowledgements(jobs []*Job, status kgo.AckStatus) (partitions []kmsg.ShareAcknowledgeRequestTopicPartition) {
	for i, job := range jobs {
		if i == 0 || job.at.index != jobs[i-1].at.index {
			partitions = append(partitions, kmsg.ShareAcknowledgeRequestTopicPartition{Partition: job.at.index})
		}
		p := &partitions[len(partitions)-1]
		if n := len(p.AcknowledgementBatches); n > 0 && p.AcknowledgementBatches[n-1].LastOffset == job.offset-1 {
			p.AcknowledgementBatches[n-1].LastOffset++
			continue
		}
		p.AcknowledgementBatches = append(p.AcknowledgementBatches,
			kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
				FirstOffset: job.offset, LastOffset: job.offset, AcknowledgeTypes: []int8{int8(status)},
			})
	}
	return partitions
}

// advance moves a share session to its next epoch, or gives it up after a failed request.
func (w *QueueWorker) advance(broker int32, err error) {
	if w.epochs[broker] = max(w.epochs[broker]+1, 1); err != nil { // the epoch wraps around to 1
		delete(w.epochs, broker)
	}
}
