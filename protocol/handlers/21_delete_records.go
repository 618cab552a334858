package handlers

// DeleteRecords (key 21), versions 0 to 2: moves the start of a partition's log, so that what is before it is gone (KIP-107). Offset -1 is the high watermark.
//
//	v0  as above
//	v1  throttling after the response (KIP-219)
//	v2  flexible (KIP-482)
//
// OFFSET_OUT_OF_RANGE for another negative offset or one beyond the high watermark, POLICY_VIOLATION where cleanup.policy does not have "delete", INVALID_TOPIC_EXCEPTION for internal topics.
// The answer comes when the new start is durable on every replica that is live or may be elected, or after timeout_ms
// with REQUEST_TIMED_OUT for the partitions where it is not.
//
// A client's zone replica of a diskless partition asks the leader (zones_forward.go).
//
// Differs from Apache Kafka: protocol.DeleteCompactedTag overrides the cleanup.policy. The topic's Iceberg table
// first gets the records that it lacks, or the answer is POLICY_VIOLATION (table_deletion.go).

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/base/tagged"
	"ottla/internal/ingest"
	"ottla/protocol"
)

var errRepartitioning = protocol.Errorf(kerr.PolicyViolation, "The topic is being repartitioned, and its copy would "+
	"bring the records back. Finish or cancel that first.")

func deleteRecords(r *request, req *kmsg.DeleteRecordsRequest) kmsg.Response {
	type in = kmsg.DeleteRecordsRequestTopicPartition
	type out = kmsg.DeleteRecordsResponseTopicPartition
	img := r.Controller.Image()
	var waits []*pendingDeletion
	var toLeaders forwarding
	behind := map[protocol.TopicID][]*pendingDeletion{} // those of waits that a table has refused
	fail := func(p *in, err error) out {
		o := kmsg.NewDeleteRecordsResponseTopicPartition()
		o.Partition = p.Partition
		r.failDeletion(&o, err)
		return o
	}
	call := func(p *in, t *image.Topic) (out, error) {
		o := kmsg.NewDeleteRecordsResponseTopicPartition()
		o.Partition = p.Partition
		query := leaderQuery{API: kmsg.DeleteRecords, Offset: protocol.Offset(p.Offset)}
		if q := r.forwardIfZoned(&toLeaders, r.call, img, t, p.Partition, query); q != nil {
			waits = append(waits, &pendingDeletion{forwarded: q})
			return o, nil
		}
		part, err := r.Partitions.Deletable(t.ID, p.Partition)
		switch {
		case err != nil:
			return o, ingest.DeletedMeanwhile(err)
		case img.IsInternal(t.Name):
			return o, kerr.InvalidTopicException
		case img.InRepartition(t):
			return o, errRepartitioning
		case p.Offset < -1:
			return o, kerr.OffsetOutOfRange
		}
		acceptLoss := tagged.Has(&p.UnknownTags, protocol.DeleteCompactedTag)
		overrides := protocol.DeleteOverrides{AcceptLoss: acceptLoss, SkipTable: protocol.SkipsTable(&p.UnknownTags)}
		if overrides.AcceptLoss && !r.mayTopic(protocol.OpAlterConfigs, t.Name) {
			return o, kerr.TopicAuthorizationFailed
		}
		low, err := part.DeleteRecordsWith(protocol.Offset(p.Offset), overrides)
		d := &pendingDeletion{part: part, before: low, overrides: overrides, err: kerr.RequestTimedOut}
		if refusal, ok := errors.AsType[*protocol.TableBehindError](err); ok {
			d.before, d.behind, low, err = refusal.Before, true, refusal.Before, nil
			behind[t.ID] = append(behind[t.ID], d)
		}
		if err == nil {
			waits = append(waits, d)
		}
		o.LowWatermark = int64(low)
		return o, err
	}

	resp := kmsg.NewPtrDeleteRecordsResponse()
	resp.Version = req.Version
	for _, t := range req.Topics {
		if len(t.Partitions) == 0 {
			continue // not in the answer, as in Apache Kafka's
		}
		answer := kmsg.NewDeleteRecordsResponseTopic()
		answer.Topic = t.Topic
		topic := img.Topic(t.Topic)
		answer.Partitions = walkReplicas(topic, r.mayTopic(protocol.OpDelete, t.Topic), t.Partitions,
			func(p *in) int32 { return p.Partition }, func(p *in) (out, error) { return call(p, topic) }, fail)
		resp.Topics = append(resp.Topics, answer)
	}
	if len(waits) == 0 {
		return resp
	}
	timeout := time.Duration(req.TimeoutMillis) * time.Millisecond
	wait := timeout
	if len(behind) > 0 {
		wait = max(timeout, tableWait(timeout)+time.Second)
	}
	start := func(done func(struct{}, error)) { r.awaitDeletions(waits, behind, toLeaders, timeout, done) }
	return await(r, wait, start, func(struct{}, error) kmsg.Response {
		settleDeletions(r, resp, waits)
		return resp
	})
}

