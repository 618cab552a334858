package kerberos

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/types"
)

const (
	// The flags of a wrap token.
	sentByAcceptor = 1
	acceptorSubkey = 4

	noSecurityLayer = 1
)

// Login is the exchange with one client:
//
//	ticket and authenticator  ->
//	                          <-  reply with a new key     (only with mutual authentication)
//	empty message             ->                           (likewise)
//	                          <-  signed offer of no security layer
//	signed choice             ->
type Login struct {
	// Client is the ticket's owner, once the ticket is decrypted. It is proven when Step is done.
	Client Principal

	acceptor *Acceptor
	next     func(message []byte) ([]byte, error) // nil when the login is complete
	key      types.EncryptionKey                  // signs the offer and the choice
	keyFlag  byte                                 // acceptorSubkey, if the broker has chosen the key
	sequence uint32                               // of the offer
}

// Begin returns a login that waits for its first message.
func (a *Acceptor) Begin() *Login {
	l := &Login{acceptor: a}
	l.next = l.accept
	return l
}

// Step answers the client's next message, and keeps no reference to it. An error ends the login.
func (l *Login) Step(message []byte) (answer []byte, done bool, err error) {
	err = guarded(func() (err error) {
		answer, err = l.next(message)
		return err
	})
	return answer, err == nil && l.next == nil, err
}

func (l *Login) accept(token []byte) ([]byte, error) {
	var r request
	var sealed sealedTicket
	if decodeToken(token, requestPrefix, tagRequest, &r) != nil || r.Version != protocolVersion ||
		r.Type != tagRequest || decode(r.Ticket.Bytes, tagSealedTicket, &sealed) != nil {
		return nil, ErrMalformed
	}
	t, err := l.acceptor.openTicket(sealed)
	if err != nil {
		return nil, err
	}
	l.Client = t.client()
	auth, err := l.acceptor.verify(t, r.Authenticator)
	if err != nil {
		return nil, err
	}
	l.key, l.sequence = t.Key, uint32(auth.SeqNumber)
	if len(auth.SubKey.KeyValue) > 0 {
		l.key = auth.SubKey
	}
	switch {
	case !isAES(l.key.KeyType):
		return nil, notAES("client's subkey", l.key.KeyType)
	case auth.isMutual():
		return l.reply(t, auth)
	}
	return l.offer(nil)
}

// reply proves the broker's identity. Its new key makes a recording of this login useless on any broker.
func (l *Login) reply(t *ticket, auth *authenticator) ([]byte, error) {
	l.key.KeyValue = make([]byte, len(l.key.KeyValue))
	_, _ = rand.Read(l.key.KeyValue) // it never fails
	l.keyFlag, l.sequence, l.next = acceptorSubkey, 1, l.offer
	part := replyPart{auth.CTime, auth.Cusec, l.key, int64(l.sequence)}
	data, err := encrypt(tagReplyPart, part, t.Key, keyusage.AP_REP_ENCPART)
	if err != nil {
		return nil, err
	}
	return encodeToken(replyPrefix, tagReply, reply{protocolVersion, tagReply, data})
}

func (l *Login) offer(message []byte) ([]byte, error) {
	if len(message) > 0 {
		return nil, ErrMalformed
	}
	offer := gssapi.WrapToken{
		Flags: sentByAcceptor | l.keyFlag, SndSeqNum: uint64(l.sequence), Payload: []byte{noSecurityLayer, 0, 0, 0},
	}
	if offer.SetCheckSum(l.key, keyusage.GSSAPI_ACCEPTOR_SEAL) != nil {
		return nil, ErrMalformed
	}
	offer.EC = uint16(len(offer.CheckSum))
	l.next = l.finish
	return offer.Marshal()
}

// finish checks the client's choice. As in Kafka, an authorization id after it has no effect.
func (l *Login) finish(message []byte) ([]byte, error) {
	if len(message) <= gssapi.HdrLen {
		return nil, ErrMalformed
	}
	// Windows rotates the body (RFC 4121, section 4.2.5), and gokrb5 does not undo that.
	header, body := message[:gssapi.HdrLen], message[gssapi.HdrLen:]
	rotation := int(binary.BigEndian.Uint16(header[6:])) % len(body)
	var choice gssapi.WrapToken
	if choice.Unmarshal(slices.Concat(header, body[rotation:], body[:rotation]), false) != nil {
		return nil, ErrMalformed
	}
	if valid, _ := choice.Verify(l.key, keyusage.GSSAPI_INITIATOR_SEAL); !valid { // its error has the right checksum
		return nil, errors.New("the last message is not signed with the key of this login, so it may be a replay")
	}
	if len(choice.Payload) < 4 || choice.Payload[0] != noSecurityLayer {
		return nil, errors.New("the client asks for a SASL security layer: use SASL_SSL for encryption")
	}
	l.next = nil
	return nil, nil
}
