package trash

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Principal tells the envelope of a Change from other envelopes.
const Principal = "trash"

// MaxTopics bounds the trash. The oldest topics beyond it are purged.
const MaxTopics = 10_000

// Expire is the action with which a broker has the controller purge what is too old or too much.
const Expire Action = "expire"

// Change is what a broker asks the controller for. A client cannot make a broker pass one on unchecked.
type Change struct {
	Request
	Reason string `json:"reason,omitempty"` // of a purge that no user has asked for
	// MayDisplace says that the caller may read and delete the later topics of the new name.
	MayDisplace bool `json:"may_displace,omitempty"`
	// MinAgeMs, for Expire, is the trash's time plus the downtime in it.
	MinAgeMs int64 `json:"min_age_ms,omitempty"`
}

// Envelope returns the request for the controller. A refusal is the error of Submit, and the response's data is an
// Answer.
func (c Change) Envelope() kmsg.Request {
	data, _ := json.Marshal(c) // strings and numbers always encode
	return &kmsg.EnvelopeRequest{RequestPrincipal: []byte(Principal), RequestData: data}
}
