package relay

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// The kinds of messages.
const (
	kindCall    int8 = iota
	kindCancel       // the caller has given up
	kindPart         // the next bytes of a response
	kindReply        // its last bytes, or the handler's error
	kindRefusal      // the handler was not run
)

// message is version 0 of a relay's key: these fields in this order, the payload without a length.
type message struct {
	kind     int8
	number   int64
	metadata protocol.Offset // of a call
	timeout  time.Duration   // of a call
	err      error
	undo     []byte // of a reply; see Options.Undo
	payload  []byte
}

const headerBytes = 1 + 8 + 8 + 8 + 2 + 1

var errMalformed = errors.New("malformed relay message")

func (m message) encode() []byte {
	b := kbin.AppendInt8(make([]byte, 0, headerBytes+len(m.undo)+len(m.payload)), m.kind)
	b = kbin.AppendInt64(b, m.number)
	b = kbin.AppendInt64(b, int64(m.metadata))
	b = kbin.AppendInt64(b, int64(m.timeout))
	return append(kbin.AppendCompactBytes(AppendError(b, m.err), m.undo), m.payload...)
}

func readMessage(body []byte) (message, error) {
	r := &kbin.Reader{Src: body}
	m := message{
		kind: r.Int8(), number: r.Int64(), metadata: protocol.Offset(r.Int64()), timeout: time.Duration(r.Int64()),
		err: ReadError(r), undo: bytes.Clone(r.CompactBytes()),
	}
	if !r.Ok() || m.kind < kindCall || m.kind > kindRefusal {
		return message{}, errMalformed
	}
	m.payload = bytes.Clone(r.Src)
	return m, nil
}

// AppendError appends the Kafka code and the text of err, which may be nil. The end of a context becomes
// REQUEST_TIMED_OUT.
func AppendError(b []byte, err error) []byte {
	code := protocol.ErrorCode(err)
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		code = kerr.RequestTimedOut.Code
	}
	if b = kbin.AppendInt16(b, code); err == nil {
		return b
	}
	return kbin.AppendCompactBytes(b, []byte(err.Error()))
}

// ReadError reads what AppendError wrote.
func ReadError(r *kbin.Reader) error {
	if code := r.Int16(); code != 0 {
		return protocol.Errorf(kerr.TypedErrorForCode(code), "%s", r.CompactString())
	}
	return nil
}
