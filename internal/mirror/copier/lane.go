package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/retry"
	"ottla/internal/mirror/source"
	"ottla/protocol"
)

type laneKind int8

const (
	tail laneKind = iota
	bulk
	prompt
	laneKinds
)

const (
	longPoll     = 500 * time.Millisecond
	shortPoll    = 10 * time.Millisecond
	fetchTimeout = 30 * time.Second
	commitWait   = time.Second

	minPartitionBytes = 1 << 20
	maxBatchBytes     = 1 << 30
	// maxAsks bounds the partitions of a fetch outside the tail.
	maxAsks = 500
)

var errOmitted = errors.New("the source has left the partition out of its response")

// lane is one connection to a broker of the source.
type lane struct {
	kind   laneKind
	copier *Copier
	broker *broker
	woken  signal

	client      *kgo.Client // nil until the first fetch
	session     session
	backedOff   halvings
	asks        []ask
	uncommitted []appended // by a bulk lane's previous fetch
	uploading   sync.WaitGroup
}

type appended struct {
	log Log
	end protocol.Offset
}

func (l *lane) run(ctx context.Context) {
	defer l.uploading.Wait()
	for ctx.Err() == nil {
		if idle := l.gather(time.Now()); len(l.asks) == 0 {
			retry.SleepOrWake(ctx, idle, l.woken)
		} else if err := l.fetch(ctx); err != nil && ctx.Err() == nil {
			l.session.reset()
			failed := reply{err: fmt.Errorf("cannot fetch from %s: %w", l.broker.address, source.Explain(err))}
			now := time.Now()
			for _, a := range l.asks {
				a.p.take(l, a.query, failed, now)
			}
		}
	}
	if l.client != nil {
		l.client.Close()
	}
}

// gather sets the asks of the next fetch, and returns how long to sleep if there are none.
func (l *lane) gather(now time.Time) (idle time.Duration) {
	idle, l.asks = time.Hour, l.asks[:0]
	for _, p := range *l.broker.partitions.Load() {
		if a, delay := p.ask(l, now); a.p != nil {
			l.asks = append(l.asks, a)
		} else if delay > 0 {
			idle = min(idle, delay)
		}
	}
	if l.session.full() { // within a session the source rotates the partitions
		slices.SortFunc(l.asks, func(a, b ask) int { return cmp.Compare(a.turn, b.turn) })
	}
	if len(l.asks) == 0 {
		l.asks = nil
	} else if l.kind != tail {
		l.asks = l.asks[:min(len(l.asks), maxAsks)]
	}
	return idle
}

func (l *lane) request() fetchRequest {
	bytes := l.backedOff.limit(l.copier.fetchBytes.Load())
	partitionBytes, wait := int32(minPartitionBytes), longPoll
	switch l.kind {
	case bulk:
		bytes = l.copier.pacer.limit(bytes)
		partitionBytes = max(partitionBytes, bytes/int32(len(l.asks)))
	case prompt:
		wait = shortPoll
		if slices.ContainsFunc(l.asks, func(a ask) bool { return a.stage != copying }) {
			wait = 0
		}
	}
	req := l.session.request(l.asks, partitionBytes)
	req.MaxBytes, req.MaxWaitMillis = bytes, int32(wait.Milliseconds())
	return req
}

// send does not retry, so that a lost connection is noticed. The client waits out the source's throttle time.
func (l *lane) send(ctx context.Context, req kmsg.Request) (_ kmsg.Response, err error) {
	if l.client == nil {
		l.client, err = l.copier.link.NewClient(kgo.SeedBrokers(l.broker.address),
			kgo.RequestTimeoutOverhead(fetchTimeout), kgo.BrokerMaxReadBytes(maxBatchBytes))
		if err != nil {
			return nil, err
		}
	}
	return l.client.SeedBrokers()[0].Request(ctx, req)
}

