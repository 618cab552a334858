package rest

// This file reads the records of a v3 request, whole or as a stream.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"sync"
	"time"

	"ottla/internal/base/charset"
	"ottla/internal/base/mem"
	"ottla/internal/httpserver"
)

const (
	streamIdleTime    = 5 * time.Minute
	maxStreamedRecord = 2 << 20
	// A stream stops reading while this much waits to be committed.
	aheadBytes, aheadRecords = 1 << 20, 1000
	// streamFreeBytes is the part of a stream's slot that pays for its body, so that small records are never refused.
	streamFreeBytes = slotBytes * 3 / 4
)

var errNoRecords = errorf(invalidPayload, "The body has no record.")

func produceV3(r *request) error {
	if r.PathValue("cluster") != r.s.ClusterID {
		return errorf(notFound, "Cluster %.50q not found. This one has the id %s.", r.PathValue("cluster"), r.s.ClusterID)
	}
	if err := r.mayWrite(); err != nil {
		return err
	}
	if r.ContentLength < 0 && !httpserver.IsEncoded(r.Header, nil) {
		return r.produceStream()
	}
	body, err := r.readText(r.maxBody())
	if err != nil {
		return err
	}
	texts, err := r.splitJSON(body)
	if len(texts) == 0 {
		return cmp.Or(err, errNoRecords)
	}
	out, status := r.writeV3(0, texts)
	r.begin(status, plainJSON)
	_, err = r.w.Write(out)
	return err
}

// splitJSON returns all values of a sequence, or none.
func (r *request) splitJSON(text []byte) (values []json.RawMessage, _ error) {
	for d := json.NewDecoder(bytes.NewReader(text)); ; {
		var value json.RawMessage
		if err := d.Decode(&value); err == io.EOF {
			return values, nil
		} else if err != nil {
			return nil, inRecord(len(values), errorf(badRequest, "the JSON is invalid: %v", err))
		}
		if err := r.charge(recordBytes); err != nil {
			return nil, err
		}
		values = append(values, value)
	}
}

// recordStream passes records from the goroutine that reads the body.
type recordStream struct {
	records chan json.RawMessage
	ahead   mem.Semaphore    // the bytes of the records that are read and not yet answered
	memory  *httpserver.Hold // for those and the one that is being read
	err     error            // nil at the end of the body; set before ended is closed
	ended   chan struct{}    // closed before records
}

func newRecordStream(memory *httpserver.Hold) *recordStream {
	s := &recordStream{records: make(chan json.RawMessage, aheadRecords), ended: make(chan struct{}), memory: memory}
	s.ahead.Max, s.ahead.Fixed = aheadBytes, true
	return s
}

func (s *recordStream) read(ctx context.Context, from io.Reader, setDeadline func(time.Time) error) error {
	body := &httpserver.Body{
		ReadCloser: io.NopCloser(charset.NewReader(from)), Hold: s.memory, Copies: bodyCopies, Limit: maxStreamedRecord,
		Relieve: func() { s.awaitRoom(ctx, aheadBytes) }, // so a stream slows down before it is refused
	}
	d := json.NewDecoder(body)
	for index := 0; ; index++ {
		s.awaitRoom(ctx, 1)
		// The deadline comes first, so that it cannot undo the one that follows the end of ctx.
		err := setDeadline(time.Now().Add(streamIdleTime))
		if err := cmp.Or(err, context.Cause(ctx)); err != nil {
			return err
		}
		var text json.RawMessage
		start := d.InputOffset()
		body.Restart()
		switch err := d.Decode(&text); {
		case err == nil:
		case lacksMemory(err):
			return inRecord(index, explainMemory(err))
		case isTooLong(err):
			return inRecord(index, errorf(tooLarge, "a record of a stream has at most %d bytes", maxStreamedRecord))
		case err == io.EOF:
			return nil
		default:
			return inRecord(index, errorf(badRequest, "the JSON is invalid or incomplete: %v", err))
		}
		consumed := int(d.InputOffset() - start)
		s.memory.Refund(bodyCopies * (consumed - len(text))) // the space between records
		if consumed > streamFreeBytes/bodyCopies {           // a decoder never shrinks its buffer
			unread, err := io.ReadAll(d.Buffered())
			if err != nil {
				return err
			}
			d = json.NewDecoder(io.MultiReader(bytes.NewReader(unread), body))
		}
		if !s.ahead.Acquire(ctx, int64(len(text))) {
			return context.Cause(ctx)
		}
		select {
		case s.records <- text:
		case <-ctx.Done():
		}
	}
}

// next waits for a record, and returns it with all that have arrived. It returns none at the end.
func (s *recordStream) next() (texts []json.RawMessage) {
	first, ok := <-s.records
	if !ok {
		return nil
	}
	texts = append(texts, first)
	for range len(s.records) {
		texts = append(texts, <-s.records)
	}
	return texts
}

// release returns the memory of records that have been written.
func (s *recordStream) release(texts []json.RawMessage) {
	for _, text := range texts {
		s.memory.Refund(bodyCopies * len(text))
		s.ahead.Release(int64(len(text)))
	}
}

// awaitRoom waits until n bytes of aheadBytes are free, or ctx ends.
func (s *recordStream) awaitRoom(ctx context.Context, n int64) {
	if s.ahead.Acquire(ctx, n) {
		s.ahead.Release(n)
	}
}

// endsSoon tells a single request that a library has sent in chunks from a stream.
func (s *recordStream) endsSoon() bool {
	select {
	case <-s.ended:
		return len(s.records) == 0
	case <-time.After(100 * time.Millisecond):
		return false
	}
}

func (r *request) openStream() (*recordStream, error) {
	controller := http.NewResponseController(r.w)
	if err := cmp.Or(r.takeSlot(), controller.EnableFullDuplex()); err != nil {
		return nil, err
	}
	r.w.Header().Set("Connection", "close") // the stream may end in the middle of the body
	s := newRecordStream(r.s.memory.Hold(r.user, streamFreeBytes))
	ctx, cancel := context.WithCancel(r.s.reading)
	var running sync.WaitGroup
	running.Go(func() {
		s.err = s.read(ctx, r.Body, controller.SetReadDeadline)
		if s.err != nil && ctx.Err() != nil {
			s.err = errStopping
		}
		close(s.ended)
		close(s.records)
	})
	running.Go(func() {
		<-ctx.Done()
		_ = controller.SetReadDeadline(time.Now()) // fails only if the connection is closed, which also ends the read
	})
	r.onFinish(func() {
		cancel()
		running.Wait()
		s.memory.Release()
	})
	return s, nil
}

// produceStream answers each record as soon as it is committed.
func (r *request) produceStream() error {
	s, err := r.openStream()
	if err != nil {
		return err
	}
	count := 0
	for texts := s.next(); len(texts) > 0; texts = s.next() {
		if err := r.logIn(); err != nil {
			return err
		}
		out, status := r.writeV3(count, texts)
		r.memory.Release()
		s.release(texts)
		if count == 0 && status != http.StatusOK && s.endsSoon() {
			r.begin(status, plainJSON)
		}
		if err := r.send(plainJSON, out); err != nil {
			return err
		}
		count += len(texts)
	}
	switch {
	case count == 0:
		return cmp.Or(s.err, errNoRecords)
	case s.err != nil:
		r.logRefusal(r.ContentLength, s.err)
		return r.send(plainJSON, appendReport(nil, describe(s.err)))
	}
	return nil
}
