package batch

import (
	"cmp"
	"io"
	"math"
	"sync"

	"ottla/protocol"
	"ottla/protocol/queueheader"
)

// walker goes over the records of one batch once, without keeping them. Compressed ones pass through a window of fixed size, so that a record may be as long as it likes:
// one that the window does not hold is looked at field by field.
type walker struct {
	rest     []byte // not yet seen: all records if they are in one piece, else a part of window
	window   []byte
	src      source // what comes behind rest; nil at the end, and for plain records
	opened   source // src as it was at first
	inflated int    // bytes that src has given
	limit    int    // of inflated
	largest  int    // of one compressed record; 0: no limit
	err      error  // the first of a long record; here and not there, so that the walker stays on the stack

	// For a Checker, and for Stream:
	whole        bool    // next gives the key, the value and the headers
	skipped      bool    // but not all of the last record, which exceeds shortenAbove
	shortenAbove int     // 0: maxChecked, and only if the record is not in memory anyway
	gathered     *[]byte // pooled; see gather
}

// windowSize is the inflated bytes in memory at a time, apart from what the codec needs.
const windowSize = 64 << 10

var windows = sync.Pool{New: func() any { return new([windowSize]byte) }}

// openWalker begins to walk the records of a batch with header h. release gives its memory back.
func openWalker(records []byte, h *Header, from origin, limit int) (walker, error) {
	codec := h.Attributes.Codec()
	if codec == None {
		return walker{rest: records}, nil
	}
	src, err := openSource(codec, records, from, limit)
	if err != nil {
		return walker{}, err
	}
	window := windows.Get().(*[windowSize]byte)
	w := walker{window: window[:], src: src, opened: src, limit: limit}
	if z, ok := src.(*zstdSource); ok && z.whole != nil {
		w.rest, w.src = z.rest, nil // decompressed already, and within the limit
	}
	return w, nil
}

func (w *walker) release() {
	if w.opened != nil {
		w.opened.release()
		windows.Put((*[windowSize]byte)(w.window))
	}
	if w.gathered != nil {
		putBuffer(w.gathered)
	}
}

// walk checks that records are those that h declares and that o allows, and returns the largest time among them, at least NoTimestamp.
func walk(records []byte, h *Header, o *ValidateOptions) (newest int64, err error) {
	newest, err = walkUpTo(min(smallWhole, o.MaxDecompressed), records, h, o)
	if isLarge(err, o.MaxDecompressed) {
		return walkSlowly(records, *h, *o)
	}
	return newest, err
}

// walkSlowly has what it needs by value, so that walk's callers have theirs on the stack.
func walkSlowly(records []byte, h Header, o ValidateOptions) (newest int64, err error) {
	slowly(gateOf(h.Attributes.Codec(), records), func() { newest, err = walkUpTo(o.MaxDecompressed, records, &h, &o) })
	return newest, err
}

func walkUpTo(limit int, records []byte, h *Header, o *ValidateOptions) (newest int64, err error) {
	w, err := openWalker(records, h, produced, limit)
	if err != nil {
		return 0, err
	}
	defer w.release()
	if w.opened != nil && o.MaxRecordBytes < o.MaxDecompressed {
		w.largest = o.MaxRecordBytes
	}
	w.whole = o.Checker != nil || o.looksCopied(h.BaseTimestamp) // doubtfulDelay needs the headers
	return w.walk(h, o)
}

func (w *walker) walk(h *Header, o *ValidateOptions) (newest int64, err error) {
	if s, ok := skim(w.rest, h.Count); ok && w.src == nil && w.largest == 0 && o.accepts(h, s) {
		if o.Checker != nil {
			err = checkSkimmed(w.rest, o.Checker)
		}
		return max(protocol.NoTimestamp, h.BaseTimestamp+s.newest), err
	}
	var (
		rec      Record
		rejected rejections
	)
	newest = protocol.NoTimestamp
	for i := range h.Count {
		if err := w.next(h, &rec); err != nil {
			return 0, err
		}
		if rec.offsetDelta != i {
			return 0, protocol.InvalidRecordf("record %d has offset delta %d", i, rec.offsetDelta)
		}
		rejected.check(i, &rec, o)
		if o.Checker != nil {
			if reason := w.show(o.Checker, &rec); reason != nil {
				rejected.refuse(i, reason)
			}
		}
		newest = max(newest, rec.Timestamp)
	}
	if err := w.end(h); err != nil {
		return 0, err
	}
	return newest, rejected.err()
}

// accepts tells whether none of the records is rejected.
func (o *ValidateOptions) accepts(h *Header, s skimmed) bool {
	if o.stamped || o.KeysRequired && s.keyless {
		return false
	}
	first, last := o.Timestamps.window(o.Now)
	oldest, newest := h.BaseTimestamp+s.oldest, h.BaseTimestamp+s.newest
	return oldest <= newest && (o.Timestamps.LogAppendTime || first <= oldest && newest <= last)
}

// end checks that nothing comes behind the last record.
func (w *walker) end(h *Header) error {
	if err := w.fill(1); err != nil {
		return err
	}
	if len(w.rest) > 0 {
		return protocol.InvalidRecordf("bytes remain after the %d records that the batch declares", h.Count)
	}
	return nil
}