func (r *request) failDeletion(answer *kmsg.DeleteRecordsResponseTopicPartition, err error) {
	answer.ErrorCode, answer.LowWatermark = r.code(err), -1
	// Without a store or a mirror only the cleanup.policy refuses, so the code means what it does in Kafka.
	img := r.Controller.Image()
	hasOtherCauses := img.StorageID() != "" || len(img.Mirrors()) > 0 || err == errRepartitioning
	if errors.Is(err, kerr.PolicyViolation) && hasOtherCauses {
		answer.UnknownTags.Set(protocol.DeleteRefusalTag, []byte(*protocol.ErrorMessage(err)))
	}
}

// pendingDeletion is a partition whose replicas have to follow.
type pendingDeletion struct {
	part      Partition
	before    protocol.Offset
	overrides protocol.DeleteOverrides
	behind    bool            // nothing is deleted yet, because the table lacks records
	forwarded *forwardedQuery // instead of all the above

	mu  sync.Mutex
	err error
}

// awaitDeletions calls done when all are over.
func (r *request) awaitDeletions(
	waits []*pendingDeletion, behind map[protocol.TopicID][]*pendingDeletion, toLeaders forwarding,
	timeout time.Duration, done func(struct{}, error),
) {
	left := new(atomic.Int32)
	left.Store(1)
	finish := func() {
		if left.Add(-1) == 0 {
			done(struct{}{}, nil)
		}
	}
	settle := func(d *pendingDeletion, err error) {
		end := func(err error) {
			d.mu.Lock()
			d.err = err
			d.mu.Unlock()
			finish()
		}
		if err != nil {
			end(err)
		} else {
			d.part.AwaitDeleted(d.before, end)
		}
	}
	for _, d := range waits {
		if d.forwarded != nil {
			continue
		}
		left.Add(1)
		if !d.behind {
			settle(d, nil)
		}
	}
	h := r.Handlers
	for topic, refused := range behind {
		ctx, cancel := r.contextFor(tableWait(timeout))
		go func() {
			defer cancel()
			h.deleteWhenSaved(ctx, topic, refused, settle)
		}()
	}
	if toLeaders == nil {
		finish()
	} else {
		h.sendForwarded(toLeaders, timeout, finish)
	}
}

// settleDeletions puts into the answer what became of them; they are in its order.
func settleDeletions(r *request, resp *kmsg.DeleteRecordsResponse, waits []*pendingDeletion) {
	for t := range resp.Topics {
		for p := range resp.Topics[t].Partitions {
			answer := &resp.Topics[t].Partitions[p]
			if answer.ErrorCode != 0 {
				continue
			}
			d := waits[0]
			waits = waits[1:]
			d.mu.Lock()
			if d.forwarded != nil {
				low, err := d.forwarded.result()
				answer.LowWatermark, d.err = int64(low.Offset), err
			}
			if d.err != nil {
				r.failDeletion(answer, d.err)
			}
			d.mu.Unlock()
		}
	}
}
