package handlers

// This file keeps CreatePartitions from moving the keys of a compacted topic. Compaction works within
// a partition, so a key's old value would outlive every later value and tombstone. The check is not
// the controller's, because only the partitions' leaders know whether a topic has records.

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
)

// A request waits up to growthWait for leaders that are being elected, and asks again after growthPause.
const growthWait, growthPause = 5 * time.Second, 100 * time.Millisecond

// submitGrowth has the controller decide req, without the topics that checkGrowth refuses.
func (r *request) submitGrowth(req *kmsg.CreatePartitionsRequest, done func(kmsg.Response, error)) {
	h, caller, img := r.Handlers, r.caller(), r.Controller.Image()
	needsCheck := func(t kmsg.CreatePartitionsRequestTopic) bool {
		return img.Topic(t.Topic) == nil || h.mustBeEmpty(img, &t)
	}
	if !slices.ContainsFunc(req.Topics, needsCheck) {
		h.Controller.Submit(caller, req, done)
		return
	}
	ctx, cancel := r.contextFor(growthWait)
	go func() {
		defer cancel()
		h.catchUp() // another broker may just have created the topic, or allowed its growth
		allowed := *req
		var refused []kmsg.CreatePartitionsResponseTopic
		allowed.Topics, refused = split(req.Topics,
			func(t *kmsg.CreatePartitionsRequestTopic) error { return h.checkGrowth(ctx, t) },
			func(t *kmsg.CreatePartitionsRequestTopic, err error) kmsg.CreatePartitionsResponseTopic {
				return kmsg.CreatePartitionsResponseTopic{
					Topic: t.Topic, ErrorCode: protocol.ErrorCode(err), ErrorMessage: protocol.ErrorMessage(err),
				}
			})
		h.Controller.Submit(caller, &allowed, func(resp kmsg.Response, err error) {
			if err == nil {
				decided := resp.(*kmsg.CreatePartitionsResponse)
				decided.Topics = append(decided.Topics, refused...)
			}
			done(resp, err)
		})
	}()
}

// mustBeEmpty reports whether a topic may grow only if it has no records. It leaves out the requests
// that the controller refuses with a better reason.
func (h *Handlers) mustBeEmpty(img *image.Image, t *kmsg.CreatePartitionsRequestTopic) bool {
	topic := img.Topic(t.Topic)
	if topic == nil || int(t.Count) <= len(topic.Partitions) {
		return false
	}
	if img.Protected(t.Topic) != nil || img.MirroredTopic(topic.ID).Mirrored() {
		return false
	}
	values := h.topicValues(img, t.Topic)
	return log.ConfigFrom(values).Compact && !values.Bool(config.CompactedGrowth)
}

func (h *Handlers) checkGrowth(ctx context.Context, t *kmsg.CreatePartitionsRequestTopic) error {
	for {
		img := h.Controller.Image()
		if !h.mustBeEmpty(img, t) {
			return nil
		}
		finding, remedy := "has records", "Use `ottla topic repartition`, which moves the records too"
		switch found, err := h.hasRecords(ctx, img.Topic(t.Topic)); {
		case err == nil && !found:
			return nil
		case err == errNotABroker:
			finding, remedy = "may have records, which a controller cannot check", "Send the request to a broker"
		case err != nil && retry.Sleep(ctx, growthPause):
			continue
		case err != nil:
			finding, remedy = "may have records, because a partition's leader does not answer", "Try again later"
		}
		return protocol.Errorf(kerr.PolicyViolation, "Topic %s is compacted and %s. With more partitions, keys would "+
			"move, and no later value or tombstone would remove their old values. %s, or accept that by setting the "+
			"topic config %s=true.", t.Topic, finding, remedy, config.CompactedGrowth)
	}
}

var errNotABroker = errors.New("this node has no broker role")

// hasRecords asks the leaders whether a partition ends after its start, which counts tiered and
// uncommitted records too. It fails if no partition does and a leader gives no answer.
func (h *Handlers) hasRecords(ctx context.Context, topic *image.Topic) (bool, error) {
	if h.AskLeader == nil {
		return false, errNotABroker
	}
	var bounds [][2]*forwardedQuery
	var unknown error
	byLeader := forwarding{}
	for n := range topic.Partitions {
		p := &topic.Partitions[n]
		if p.Leader == protocol.NoBroker {
			unknown = kerr.LeaderNotAvailable
			continue
		}
		q := leaderQuery{
			Partition:    protocol.TopicIDPartition{ID: topic.ID, Partition: int32(n)},
			CurrentEpoch: p.LeaderEpoch, Epoch: p.LeaderEpoch, Timestamp: earliestTimestamp,
		}
		start, end := &forwardedQuery{query: q}, &forwardedQuery{query: q}
		start.query.API, end.query.API = kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch
		bounds = append(bounds, [2]*forwardedQuery{start, end})
		byLeader[p.Leader] = append(byLeader[p.Leader], start, end)
	}
	for _, q := range byLeader[h.Broker] {
		found, err := h.answerQuery(ctx, &q.query)
		q.answer = leaderAnswer{protocol.ErrorCode(err), found}
	}
	delete(byLeader, h.Broker)
	answered := make(chan struct{})
	h.sendForwarded(byLeader, 0, func() { close(answered) })
	<-answered
	for _, b := range bounds {
		start, end := b[0].answer, b[1].answer
		if start.Code != 0 || end.Code != 0 || end.Offset < 0 {
			unknown = kerr.LeaderNotAvailable
		} else if end.Offset > start.Offset {
			return true, nil
		}
	}
	return false, unknown
}
