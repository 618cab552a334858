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

// QueueWorker is a member of a share group that holds one record at a time. The client's own share consumer
// can fetch ahead, and the lock of such a record would run out while it waits. A worker also takes from every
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
func (w *QueueWorker) Take(ctx context.Context) (job *Job, err error) {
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
		if job, failed = w.fetch(ctx, brokers[w.turn%len(brokers)], wait); failed != nil {
			err, w.leadersAt = errors.Join(err, failed), time.Time{}
		}
		if job != nil {
			break
		}
	}
	switch w.idle = job == nil; {
	case job == nil:
		return nil, err
	case job.Record == nil:
		return nil, w.Acknowledge(ctx, job, ackGap)
	}
	return job, nil // a failure elsewhere shows once no partition has a record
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

// fetch can return both a job and the error of another partition.
func (w *QueueWorker) fetch(ctx context.Context, broker int32, wait time.Duration) (*Job, error) {
	req := kmsg.NewPtrShareFetchRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch = &w.group, &w.id, w.epochs[broker]
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(wait.Milliseconds()), 1, 1<<20
	req.MaxRecords, req.BatchSize, req.ShareAcquireMode = 1, 1, acquireRecordLimit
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
			if err = cmp.Or(err, brokerError(p.ErrorCode, p.ErrorMessage)); len(p.AcquiredRecords) > 0 {
				at := partitionLeader{partitionID{t.TopicID, p.Partition}, w.topic, broker}
				job, failed := decodeJob(at, &p, time.Duration(resp.AcquisitionLockTimeoutMillis)*time.Millisecond)
				return job, cmp.Or(failed, err)
			}
		}
	}
	return nil, err
}

// decodeJob leaves Record nil for an offset that has none, such as a transaction's marker.
func decodeJob(at partitionLeader, p *kmsg.ShareFetchResponseTopicPartition, lock time.Duration) (*Job, error) {
	acquired := p.AcquiredRecords[0]
	job := &Job{Deliveries: acquired.DeliveryCount, Lock: lock, at: at, offset: acquired.FirstOffset}
	got := fetchedRange{topic: at.topic, partition: at.index, from: job.offset}
	// With this high watermark, batches that end before the offset are an error and not a gap.
	batches := kmsg.FetchResponseTopicPartition{
		Partition: at.index, HighWatermark: job.offset + 1, RecordBatches: p.Records,
	}
	if err := got.decode(&batches); err != nil {
		return nil, cannotFetch(at.topic, at.index, job.offset, err)
	}
	if len(got.records) > 0 && got.records[0].Offset == job.offset {
		job.Record = got.records[0]
	}
	return job, nil
}

// Acknowledge returns nil once the leader has confirmed the acknowledgement.
func (w *QueueWorker) Acknowledge(ctx context.Context, job *Job, status kgo.AckStatus) error {
	broker := job.at.leader
	if w.epochs[broker] == 0 {
		return errors.New("the share session has ended")
	}
	req := kmsg.NewPtrShareAcknowledgeRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch = &w.group, &w.id, w.epochs[broker]
	req.IsRenewAck = status == kgo.AckRenew
	req.Topics = []kmsg.ShareAcknowledgeRequestTopic{{
		TopicID: job.at.topicID,
		Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
			Partition: job.at.index,
			AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
				{FirstOffset: job.offset, LastOffset: job.offset, AcknowledgeTypes: []int8{int8(status)}},
			},
		}},
	}}
	ctx, cancel := context.WithTimeout(ctx, workerTimeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, w.cl.Broker(int(broker)))
	if err == nil {
		err = brokerError(resp.ErrorCode, resp.ErrorMessage)
	}
	if w.advance(broker, err); err != nil {
		return admin.Plain(err)
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return errors.New("the leader's response leaves the partition out")
	}
	p := resp.Topics[0].Partitions[0]
	if p.ErrorCode == kerr.UnknownTopicOrPartition.Code {
		return errors.New("the leader has reloaded the queue, or the topic is deleted")
	}
	return brokerError(p.ErrorCode, p.ErrorMessage)
}

// advance moves a share session to its next epoch, or gives it up after a failed request.
func (w *QueueWorker) advance(broker int32, err error) {
	if w.epochs[broker] = max(w.epochs[broker]+1, 1); err != nil { // the epoch wraps around to 1
		delete(w.epochs, broker)
	}
}
