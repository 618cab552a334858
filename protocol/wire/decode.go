package wire

import (
	"bytes"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Decode fills req from the body of a request of the given version: Check first, then kmsg. Fields of bytes may alias
// body. Strings and unknown tags do not, so a handler can read them after the body's memory is reused.
//
// It returns errMalformed if the body does not follow the schema, errTooLarge if kmsg would allocate more than max(4 *
// len(body), 4 MiB) for it, and ErrUnsupported if this version has no schema.
func Decode(req kmsg.Request, version int16, body []byte) (err error) {
	cost, err := Check(req.Key(), version, body)
	if err != nil {
		return err
	}
	if limit := max(min(decodeFactor*len(body), len(body)+decodeExcess), decodeFloor); cost.Allocates > limit {
		return fmt.Errorf("API key %d version %d would allocate %d bytes for a body of %d bytes: %w",
			req.Key(), version, cost.Allocates, len(body), errTooLarge)
	}
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("API key %d version %d, decoder panicked with %v: %w", req.Key(), version, r, errMalformed)
		}
	}()
	if cost.Copies {
		body = bytes.Clone(body)
	}
	req.SetVersion(version)
	if err := req.ReadFrom(body); err != nil {
		return fmt.Errorf("API key %d version %d, %w: %w", req.Key(), version, err, errMalformed)
	}
	return nil
}
