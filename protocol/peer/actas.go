package peer

import (
	"fmt"
	"net/netip"

	"ottla/protocol"
)

// ActAsVersion is the version of KeyHello that carries an ActAs. It is valid only on a connection
// whose handshake is complete.
const ActAsVersion = 1

// ActAs gives up a node's rights on a connection for good. From the next request on, the connection
// is that of a client with this principal and address, subject to ACLs, quotas and the audit log.
// The console uses it after it has authenticated the user. The body is
//
//	principal type  string
//	principal name  string
//	address         string  IP:PORT
//	catch up        1
//	groups          string  only if the principal has any
//
// and the reply is an error; see AppendActAsReply.
type ActAs struct {
	Principal protocol.Principal
	Address   netip.AddrPort
	// CatchUp delays the reply, for a short time at most, until the node has applied the metadata that
	// is committed by now.
	CatchUp bool
}

const maxAddress = 128

// Append appends the body of the call. It fails for a principal that is too long, because a
// truncated name would be another user's.
func (a *ActAs) Append(b []byte) ([]byte, error) {
	if len(a.Principal.Type) > maxPrincipal || len(a.Principal.Name) > maxPrincipal {
		return nil, fmt.Errorf("the name of the principal is longer than %d bytes", maxPrincipal)
	}
	b = appendString(b, a.Principal.Type, maxPrincipal)
	b = appendString(b, a.Principal.Name, maxPrincipal)
	b = appendString(b, a.Address.String(), maxAddress)
	var catchUp byte
	if a.CatchUp {
		catchUp = 1
	}
	return appendGroups(append(b, catchUp), a.Principal.Groups), nil
}

// appendGroups ends a body with a principal's groups. No principal has any while a node cannot read them.
func appendGroups(b []byte, groups protocol.Groups) []byte {
	if groups == "" {
		return b
	}
	return appendString(b, string(groups), protocol.MaxGroupsBytes)
}

// groups reads what appendGroups has written.
func (c *cursor) groups() protocol.Groups {
	if len(c.b) == 0 {
		return ""
	}
	groups := protocol.Groups(c.string(protocol.MaxGroupsBytes))
	c.bad = c.bad || groups == ""
	return groups
}

// ParseActAs reads the body of a call. Its error wraps ErrMalformed.
func ParseActAs(body []byte) (ActAs, error) {
	c := cursor{b: body}
	a := ActAs{Principal: protocol.Principal{Type: c.string(maxPrincipal), Name: c.string(maxPrincipal)}}
	address, err := netip.ParseAddrPort(c.string(maxAddress))
	a.Address, a.CatchUp = address, c.uint8() != 0
	a.Principal.Groups = c.groups()
	c.bad = c.bad || err != nil
	return a, c.end("request to act as a user")
}

// AppendActAsReply appends the reply to an ActAs. refusal is nil if it has succeeded.
func AppendActAsReply(b []byte, refusal error) []byte { return appendError(b, refusal) }

// ParseActAsReply returns nil only for a reply that reports success.
func ParseActAsReply(body []byte) error {
	c := cursor{b: body}
	if refusal := c.err(); refusal != nil {
		return refusal
	}
	return c.end("response to a request to act as a user")
}
