package rest

// This file follows a topic with server-sent events. The id of each event has the topic's id and the next offset of
// every partition, so that a client can resume on any node.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/rest/kafka"
)

const (
	reconnectSoon = "retry: 1000\n"
	// keepAliveInterval is shorter than the idle timeouts of proxies.
	keepAliveInterval = 15 * time.Second
	// maxFollowed keeps an id within the 8 KiB that proxies allow a header.
	maxFollowed = 500
)

func (r *request) wantsEvents() bool {
	return r.Method == http.MethodGet && slices.Contains(r.mediaTypes("Accept"), eventStream)
}

// problemEvent repeats the client's id if the stream has sent none, because some clients would forget theirs.
func (r *request) problemEvent(e *apiError) []byte {
	b := []byte(reconnectSoon)
	if id := r.Header.Get("Last-Event-ID"); id != "" && r.status == 0 {
		b = fmt.Appendf(b, "id: %s\n", id)
	}
	return appendEvent(b, "problem", e)
}

func appendEvent(b []byte, name string, data any) []byte {
	return append(appendLine(fmt.Appendf(b, "event: %s\ndata: ", name), data), '\n')
}

// follower is a plainReader that sends events.
type follower struct {
	*plainReader
	name    string  // of what it follows, as in an id
	first   int32   // the partition of offsets[0]
	offsets []int64 // as the client knows them
}

func (p *plainReader) follow(ctx context.Context) error {
	f := &follower{plainReader: p, name: p.topic.ID.String()}
	if p.only != nil {
		f.name, f.first = fmt.Sprintf("%s/%d", f.name, *p.only), *p.only
	}
	if err := f.resume(p.Header.Get("Last-Event-ID")); err != nil {
		return err
	}
	// An id comes before the first record, so that a client which starts at the end can resume.
	hello := appendEvent(f.appendID([]byte(reconnectSoon)), "position", object{"offsets": f.offsets})
	if err := f.send(eventStream, hello); err != nil {
		return err
	}
	for lastCheck := time.Now(); f.left > 0; {
		err := f.step(ctx)
		if err != nil && (ctx.Err() != nil || !codeOf(err).isTransient()) {
			return err
		}
		if time.Since(lastCheck) >= keepAliveInterval {
			lastCheck = time.Now()
			f.keepAlive(cmp.Or(err, f.reader.Stalled()))
		}
		if err != nil {
			retry.Sleep(ctx, time.Second)
		}
	}
	return nil
}

func (f *follower) keepAlive(problem error) {
	if problem != nil {
		f.out = appendEvent(f.out, "problem", describe(problem))
	} else {
		f.out = append(f.out, ":\n"...)
	}
}

func (f *follower) appendID(b []byte) []byte {
	b = append(append(b, "id: "...), f.name...)
	for _, offset := range f.offsets {
		b = strconv.AppendInt(append(b, ':'), offset, 10)
	}
	return append(b, '\n')
}

func (f *follower) resume(id string) error {
	if id == "" {
		return f.addPartitions(cmp.Or(f.from, "end"))
	}
	fields, partitions := strings.Split(id, ":"), f.partitions()
	switch {
	case fields[0] != f.name || len(fields) == 1:
		return errorf(illegalState, "The Last-Event-ID is not one of this stream. The topic may have been deleted and "+
			"created again.")
	case len(fields)-1 > len(partitions):
		return errorf(retriableError, "The Last-Event-ID has more partitions than this node knows of.")
	}
	for i, field := range fields[1:] {
		offset, err := strconv.ParseUint(field, 10, 63)
		if err != nil {
			return errorf(badRequest, "The Last-Event-ID is invalid.")
		}
		f.offsets = append(f.offsets, int64(offset))
		f.reader.SetPosition(partitions[i], int64(offset))
	}
	return f.addPartitions("start")
}

// addPartitions begins to read those that have no offset yet.
func (f *follower) addPartitions(from string) error {
	partitions := f.partitions()
	if len(partitions) > maxFollowed {
		return errorf(unprocessable, "A stream follows at most %d partitions. Choose one with the parameter partition.",
			maxFollowed)
	}
	added := partitions[len(f.offsets):]
	if len(added) == 0 {
		return nil
	}
	offsets, _, err := f.span(from, added...)
	if err != nil {
		return err
	}
	for _, p := range added {
		f.offsets = append(f.offsets, offsets[p])
		f.reader.SetPosition(p, offsets[p])
	}
	return nil
}

func (f *follower) step(ctx context.Context) error {
	err := f.read(ctx, eventStream, func(p kafka.Partition, offset int64, line []byte) {
		f.offsets[p.Index-f.first] = offset + 1
		f.out = append(append(append(f.appendID(f.out), "data: "...), line...), '\n')
		f.left--
	})
	defer f.beginOperation()()
	if lost, ok := errors.AsType[*kafka.OutOfRangeError](err); ok {
		return f.skipDeleted(lost)
	}
	if err != nil {
		return err
	}
	f.topic = cmp.Or(f.s.cluster.Image().TopicByID(f.topic.ID), f.topic)
	return f.addPartitions("start")
}

// skipDeleted tells the client of records that the topic no longer has, and goes on at the nearest that it has.
func (f *follower) skipDeleted(lost *kafka.OutOfRangeError) error {
	p := lost.Partition
	offsets, _, err := f.span(strconv.FormatInt(lost.Offset, 10), p)
	next := offsets[p]
	if err != nil || next == lost.Offset {
		return err
	}
	f.offsets[p.Index-f.first] = next
	f.reader.SetPosition(p, next)
	f.out = appendEvent(f.appendID(f.out), "gap", object{"partition": p.Index, "from": lost.Offset, "to": next})
	return nil
}
