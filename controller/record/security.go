package record

import (
	"fmt"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// MaxRenewers is how many renewers a DelegationToken record may name. Readers reject more.
const MaxRenewers = 256

// renewersField is the number of DelegationToken.renewers.
const renewersField = 4

func checkACL(a *AccessControlEntry) error {
	return first(
		within("resource type", a.ResourceType, 2, 7),
		within("pattern type", a.PatternType, 3, 4),
		within("operation", a.Operation, 2, 15),
		within("permission", a.Permission, 2, 3),
	)
}

func checkMechanism(mechanism int32) error { return within("SCRAM mechanism", mechanism, 1, 2) }

// fillToken reads a token. It reuses the list of renewers, which would otherwise take many times
// the memory of its encoding.
func (d *decoder) fillToken(token *DelegationToken, body []byte) error {
	d.rest, d.renewers = d.rest[:0], d.renewers[:0]
	for len(body) > 0 {
		number, wire, tag := protowire.ConsumeTag(body)
		size := tag + protowire.ConsumeFieldValue(number, wire, body[tag:])
		if number == renewersField {
			renewer, _ := protowire.ConsumeBytes(body[tag:])
			if len(d.renewers) == MaxRenewers || !utf8.Valid(renewer) {
				return fmt.Errorf("renewer %d of a delegation token: %w", len(d.renewers), ErrMalformed)
			}
			d.renewers = append(d.renewers, string(renewer))
		} else {
			d.rest = append(d.rest, body[:size]...)
		}
		body = body[size:]
	}
	err := unmarshal(d.rest, token)
	token.Renewers = d.renewers
	return err
}
