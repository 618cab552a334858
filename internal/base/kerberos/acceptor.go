// Package kerberos is the server's side of SASL GSSAPI (RFC 4752, RFC 4121), and Kafka's rules from a
// principal to a user name. It needs only a keytab, and never contacts a KDC.
//
// gokrb5 supplies the ciphers, the keytab format and the wrap token. The checks are here, because
// its own need packages that bring a DNS client, an RPC decoder and a replay cache without a bound.
package kerberos

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"
)

// The errors that callers tell apart. The text of any error of a login may be shown to the client,
// except that of ErrTemporary.
var (
	ErrMalformed = errors.New("the message is not a valid Kerberos 5 token")
	ErrExpired   = errors.New("the ticket has expired")
	ErrTemporary = errors.New("the client must try again")
)

// Principal is a Kerberos name, such as kafka/broker1@EXAMPLE.COM.
type Principal struct {
	Parts []string
	Realm string
}

func (p Principal) String() string { return strings.Join(p.Parts, "/") + "@" + p.Realm }

// Acceptor checks the tickets for one service. Its methods may be called from any goroutine.
type Acceptor struct {
	// OnlyTLS says that a login to this broker cannot have been recorded. The acceptor then admits a request
	// that is dated before its start, as that of a client with a slow clock is. Set it before Begin.
	OnlyTLS bool

	service   string
	keytab    string
	clockSkew time.Duration
	started   time.Time
}

// NewAcceptor returns an error unless the keytab file has a usable key of the service's principal.
func NewAcceptor(service, keytab string, clockSkew time.Duration) (*Acceptor, error) {
	a := &Acceptor{service: service, keytab: keytab, clockSkew: clockSkew, started: time.Now()}
	if err := a.CheckKeytab(); err != nil {
		return nil, err
	}
	return a, nil
}

// CheckKeytab returns an error if the keytab has no usable key at present.
func (a *Acceptor) CheckKeytab() error {
	_, err := a.readKeys()
	return err
}

type serviceKey struct {
	types.EncryptionKey
	version int
}

// readKeys runs for every login, so that a new key works and a removed one stops working at once.
func (a *Acceptor) readKeys() (keys []serviceKey, _ error) {
	data, err := os.ReadFile(a.keytab)
	if err != nil {
		return nil, fmt.Errorf("cannot read the keytab: %w", err)
	}
	var table keytab.Keytab
	if guarded(func() error { return table.Unmarshal(data) }) != nil { // its errors quote the keys
		return nil, fmt.Errorf("%s is not a keytab, or is incomplete", a.keytab)
	}
	var others []string
	for _, e := range table.Entries {
		switch name := e.Principal.String(); {
		case !isAES(e.Key.KeyType):
		case strings.EqualFold(name, a.service): // as in Java and Active Directory
			keys = append(keys, serviceKey{e.Key, int(e.KVNO)})
		case !slices.Contains(others, name):
			others = append(others, name)
		}
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("the keytab %s has no AES key of %s (it has those of %q)", a.keytab, a.service, others)
	}
	return keys, nil
}

func isAES(encryptionType int32) bool {
	return etypeID.AES128_CTS_HMAC_SHA1_96 <= encryptionType && encryptionType <= etypeID.AES256_CTS_HMAC_SHA384_192
}

func notAES(what string, encryptionType int32) error {
	return fmt.Errorf("the %s has encryption type %d, but only AES is accepted: enable it for the broker's "+
		"principal and for the client", what, encryptionType)
}

// openTicket uses the ticket's service name only to explain a failure. No key protects that name, and
// Active Directory gives one key to all names of an account, such as that of a load balancer.
func (a *Acceptor) openTicket(sealed sealedTicket) (*ticket, error) {
	t, err := a.decryptTicket(sealed)
	asked := Principal{sealed.Service.NameString, sealed.Realm}.String()
	if err != nil && !errors.Is(err, ErrTemporary) && !strings.EqualFold(asked, a.service) {
		return nil, fmt.Errorf("the ticket is for %.128q, but the broker is %s: check the client's "+
			"sasl.kerberos.service.name, and the host name that it connects to", asked, a.service)
	}
	return t, err
}

