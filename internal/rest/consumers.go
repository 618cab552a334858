package rest

// This file has the requests that choose an instance's partitions, and its polls.

import (
	"cmp"
	"context"
	"math"
	"regexp"
	"slices"
	"time"

	"ottla/internal/httpserver"
	"ottla/internal/rest/kafka"
	"ottla/log/batch"
	"ottla/protocol"
)

const (
	maxPollMs       = 30_000
	maxPatternBytes = 1000
)

type topicPartition struct {
	Topic     string      `json:"topic"`
	Partition *looseInt32 `json:"partition"`
}

func named(p kafka.Partition) topicPartition {
	return topicPartition{p.Topic, new(looseInt32(p.Index))}
}

// resolve finds a partition that the user may read.
func (r *request) resolve(p topicPartition) (kafka.Partition, error) {
	if p.Topic == "" || p.Partition == nil {
		return kafka.Partition{}, errorf(unprocessable, "Each entry needs a topic and a partition.")
	}
	t, err := r.topic(p.Topic, protocol.OpRead)
	if err != nil {
		return kafka.Partition{}, err
	}
	return partitionOf(t, int32(*p.Partition))
}

func (r *request) readPartitions() (partitions []kafka.Partition, _ error) {
	var body struct {
		Partitions []topicPartition `json:"partitions"`
	}
	if err := r.decodeBody(&body); err != nil {
		return nil, err
	}
	if body.Partitions == nil {
		return nil, errorf(unprocessable, "The body needs the field partitions.")
	}
	for _, given := range body.Partitions {
		p, err := r.resolve(given)
		if err != nil {
			return nil, err
		}
		partitions = append(partitions, p)
	}
	return partitions, nil
}

func subscribe(r *request, in *instance) error {
	var body struct {
		Topics  []string `json:"topics"`
		Pattern string   `json:"topic_pattern"`
	}
	switch err := r.decodeBody(&body); {
	case err != nil:
		return err
	case len(body.Topics) > 0 && body.Pattern != "":
		return errorf(illegalState, "A subscription has either topics or a topic_pattern.")
	case body.Topics == nil && body.Pattern == "":
		return errorf(unprocessable, "The body needs the field topics or topic_pattern.")
	case len(body.Pattern) > maxPatternBytes:
		return errorf(unprocessable, "A topic_pattern has at most %d bytes.", maxPatternBytes)
	}
	for _, name := range body.Topics {
		if len(name) > math.MaxInt16 { // no heartbeat can hold it
			return errorf(unprocessable, "The name of topic %.100s... is too long.", name)
		}
		if err := r.require(protocol.OpRead, protocol.ResourceTopic, name); err != nil {
			return err
		}
	}
	return r.done(in.consumer.Subscribe(r.ctx, kafka.Subscription(body)))
}

func getSubscription(r *request, in *instance) error {
	s := in.consumer.Subscription()
	topics := append([]string{}, s.Topics...)
	if s.Pattern != "" {
		pattern, err := regexp.Compile("^(?:" + s.Pattern + ")$")
		if err != nil {
			return err
		}
		topics = slices.DeleteFunc(r.visibleTopics(), func(name string) bool { return !pattern.MatchString(name) })
	}
	return r.ok(object{"topics": topics})
}

func unsubscribe(r *request, in *instance) error { return r.done(in.consumer.Unsubscribe(r.ctx)) }

func assign(r *request, in *instance) error {
	partitions, err := r.readPartitions()
	if err != nil {
		return err
	}
	var chosen []protocol.TopicPartition
	for _, p := range partitions {
		chosen = append(chosen, protocol.TopicPartition{Topic: p.Topic, Partition: p.Index})
	}
	return r.done(in.consumer.Assign(r.ctx, chosen))
}

func getAssignments(r *request, in *instance) error {
	partitions := []topicPartition{}
	for _, p := range in.consumer.Assignment() {
		partitions = append(partitions, named(p))
	}
	slices.SortFunc(partitions, func(a, b topicPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(*a.Partition, *b.Partition))
	})
	return r.ok(object{"partitions": partitions})
}

// poll returns the records before one that fails. The next poll then reports the failure.
func poll(r *request, in *instance) error {
	if httpserver.HidesOrigin(r.Request) { // a page that cannot read the records could still use them up
		return errorf(forbidden, "A browser's poll needs a Referer.")
	}
	if !r.accepts(in.format) {
		return errorf(formatMismatch, "The instance has the format %s, so it needs Accept: %s.",
			in.format, in.format.mediaType())
	}
	timeoutMs, timeoutErr := r.intParameter("timeout", 0)
	maxBytes, err := r.intParameter("max_bytes", 0)
	if err := cmp.Or(timeoutErr, err); err != nil {
		return err
	}
	wait := time.Duration(min(cmp.Or(max(timeoutMs, 0), in.timeoutMs), maxPollMs)) * time.Millisecond
	ctx, cancel := context.WithTimeout(r.whileConnected(), wait+operationTimeout)
	defer cancel()

	var out []byte
	var failure error
	left, decoder := cmp.Or(max(maxBytes, 0), math.MaxInt64), r.decoder(true)
	err = in.consumer.Poll(ctx, wait, int(in.minBytes), func(p kafka.Partition, record *batch.Record) bool {
		left -= int64(len(record.Key) + len(record.Value))
		if len(out) >= bufferBytes || (left < 0 && len(out) > 0) {
			return false
		}
		// The instance fetches for the host that has created it, and may have fetched before a right was revoked.
		failure = r.require(protocol.OpRead, protocol.ResourceTopic, p.Topic)
		if failure != nil {
			return false
		}
		if len(out) > bufferBytes/32 && cap(out) < bufferBytes { // append would copy a full answer many times
			out = slices.Grow(out, bufferBytes)
		}
		var longer []byte
		longer, failure = r.renderV2(ctx, append(out, ','), decoder, in.format, p, record)
		if failure == nil {
			out = longer
		}
		return failure == nil
	})
	if len(out) == 0 {
		if err := cmp.Or(failure, err); err != nil {
			return err
		}
		out = []byte{','}
	}
	out[0] = '['
	err = cmp.Or(r.logIn(), r.Context().Err())
	if err == nil {
		err = r.send(in.format.mediaType(), append(out, ']'))
	}
	if err != nil {
		in.consumer.Undo()
	}
	return err
}
