package sqs

import (
	"bytes"
	"context"
	"io"
	"net/http"

	"golang.org/x/sync/semaphore"

	"ottla/internal/sqs/api"
)

const (
	// maxRequestBytes allows for a message in which JSON escapes every byte with six.
	maxRequestBytes = 6*api.MaxMessageBytes + 64<<10
	// freeBytes of a request or response count as part of its connection, whose number is bounded.
	freeBytes = 16 << 10
	// copies is how often a message is in memory at once: as JSON, decoded, and as a record.
	copies = 3
	// maxValues is several times what the largest valid request has. Decoded, a value takes up to 50 times its bytes.
	maxValues = 4096
)

var (
	errNoMemory = api.RequestThrottled.Errorf("Too many large messages are passing through this node. Try again, or " +
		"raise ottla.memory.budget.bytes.")
	errRequestTooLarge = api.InvalidParameterValue.Errorf("The request has more than %d bytes. Message must be shorter "+
		"than %d bytes.", maxRequestBytes, api.MaxMessageBytes)
	errPollTooLarge  = api.InvalidParameterValue.Errorf("A request to receive can have at most %d bytes.", freeBytes)
	errTooManyValues = api.InvalidParameterValue.Errorf("The request has more than %d JSON values.", maxValues)
)

// memory bounds the bytes of all large requests, or responses.
type memory struct {
	limit int64
	used  *semaphore.Weighted
}

func newMemory(limit int64) *memory { return &memory{limit, semaphore.NewWeighted(limit)} }

// cost never exceeds the limit, so that a message of any size can pass alone.
func (m *memory) cost(size int) int64 { return min(int64(size)*copies, m.limit) }

func (m *memory) acquire(ctx context.Context, size int) bool {
	return size <= freeBytes || m.used.Acquire(ctx, m.cost(size)) == nil
}

func (m *memory) tryAcquire(size int) bool {
	return size <= freeBytes || m.used.TryAcquire(m.cost(size))
}

func (m *memory) release(size int) {
	if size > freeBytes {
		m.used.Release(m.cost(size))
	}
}

// requestBody reads the body of a request once.
type requestBody struct {
	memory  *memory
	request *http.Request
	poll    bool // it may wait for long, so it gets nothing of the budget
	held    int
	data    []byte
}

func (b *requestBody) read(ctx context.Context) ([]byte, error) {
	size := b.request.ContentLength // -1 if unknown
	switch {
	case b.data != nil:
		return b.data, nil
	case size > maxRequestBytes:
		return nil, errRequestTooLarge
	}
	// The first bytes are free, so that a short body of unknown length reserves nothing.
	buffer := bytes.NewBuffer(make([]byte, 0, min(size, freeBytes)+bytes.MinRead))
	_, err := buffer.ReadFrom(io.LimitReader(b.request.Body, freeBytes+1))
	if err == nil && buffer.Len() > freeBytes {
		if b.poll {
			return nil, errPollTooLarge
		}
		if size < 0 {
			size = maxRequestBytes
		}
		if !b.memory.acquire(ctx, int(size)) {
			return nil, errNoMemory
		}
		b.held = int(size)
		buffer.Grow(max(0, int(b.request.ContentLength)-buffer.Len()) + bytes.MinRead)
		_, err = buffer.ReadFrom(io.LimitReader(b.request.Body, maxRequestBytes-freeBytes))
	}
	switch {
	case err != nil:
		return nil, api.Serialization.Errorf("The body of the request is incomplete: %v.", err)
	case buffer.Len() > maxRequestBytes:
		return nil, errRequestTooLarge
	case hasTooManyValues(buffer.Bytes()):
		return nil, errTooManyValues
	}
	b.data = buffer.Bytes()
	return b.data, nil
}

func (b *requestBody) release() { b.memory.release(b.held) }

// hasTooManyValues counts the commas outside the strings of a JSON text.
func hasTooManyValues(data []byte) bool {
	if bytes.Count(data, []byte(",")) < maxValues {
		return false
	}
	commas, quoted := 0, false
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case c == ',' && !quoted:
			commas++
		}
	}
	return commas >= maxValues
}
