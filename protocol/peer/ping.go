package peer

import (
	"encoding/binary"
	"fmt"

	"ottla/protocol"
)

// Pong answers KeyPing, whose request has no body. It is an int64 and a byte of flags.
type Pong struct {
	// Offset is that of the metadata which the answering node has applied.
	Offset protocol.Offset
	// Displaced says that this metadata shows the caller as fenced or as having stepped aside.
	Displaced bool
}

const pongSize = 9

// Append adds the encoded Pong to b.
func (p Pong) Append(b []byte) []byte {
	var flags byte
	if p.Displaced {
		flags = 1
	}
	return append(binary.BigEndian.AppendUint64(b, uint64(p.Offset)), flags)
}

// ReadPong decodes a Pong. Its error is ErrMalformed.
func ReadPong(b []byte) (Pong, error) {
	if len(b) != pongSize {
		return Pong{}, fmt.Errorf("the response to a ping has %d bytes: %w", len(b), ErrMalformed)
	}
	return Pong{Offset: protocol.Offset(binary.BigEndian.Uint64(b)), Displaced: b[8]&1 != 0}, nil
}
