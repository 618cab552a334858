package schema

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// The record headers in which a client may name the schema, instead of in front of the payload.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

// GUID names a schema by its content, in every context.
type GUID [16]byte

func (g GUID) String() string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
}

// MarshalText gives the form of a UUID.
func (g GUID) MarshalText() ([]byte, error) { return []byte(g.String()), nil }

// UnmarshalText takes the form of a UUID, or "" for the zero value.
func (g *GUID) UnmarshalText(text []byte) error {
	b, err := hex.DecodeString(strings.ReplaceAll(string(text), "-", ""))
	if err != nil || len(b) != len(g) && len(text) > 0 {
		return fmt.Errorf("%.64q is not a GUID", text)
	}
	*g = GUID{}
	copy(g[:], b)
	return nil
}

// ID is how a record names its schema: by GUID or, if that is zero, by Number.
type ID struct {
	Number int32
	GUID   GUID
}

func (id ID) String() string {
	if id.GUID != (GUID{}) {
		return id.GUID.String()
	}
	return strconv.Itoa(int(id.Number))
}

// errNoID is the error of CutID.
var errNoID = errors.New("it does not begin with a schema id (a 0 byte and 4 bytes, or a 1 byte and a GUID)")

// CutID reads the ID at the start of a key, a value or one of the two headers. For Protobuf, the message
// indexes follow in the same place.
func CutID(b []byte) (id ID, rest []byte, err error) {
	switch {
	case len(b) >= 5 && b[0] == 0:
		return ID{Number: int32(binary.BigEndian.Uint32(b[1:]))}, b[5:], nil
	case len(b) >= 17 && b[0] == 1 && GUID(b[1:]) != GUID{}:
		return ID{GUID: GUID(b[1:])}, b[17:], nil
	}
	return ID{}, nil, errNoID
}

// AppendID appends the ID of a schema's number.
func AppendID(b []byte, number int32) []byte {
	return binary.BigEndian.AppendUint32(append(b, 0), uint32(number))
}

var errMessageIndexes = errors.New("the Protobuf message indexes after the schema id are invalid")

// CutMessage reads Protobuf's message indexes: their count and each index, as zigzag varints. A count of
// zero stands for the first message, and gives nil.
func CutMessage(b []byte) (message []int, rest []byte, err error) {
	count, n := binary.Varint(b)
	if n <= 0 || count < 0 || count > MaxDepth {
		return nil, nil, errMessageIndexes
	}
	for b = b[n:]; count > 0; count-- {
		index, n := binary.Varint(b)
		if n <= 0 || index < 0 || index > MaxTextBytes {
			return nil, nil, errMessageIndexes
		}
		message, b = append(message, int(index)), b[n:]
	}
	return message, b, nil
}

// AppendMessage appends Protobuf's message indexes.
func AppendMessage(b []byte, message []int) []byte {
	if len(message) == 1 && message[0] == 0 {
		message = nil
	}
	b = binary.AppendVarint(b, int64(len(message)))
	for _, index := range message {
		b = binary.AppendVarint(b, int64(index))
	}
	return b
}
