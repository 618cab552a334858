package wire

import "errors"

// What is wrong with a request. None has a code on the wire: as in Kafka, the connection is closed.
var (
	// errMalformed: the bytes do not follow the key's schema.
	errMalformed = errors.New("malformed request")
	// errTooLarge: decoding would allocate out of proportion to the frame.
	errTooLarge = errors.New("request too large to decode")
	// ErrUnsupported: no schema for this key and version.
	ErrUnsupported = errors.New("unsupported API key or version")
)
