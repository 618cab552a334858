package sqs

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"ottla/internal/base/mem"
	"ottla/internal/httpserver"
	"ottla/internal/queue/sqs/api"
)

const (
	// maxRequestBytes allows for a message in which JSON escapes every byte with six.
	maxRequestBytes = 6*api.MaxMessageBytes + 64<<10
	// freeBytes of a request or response count as part of its connection, whose number is bounded.
	freeBytes = 16 << 10
	// copies is how often a message is in memory at once: as sent, decoded, and as a record.
	copies = 3
	// maxValues is several times what the largest valid request has. Decoded, a value takes up to 50 times its bytes.
	maxValues = 4096
	// How long a client may take over a large body while others lack memory. A response gets longer, because its
	// messages stay hidden if it is cut off.
	uploadTime   = 3 * time.Second
	downloadTime = 10 * time.Second
)

var (
	errNoMemory = api.RequestThrottled.Errorf("Too many large messages are passing through this node. Try again, or " +
		"raise ottla.memory.budget.bytes.")
	errSlowUpload      = api.RequestThrottled.Errorf("The body of the request arrived too slowly. Try again.")
	errRequestTooLarge = api.InvalidParameterValue.Errorf("The request has more than %d bytes. Message must be shorter "+
		"than %d bytes.", maxRequestBytes, api.MaxMessageBytes)
	errPollTooLarge  = api.InvalidParameterValue.Errorf("A request to receive can have at most %d bytes.", freeBytes)
	errTooManyValues = api.InvalidParameterValue.Errorf("The request has more than %d JSON values.", maxValues)
)

// memory bounds the bytes of all large requests, or responses.
type memory struct {
	used    mem.Semaphore
	refused atomic.Int64 // calls of tryAcquire so far
}

func newMemory(limit int64) *memory { return &memory{used: mem.Semaphore{Max: limit}} }

func (m *memory) acquire(ctx context.Context, size int) bool {
	return m.tryAcquire(size) || m.used.Acquire(ctx, int64(size)*copies)
}

func (m *memory) tryAcquire(size int) bool {
	if size <= freeBytes || m.used.TryAcquire(int64(size)*copies) {
		return true
	}
	m.refused.Add(1)
	return false
}

// watchTransfer interrupts a transfer that has held memory for a whole period in which others lacked it.
func (m *memory) watchTransfer(period time.Duration, setDeadline func(time.Time) error) (stop func()) {
	done := make(chan struct{}) // unbuffered, so that no deadline is set after stop
	go func() {
		for {
			refused := m.refused.Load()
			select {
			case <-done:
				return
			case <-time.After(period):
			}
			if m.used.Waiting() > 0 || m.refused.Load() > refused {
				_ = setDeadline(time.Now()) // fails only if the client has gone
			}
		}
	}()
	return func() { done <- struct{}{} }
}

func (m *memory) release(size int) {
	if size > freeBytes {
		m.used.Release(int64(size) * copies)
	}
}

// requestBody reads the body of a request once. A signature covers it as it was sent, so it is decoded after the login.
type requestBody struct {
	memory  *memory
	request *http.Request
	writer  http.ResponseWriter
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
		if size < 0 || httpserver.IsEncoded(b.request.Header, buffer.Bytes()) {
			size = maxRequestBytes
		}
		if !b.memory.acquire(ctx, int(size)) {
			return nil, errNoMemory
		}
		b.held = int(size)
		defer b.memory.watchTransfer(uploadTime, http.NewResponseController(b.writer).SetReadDeadline)()
		buffer.Grow(max(0, int(b.request.ContentLength)-buffer.Len()) + bytes.MinRead)
		_, err = buffer.ReadFrom(io.LimitReader(b.request.Body, maxRequestBytes-freeBytes))
	}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, errSlowUpload
	case err != nil:
		return nil, api.Serialization.Errorf("The body of the request is incomplete: %v.", err)
	case buffer.Len() > maxRequestBytes:
		return nil, errRequestTooLarge
	}
	b.data = buffer.Bytes()
	return b.data, nil
}

// decode returns the body decompressed and as UTF-8. A large one costs as much as a body of unknown length.
func (b *requestBody) decode(ctx context.Context) ([]byte, error) {
	sent, err := b.read(ctx)
	if err != nil {
		return nil, err
	}
	decoder := httpserver.Decoder{Header: b.request.Header, Limit: freeBytes, Reserve: func(int) error { return nil }}
	data, err := decoder.Decode(sent)
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		if b.poll {
			return nil, errPollTooLarge
		}
		if b.held == 0 && !b.memory.acquire(ctx, maxRequestBytes) { // otherwise read has reserved as much
			return nil, errNoMemory
		}
		b.held, decoder.Limit = maxRequestBytes, maxRequestBytes
		data, err = decoder.Decode(sent)
	}
	switch _, tooLarge := errors.AsType[*http.MaxBytesError](err); {
	case tooLarge:
		return nil, errRequestTooLarge
	case err != nil:
		return nil, api.Serialization.Errorf("Cannot read the body of the request: %v.", err)
	case !isQueryProtocol(b.request) && hasTooManyValues(data):
		return nil, errTooManyValues
	}
	return data, nil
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
