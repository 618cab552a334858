package kerberos

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/types"
)

// The messages of RFC 4120, section 5, without the trailing fields that no check reads.

// Application tags.
const (
	tagSealedTicket  = 1
	tagAuthenticator = 2
	tagTicket        = 3
	tagRequest       = 14
	tagReply         = 15
	tagReplyPart     = 27
)

const (
	protocolVersion = 5
	flagInvalid     = 7 // of a ticket

	// A token begins with the object identifier of Kerberos 5, and its kind.
	mechanismID   = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"
	requestPrefix = mechanismID + "\x01\x00"
	replyPrefix   = mechanismID + "\x02\x00"

	// GSSAPI puts the client's flags in the place of the authenticator's checksum.
	checksumType   = 0x8003
	checksumLength = 24
	checksumFlags  = 20 // offset
	flagMutual     = 2
)

type request struct {
	Version       int                 `asn1:"explicit,tag:0"`
	Type          int                 `asn1:"explicit,tag:1"`
	Options       asn1.BitString      `asn1:"explicit,tag:2"`
	Ticket        asn1.RawValue       `asn1:"explicit,tag:3"`
	Authenticator types.EncryptedData `asn1:"explicit,tag:4"`
}

type sealedTicket struct {
	Version int                 `asn1:"explicit,tag:0"`
	Realm   string              `asn1:"generalstring,explicit,tag:1"`
	Service types.PrincipalName `asn1:"explicit,tag:2"`
	Data    types.EncryptedData `asn1:"explicit,tag:3"`
}

type ticket struct {
	Flags     asn1.BitString      `asn1:"explicit,tag:0"`
	Key       types.EncryptionKey `asn1:"explicit,tag:1"`
	Realm     string              `asn1:"generalstring,explicit,tag:2"`
	Client    types.PrincipalName `asn1:"explicit,tag:3"`
	Transited struct{}            `asn1:"explicit,tag:4"`
	AuthTime  time.Time           `asn1:"generalized,explicit,tag:5"`
	StartTime time.Time           `asn1:"generalized,explicit,optional,tag:6"`
	EndTime   time.Time           `asn1:"generalized,explicit,tag:7"`
}

func (t *ticket) client() Principal { return Principal{t.Client.NameString, t.Realm} }

type authenticator types.Authenticator

func (a *authenticator) isForGSSAPI() bool {
	return a.Cksum.CksumType == checksumType && len(a.Cksum.Checksum) >= checksumLength
}

// isMutual reports whether the client wants a reply. The request's options say so too, but anyone
// on the path can change those.
func (a *authenticator) isMutual() bool { return a.Cksum.Checksum[checksumFlags]&flagMutual != 0 }

type reply struct {
	Version int                 `asn1:"explicit,tag:0"`
	Type    int                 `asn1:"explicit,tag:1"`
	Data    types.EncryptedData `asn1:"explicit,tag:2"`
}

type replyPart struct {
	Time         time.Time           `asn1:"generalized,explicit,tag:0"`
	Microseconds int                 `asn1:"explicit,tag:1"`
	Key          types.EncryptionKey `asn1:"explicit,tag:2"`
	Sequence     int64               `asn1:"explicit,tag:3"`
}

func decodeToken(token []byte, prefix string, tag int, into any) error {
	var frame asn1.RawValue
	_, err := asn1.Unmarshal(token, &frame)
	body, found := bytes.CutPrefix(frame.Bytes, []byte(prefix))
	if err != nil || !found || frame.Class != asn1.ClassApplication || frame.Tag != 0 {
		return ErrMalformed
	}
	return decode(body, tag, into)
}

func decode(data []byte, tag int, into any) error {
	if _, err := asn1.UnmarshalWithParams(data, into, fmt.Sprint("application,explicit,tag:", tag)); err != nil {
		return ErrMalformed
	}
	return nil
}

func encodeToken(prefix string, tag int, message any) ([]byte, error) {
	body, err := encode(tag, message)
	if err != nil {
		return nil, err
	}
	return withTag(0, slices.Concat([]byte(prefix), body))
}

func encode(tag int, message any) ([]byte, error) {
	body, err := asn1.Marshal(message)
	if err != nil {
		return nil, err
	}
	return withTag(tag, body)
}

func withTag(tag int, body []byte) ([]byte, error) {
	return asn1.Marshal(asn1.RawValue{Class: asn1.ClassApplication, Tag: tag, IsCompound: true, Bytes: body})
}

func encrypt(tag int, message any, key types.EncryptionKey, usage uint32) (types.EncryptedData, error) {
	plain, err := encode(tag, message)
	if err != nil {
		return types.EncryptedData{}, err
	}
	return crypto.GetEncryptedData(plain, key, usage, 0)
}

// decrypt works on a copy, because the caller may try another key on the same data.
func decrypt(data types.EncryptedData, key types.EncryptionKey, usage uint32) ([]byte, error) {
	return crypto.DecryptMessage(bytes.Clone(data.Cipher), key, usage)
}

// guarded turns a panic into ErrMalformed. gokrb5 slices its input without checking the length.
func guarded(parse func() error) (err error) {
	defer func() {
		if recover() != nil {
			err = ErrMalformed
		}
	}()
	return parse()
}