// decryptTicket tries the keys of all versions, because keytabs for Active Directory often have a wrong one.
func (a *Acceptor) decryptTicket(sealed sealedTicket) (*ticket, error) {
	if !isAES(sealed.Data.EType) {
		return nil, notAES("ticket", sealed.Data.EType)
	}
	keys, err := a.readKeys()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrTemporary, err)
	}
	var versions []int
	for _, key := range keys {
		if key.KeyType != sealed.Data.EType {
			continue
		}
		if plain, err := decrypt(sealed.Data, key.EncryptionKey, keyusage.KDC_REP_TICKET); err == nil {
			t := new(ticket)
			return t, decode(plain, tagTicket, t)
		}
		versions = append(versions, key.version)
	}
	if slices.Contains(versions, sealed.Data.KVNO) {
		return nil, fmt.Errorf("key version %d in the broker's keytab does not decrypt the ticket: "+
			"export the keytab from the KDC again", sealed.Data.KVNO)
	}
	return nil, fmt.Errorf("the ticket needs key version %d of encryption type %d, but the broker's keytab has "+
		"the versions %d: update the keytab, or get a new ticket", sealed.Data.KVNO, sealed.Data.EType, versions)
}

// verify checks a request as in RFC 4120, section 3.2.3. Like Kafka, it leaves the path between
// realms to the KDC, and ignores a ticket's addresses and authorization data.
func (a *Acceptor) verify(t *ticket, sealed types.EncryptedData) (*authenticator, error) {
	if !isAES(t.Key.KeyType) {
		return nil, notAES("session key", t.Key.KeyType)
	}
	plain, err := decrypt(sealed, t.Key, keyusage.AP_REQ_AUTHENTICATOR)
	if err != nil {
		return nil, errors.New("the client does not have the ticket's session key")
	}
	auth := new(authenticator)
	if err := decode(plain, tagAuthenticator, auth); err != nil {
		return nil, err
	}
	now := time.Now()
	sent := auth.CTime.Add(time.Duration(auth.Cusec) * time.Microsecond)
	validFrom := t.StartTime
	if validFrom.IsZero() {
		validFrom = t.AuthTime
	}
	switch {
	case !auth.isForGSSAPI():
		return nil, ErrMalformed
	case auth.CRealm != t.Realm || !slices.Equal(auth.CName.NameString, t.Client.NameString):
		return nil, errors.New("the ticket belongs to another principal")
	case now.Sub(sent).Abs() > a.clockSkew:
		return nil, fmt.Errorf("the client's clock says %s and the broker's %s, but they may differ by only %v",
			timestamp(sent), timestamp(now), a.clockSkew)
	case t.Flags.At(flagInvalid) != 0:
		return nil, errors.New("the ticket is postdated, and the KDC has not validated it")
	case validFrom.Sub(now) > a.clockSkew:
		return nil, fmt.Errorf("the ticket is not valid before %s: check the KDC's clock", timestamp(validFrom))
	case now.Sub(t.EndTime) > a.clockSkew:
		return nil, fmt.Errorf("%w: it ended at %s, so get a new one", ErrExpired, timestamp(t.EndTime))
	}
	seen, forgotten := replays.add(t.client().String(), idOf(sealed.Cipher), sent, now.Add(-a.clockSkew))
	switch {
	case seen:
		return nil, errors.New("the request is a replay of an earlier login")
	case auth.isMutual(): // the last step needs a key that is new in each login
	case !a.OnlyTLS && sent.Before(a.started.Truncate(time.Millisecond)), forgotten:
		return nil, fmt.Errorf("%w: its request of %s is older than the logins that the broker remembers, so it "+
			"may be a replay: check the client's clock", ErrTemporary, timestamp(sent))
	}
	return auth, nil
}

func timestamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }
