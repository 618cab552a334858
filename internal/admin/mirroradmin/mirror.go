package mirroradmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/wording"
	"ottla/protocol"
)

// MirrorCommandTimeout is a little above a broker's limit for a command or a fresh status. The client that
// sends one needs it as its kgo.RequestTimeoutOverhead.
const MirrorCommandTimeout = 75 * time.Second

// mirrorStatusTimeout bounds a status that the brokers answer from memory.
const mirrorStatusTimeout = 10 * time.Second

// errNoMirroring means that the broker has ignored a request about mirrors.
var errNoMirroring = errors.New("the broker has no mirroring: it is not ottla, or an older version. " +
	"Send mirror commands to the cluster that receives the copy, not to the source")

// AskMirror sends a request to one broker, which answers for the whole cluster. A command that is refused with
// findings is no error: see api.Response.Refused.
func AskMirror(ctx context.Context, cl kmsg.Requestor, r api.Request) (api.Response, error) {
	call := admin.TaggedCall[api.Response]{Tag: protocol.MirrorCommandTag, Timeout: MirrorCommandTimeout,
		Ignored: errNoMirroring}
	if r.Op == api.Describe {
		call.Tag = protocol.MirrorStatusTag
		if !r.Fresh {
			call.Timeout = mirrorStatusTimeout
		}
	}
	resp, err := call.Send(ctx, cl, r)
	return resp, admin.Cannot(mirrorOperation(r), err, "")
}

// mirrorOperation words a request for Cannot.
func mirrorOperation(r api.Request) string {
	name := protocol.Printable(r.Mirror)
	switch {
	case r.Op == api.Describe && r.Mirror == "":
		return "list mirrors"
	case r.Op == api.Unforward:
		return "end the forwarding of mirror " + name
	}
	return string(r.Op) + " mirror " + name
}

// MirrorRefusal returns an error with a line for each finding of resp.Refused, or nil if there is none.
func MirrorRefusal(r api.Request, resp api.Response) error {
	if len(resp.Refused) == 0 {
		return nil
	}
	return fmt.Errorf("cannot %s:\n  %s", mirrorOperation(r), strings.Join(wording.FindingTexts(resp.Refused), "\n  "))
}

// DescribeMirror returns the status of the mirror that r names. It sets r.Op.
func DescribeMirror(ctx context.Context, cl kmsg.Requestor, r api.Request) (*api.Mirror, error) {
	r.Op = api.Describe
	resp, err := AskMirror(ctx, cl, r)
	if err = cmp.Or(err, MirrorRefusal(r, resp)); err != nil {
		return nil, err
	}
	if len(resp.Mirrors) == 0 {
		return nil, fmt.Errorf(`cannot %s: it does not exist; "ottla mirror list" shows the mirrors`, mirrorOperation(r))
	}
	return &resp.Mirrors[0], nil
}
