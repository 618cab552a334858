package accessadmin

import (
	"errors"
	"time"

	"ottla/internal/admin"
	"ottla/internal/meta/standing"
)

// StandingCall asks a broker who the caller is, or about another user.
var StandingCall = admin.TaggedCall[standing.Answer]{
	Tag: standing.Tag, Timeout: 30 * time.Second,
	Ignored: errors.New("the broker is an older ottla or another product; upgrade all brokers first"),
}