func (l *lane) fetch(ctx context.Context) error {
	req, began := l.request(), time.Now()
	answer, err := l.send(ctx, req)
	if err != nil {
		return err
	}
	resp := answer.(*kmsg.FetchResponse)
	if resp.ErrorCode != 0 && !l.session.full() { // the source has evicted the session
		l.session.reset()
		return nil
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	bytes, outOfRange := l.session.receive(resp)
	l.backedOff.note(bytes, resp.ThrottleMillis > 0)
	if outOfRange {
		if err := l.listStarts(ctx); err != nil {
			return err
		}
	}
	written := l.deliver(ctx, bytes, time.Duration(resp.ThrottleMillis)*time.Millisecond)
	if l.kind == bulk {
		l.pace(ctx, written, l.copier.pacer.charge(bytes, began))
	}
	if bytes == 0 && (req.MaxWaitMillis > 0 || resp.ThrottleMillis > 0) {
		retry.Sleep(ctx, minBackoff-time.Since(began)) // a source under pressure does not let a fetch wait
	}
	return nil
}

func (l *lane) deliver(ctx context.Context, bytes int, throttle time.Duration) (written []appended) {
	now := time.Now()
	for _, a := range l.asks {
		r, ok := l.session.reply(a.p, throttle > 0)
		if throttle > 0 {
			a.p.mu.Lock()
			a.p.health.throttledUntil = now.Add(throttle)
			a.p.mu.Unlock()
		}
		// ottla does not keep records waiting for a partition that it is loading from its object store.
		loading := errors.Is(r.err, kerr.OffsetNotAvailable)
		if (!ok || loading) && (throttle > 0 || bytes > 0) {
			continue
		}
		if !ok {
			r = reply{err: errOmitted}
			l.session.reset()
		}
		r.crowded = bytes > len(r.data) || throttle > 0
		r = convert(a.query, r)
		if l.upload(ctx, a, r) {
			continue
		}
		if end := a.p.take(l, a.query, r, now); end > 0 {
			written = append(written, appended{a.p.log, end})
		}
	}
	return written
}

// pace keeps a catch-up within two fetches of the high watermarks, out of the producers' way, and within the limit.
func (l *lane) pace(ctx context.Context, written []appended, notBefore time.Time) {
	limited, cancel := context.WithTimeout(ctx, commitWait)
	defer cancel()
	for _, w := range l.uncommitted {
		if w.log.AwaitCopied(limited, w.end) != nil {
			break // the partition's own window holds it back, while the others go on
		}
	}
	l.uncommitted = written
	pause := time.Until(notBefore)
	for _, w := range written {
		pause = max(pause, w.log.Pause())
	}
	retry.Sleep(ctx, pause)
}

// listStarts adds the log start to the replies that are out of range, since Kafka sends no offsets with an error.
func (l *lane) listStarts(ctx context.Context) error {
	const earliest = -2
	byTopic := map[string][]kmsg.ListOffsetsRequestTopicPartition{}
	for p, e := range l.session.entries {
		if e.answered == l.session.round && errors.Is(e.reply.err, kerr.OffsetOutOfRange) {
			e.reply.err = errOmitted
			byTopic[p.name] = append(byTopic[p.name], kmsg.ListOffsetsRequestTopicPartition{
				Partition: p.id.Partition, CurrentLeaderEpoch: int32(e.query.route.epoch), Timestamp: earliest,
			})
		}
	}
	req := kmsg.NewPtrListOffsetsRequest()
	for topic, partitions := range byTopic {
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: partitions})
	}
	resp, err := l.send(ctx, req)
	if err != nil {
		return err
	}
	for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			e := l.session.named[wireName{topic: t.Topic, partition: p.Partition}]
			if e != nil && errors.Is(e.reply.err, errOmitted) && (p.ErrorCode != 0 || p.Offset >= 0) {
				code := cmp.Or(p.ErrorCode, kerr.OffsetOutOfRange.Code)
				e.reply = reply{err: sourceError(code), start: protocol.Offset(p.Offset)}
			}
		}
	}
	return nil
}

// sourceError explains the error code of a topic or partition.
func sourceError(code int16) error {
	switch code {
	case 0:
		return nil
	case kerr.TopicAuthorizationFailed.Code:
		return fmt.Errorf("the mirror's user needs Read on the topic at the source: %w", kerr.TopicAuthorizationFailed)
	}
	return fmt.Errorf("the source answers %w", kerr.ErrorForCode(code))
}