// next checks the next record. Of rec's fields, times, offset and whether the key is null can be relied on.
func (w *walker) next(h *Header, rec *Record) error {
	w.skipped = false
	if w.src != nil || w.largest > 0 || w.shortenAbove > 0 {
		if err := w.fill(maxVarint); err != nil {
			return err
		}
		if length, n := varint(w.rest); n > 0 && length > 0 {
			if w.largest > 0 && int(length) > w.largest {
				return protocol.InvalidRecordf(
					"a record of %d bytes exceeds max.decompressed.message.bytes, which is %d", length, w.largest)
			}
			size := int64(n) + int64(length)
			if size > int64(len(w.window)) {
				if w.whole && size <= int64(cmp.Or(w.shortenAbove, maxChecked)) {
					return w.gather(int(size), h, rec)
				}
				w.skipped = true
				return w.long(h, rec)
			}
			if err := w.fill(int(size)); err != nil {
				return err
			}
		}
	}
	n := rec.glance(w.rest, h)
	if n == 0 {
		var err error
		if n, err = parseRecord(w.rest, h, rec); err != nil {
			return err
		}
	} else if w.whole {
		rec.Key, rec.Value, _ = cutGlimpsed(w.rest)
	}
	w.rest = w.rest[n:]
	return nil
}

// glance is parseRecord for a record of the usual shape, as far as next promises; 0 for any other record: see glimpse.
func (r *Record) glance(b []byte, h *Header) (size int) {
	size, delta, offset, keyless := glimpse(b)
	if size == 0 {
		return 0
	}
	r.Key = b[:0]
	if keyless {
		r.Key = nil
	}
	r.offsetDelta, r.Headers = offset, Headers{}
	r.locate(h, delta)
	return size
}

// fill has at least so many bytes ready in rest, unless the records end before. The window must hold them.
func (w *walker) fill(least int) error {
	if w.src == nil || len(w.rest) >= least {
		return nil
	}
	n := copy(w.window, w.rest)
	for n < least && w.src != nil {
		m, err := w.src.Read(w.window[n:])
		n += m
		if w.inflated += m; w.inflated > w.limit {
			return errTooLarge(w.limit)
		}
		if err == io.EOF {
			w.src = nil
		} else if err != nil {
			return err
		}
	}
	w.rest = w.window[:n]
	return nil
}

// long checks a record that the window does not hold: what parseRecord does, but over a stream.
func (w *walker) long(h *Header, rec *Record) error {
	l := longRecord{walker: w, left: math.MaxInt64}
	l.left = int64(l.varint("length"))
	l.skip(1, "attributes")
	delta := l.varlong("timestamp delta")
	rec.offsetDelta = l.varint("offset delta")
	keep := min(w.shortenAbove, shortenedBytes)
	rec.Key = l.sized("key length", nullable, keep)
	rec.Value = l.sized("value length", nullable, keep)
	rec.Headers = Headers{}
	count := l.varint("number of headers")
	if count < 0 || int64(count)*2 > l.left {
		l.fail("number of headers")
	}
	var delay, deliverAt []byte
	for i := int32(0); i < count && l.err == nil; i++ {
		name := l.sized("header key length", !nullable, len(queueheader.DeliverAt)+1)
		switch value := l.sized("header value length", nullable, queueheader.MaxDigits+1); string(name) {
		case queueheader.Delay:
			delay = value
		case queueheader.DeliverAt:
			deliverAt = value
		}
	}
	if w.shortenAbove == 0 { // for doubtfulDelay
		rec.Headers = AppendHeader(rec.Headers, []byte(queueheader.Delay), delay)
		rec.Headers = AppendHeader(rec.Headers, []byte(queueheader.DeliverAt), deliverAt)
	}
	if l.err == nil && l.left > 0 {
		l.err = protocol.InvalidRecordf("invalid record: %d bytes remain after its headers", l.left)
	}
	rec.locate(h, delta)
	return l.err
}

// longRecord reads the fields of one record. After the first error it reads nothing more.
type longRecord struct {
	*walker
	left int64 // bytes of the record not yet read
}

const nullable = true

func (l *longRecord) fail(field string) {
	if l.err == nil {
		l.err = invalidRecord(field, int(l.left))
	}
}

// ahead is the next bytes of the record, enough for a number.
func (l *longRecord) ahead() []byte {
	if l.err == nil {
		l.err = l.fill(maxVarlong)
	}
	if l.err != nil {
		return nil
	}
	return l.rest[:min(int64(len(l.rest)), l.left)]
}

func (l *longRecord) took(n int, field string) {
	if n == 0 {
		l.fail(field)
		return
	}
	l.rest, l.left = l.rest[n:], l.left-int64(n)
}

func (l *longRecord) varint(field string) int32 {
	v, n := varint(l.ahead())
	l.took(n, field)
	return v
}

func (l *longRecord) varlong(field string) int64 {
	v, n := varlong(l.ahead())
	l.took(n, field)
	return v
}

// sized skips bytes with their length before them. It returns a copy of the first keep of them, or nil for null.
func (l *longRecord) sized(field string, null bool, keep int) (start []byte) {
	size := int(l.varint(field))
	switch {
	case size >= 0 && l.err == nil:
		l.err = l.fill(keep)
		start = append([]byte{}, l.rest[:min(keep, size, len(l.rest))]...)
		l.skip(int64(size), field)
	case size < -1 || !null:
		l.fail(field)
	}
	return start
}

func (l *longRecord) skip(n int64, field string) {
	if n > l.left {
		l.fail(field)
	}
	for n > 0 && l.err == nil {
		if l.err = l.fill(1); l.err == nil && len(l.rest) == 0 {
			l.fail(field)
			return
		}
		m := min(n, int64(len(l.rest)))
		l.rest, l.left, n = l.rest[m:], l.left-m, n-m
	}
}
