package peer

import (
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// A cluster that is configured with Kafka's files has no secret. Its nodes authenticate as clients do,
// with a certificate or a SASL login, and then introduce themselves in one Hello call:
//
//	0  step         1  3
//	1  as in begin, with a nonce of zeros
//
// The reply is that to begin, with a nonce and a proof of zeros. The called node decides by the
// connection's principal. A node that does not know this step closes the connection.
const stepIntroduce = 3

// ErrNotANode (CLUSTER_AUTHORIZATION_FAILED) refuses an introduction. A later one may succeed, because
// the called node may not have read its ACLs yet.
var ErrNotANode = protocol.Errorf(kerr.ClusterAuthorizationFailed,
	"the credentials of this connection do not allow it to act as a node")

// Redirect answers an introduction on a listener that cannot authenticate the caller. The caller is to
// connect to Address, the called node's inter-broker listener. An empty host is the one that it dialed.
type Redirect struct{ Address string }

func (r *Redirect) Error() string { return "redirected to the inter-broker listener at " + r.Address }

// Bind returns the secret for one TLS connection. binding is keying material that both ends export
// (RFC 9266), so a proof is worthless on any other connection, and a relay that ends TLS in the middle
// fails. Without a binding, Bind returns s.
func (s Secret) Bind(binding []byte) Secret {
	if s.IsZero() || len(binding) == 0 {
		return s
	}
	mac := hmac.New(sha256.New, s.key)
	mac.Write([]byte("ottla hello: channel binding"))
	mac.Write(binding)
	return Secret{mac.Sum(nil)}
}

// Introduce appends the body of an introduction, which takes the place of Begin and Prove.
func (c *Caller) Introduce(b []byte) []byte {
	return appendSide(append(b, stepIntroduce), c.self, Nonce{})
}

// Admitted checks the reply to Introduce. Errors: *Redirect, ErrNotANode, and those of Prove.
func (c *Caller) Admitted(reply []byte) error {
	r, err := parseHelloReply(reply)
	switch message := protocol.ErrorMessage(r.err); {
	case err != nil:
		return err
	case protocol.ErrorCode(r.err) == kerr.RebootstrapRequired.Code && message != nil:
		return &Redirect{Address: *message}
	case protocol.ErrorCode(r.err) == protocol.ErrorCode(ErrNotANode):
		return fmt.Errorf("%w: the other node's log has the cause", ErrNotANode)
	case r.err != nil:
		return known(r.err)
	case !r.begun:
		return fmt.Errorf("handshake response does not identify the node: %w", ErrMalformed)
	}
	c.node, c.versions = r.who, r.versions
	return checkCluster(c.self.ClusterID, r.who.ClusterID)
}

// IsIntroduction reports whether a Hello call is for Answerer.Admit, not for Answerer.Answer.
func IsIntroduction(version int16, body []byte) bool {
	return version == 0 && len(body) > 0 && body[0] == stepIntroduce
}

// Admit answers an introduction; its results are those of Answer. allow decides whether the caller may
// act as a node. Its error must be a *Redirect, or wrap ErrNotANode or ErrWrongSecret. The caller is told
// only which of these it is.
func (a *Answerer) Admit(
	b []byte, self Identity, body []byte, allow func(Identity) error,
) (reply []byte, known *Identity, answered, err error) {
	if a.begun || a.ended {
		return nil, nil, nil, errRepeated
	}
	c := cursor{b: body[1:]}
	a.caller, _ = c.side()
	if err := c.end("handshake request"); err != nil {
		return nil, nil, nil, err
	}
	a.ended = true
	var told error
	var redirect *Redirect
	switch answered = allow(a.caller); {
	case answered == nil:
		answered = checkCluster(self.ClusterID, a.caller.ClusterID)
		told = answered
	case errors.As(answered, &redirect):
		told = protocol.Errorf(kerr.RebootstrapRequired, "%s", redirect.Address)
	case errors.Is(answered, ErrWrongSecret):
		told = ErrWrongSecret
	default:
		told = ErrNotANode
	}
	if told != nil {
		reply, _ = a.refuse(b, told)
		return reply, nil, answered, nil
	}
	accepted := helloReply{versions: Versions(), begun: true, who: self}
	return accepted.append(b), &a.caller, nil, nil
}
