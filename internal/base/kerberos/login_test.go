package kerberos

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"
)

const aes256 = etypeID.AES256_CTS_HMAC_SHA1_96

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func expect(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func newKey() types.EncryptionKey {
	return types.EncryptionKey{KeyType: aes256, KeyValue: []byte(rand.Text() + rand.Text())[:32]}
}

func writeKeytab(t *testing.T, path string, version uint8) types.EncryptionKey {
	table := keytab.New()
	expect(t, table.AddEntry("kafka/host", "R", rand.Text(), time.Now(), version, aes256), "")
	expect(t, os.WriteFile(path, must(table.Marshal()), 0o600), "")
	return table.Entries[0].Key
}

// client plays the KDC too. A test changes its fields before it asks for a token.
type client struct {
	serviceKey types.EncryptionKey
	sealed     sealedTicket
	ticket     ticket
	auth       authenticator
	layer      byte
	rotation   int
}

// withClient runs a test at a fixed time, with a client that may log in.
func withClient(t *testing.T, test func(*testing.T, *Acceptor, *client)) {
	synctest.Test(t, func(t *testing.T) {
		path, now, alice := filepath.Join(t.TempDir(), "keytab"), time.Now().UTC(), types.NewPrincipalName(1, "alice")
		c := &client{
			serviceKey: writeKeytab(t, path, 1), layer: noSecurityLayer,
			sealed: sealedTicket{5, "R", types.NewPrincipalName(1, "kafka/host"), types.EncryptedData{EType: aes256, KVNO: 1}},
			ticket: ticket{
				Flags: types.NewKrbFlags(), Key: newKey(), Realm: "R", Client: alice, AuthTime: now, EndTime: now.Add(time.Hour),
			},
			auth: authenticator{
				AVNO: 5, CRealm: "R", CName: alice, CTime: now, SubKey: newKey(),
				Cksum: types.Checksum{CksumType: checksumType, Checksum: make([]byte, checksumLength)},
			},
		}
		test(t, must(NewAcceptor("kafka/host@R", path, 5*time.Minute)), c)
	})
}

func (c *client) token() []byte {
	sealed := c.sealed
	if sealed.Data.Cipher == nil {
		sealed.Data.Cipher = must(encrypt(tagTicket, c.ticket, c.serviceKey, keyusage.KDC_REP_TICKET)).Cipher
	}
	return must(encodeToken(requestPrefix, tagRequest, request{
		5, tagRequest, types.NewKrbFlags(),
		asn1.RawValue{Class: asn1.ClassContextSpecific, Tag: 3, IsCompound: true, Bytes: must(encode(tagSealedTicket, sealed))},
		must(encrypt(tagAuthenticator, c.auth, c.ticket.Key, keyusage.AP_REQ_AUTHENTICATOR)),
	}))
}

// logIn returns the messages that it has sent.
func (c *client) logIn(a *Acceptor) ([][]byte, error) {
	l, sent, key := a.Begin(), [][]byte{c.token()}, c.auth.SubKey
	answer, _, err := l.Step(sent[0])
	if err != nil {
		return nil, err
	}
	if r, part := new(reply), new(replyPart); decodeToken(answer, replyPrefix, tagReply, r) == nil {
		must(0, decode(must(decrypt(r.Data, c.ticket.Key, keyusage.AP_REP_ENCPART)), tagReplyPart, part))
		key, sent = part.Key, append(sent, nil)
	}
	choice := must(must(gssapi.NewInitiatorWrapToken([]byte{c.layer, 0, 0, 0}, key)).Marshal())
	choice[7] = byte(c.rotation)
	cut := len(choice) - c.rotation
	sent = append(sent, slices.Concat(choice[:gssapi.HdrLen], choice[cut:], choice[gssapi.HdrLen:cut]))
	return sent, play(l, sent[1:]...)
}

func play(l *Login, messages ...[]byte) error {
	for _, message := range messages {
		if _, done, err := l.Step(message); done || err != nil {
			return err
		}
	}
	return errors.New("the login is incomplete")
}

func TestARefusalNamesItsCause(t *testing.T) {
	in := func(minutes time.Duration) time.Time { return time.Now().UTC().Add(minutes * time.Minute) }
	for _, row := range []struct {
		want   string
		change func(*client)
	}{
		{"", func(c *client) { c.rotation = 12 }},
		{"", func(c *client) { c.sealed.Data.KVNO = 9 }},
		{"", func(c *client) { c.auth.CTime, c.ticket.EndTime = in(4), in(-4) }},
		{"has expired", func(c *client) { c.ticket.EndTime = in(-6) }},
		{"not valid before", func(c *client) { c.ticket.StartTime = in(6) }},
		{"not valid before", func(c *client) { c.ticket.AuthTime = in(6) }},
		{"postdated", func(c *client) { types.SetFlag(&c.ticket.Flags, flagInvalid) }},
		{"clock says", func(c *client) { c.auth.CTime = in(6) }},
		{"clock says", func(c *client) { c.auth.CTime = in(-6) }},
		{"another principal", func(c *client) { c.auth.CRealm = "S" }},
		{"another principal", func(c *client) { c.auth.CName.NameString = []string{"admin"} }},
		{"", func(c *client) { c.sealed.Service.NameString[1] = "balancer" }},
		{"service.name", func(c *client) { c.serviceKey, c.sealed.Service.NameString[0] = newKey(), "web" }},
		{"export the keytab", func(c *client) { c.serviceKey = newKey() }},
		{"needs key version 2", func(c *client) { c.serviceKey, c.sealed.Data.KVNO = newKey(), 2 }},
		{"only AES", func(c *client) { c.sealed.Data.EType = etypeID.RC4_HMAC }},
		{"only AES", func(c *client) { c.auth.SubKey.KeyType = etypeID.RC4_HMAC }},
		{"security layer", func(c *client) { c.layer = 4 }},
		{"not a valid", func(c *client) { c.auth.Cksum.CksumType = 1 }},
		{"not a valid", func(c *client) { c.auth.SubKey.KeyValue = []byte{1} }},
		{"not a valid", func(c *client) { c.sealed.Data.Cipher = []byte{1} }},
	} {
		withClient(t, func(t *testing.T, a *Acceptor, c *client) {
			row.change(c)
			_, err := c.logIn(a)
			expect(t, err, row.want)
		})
	}
}

func TestAReplayIsRefusedAlsoAfterARestart(t *testing.T) {
	for flags, want := range map[byte]string{0: "older than the logins", flagMutual: "not signed with the key"} {
		withClient(t, func(t *testing.T, a *Acceptor, c *client) {
			c.auth.Cksum.Checksum[checksumFlags] = flags
			recording := must(c.logIn(a))
			expect(t, play(a.Begin(), recording...), "is a replay")
			replays = replayCache{}
			a.started = a.started.Add(time.Second)
			expect(t, play(a.Begin(), recording...), want)
		})
	}
}

func TestASlowClockNeedNotWaitAfterAStartWithOnlyTLS(t *testing.T) {
	withClient(t, func(t *testing.T, a *Acceptor, c *client) {
		replays = replayCache{}
		c.auth.CTime = c.auth.CTime.Add(-2 * time.Minute)
		expect(t, play(a.Begin(), c.token()), "older than the logins")
		a.OnlyTLS = true
		recording := must(c.logIn(a))
		expect(t, play(a.Begin(), recording...), "is a replay")
	})
}

func TestAFullReplayCacheAdmitsNoReplay(t *testing.T) {
	var cache replayCache
	add := func(n int64) (seen, forgotten bool) {
		return cache.add("alice", idOf(binary.BigEndian.AppendUint64(make([]byte, 4), uint64(n))),
			time.UnixMicro(n+1), time.UnixMicro(0))
	}
	for n := range int64(maxRemembered + 10) {
		if seen, forgotten := add(n); seen || forgotten {
			t.Fatalf("login %d is refused", n)
		}
	}
	if _, forgotten := add(9); !forgotten || len(cache.seen) > maxRemembered {
		t.Errorf("forgotten is %v, with %d entries", forgotten, len(cache.seen))
	}
}

func TestCorruptMessagesLogNobodyIn(t *testing.T) {
	withClient(t, func(t *testing.T, a *Acceptor, c *client) {
		recording := must(c.logIn(a))
		for i := range recording[0] {
			changed := bytes.Clone(recording[0])
			changed[i] ^= 0x21
			if play(a.Begin(), changed, recording[1]) == nil || play(a.Begin(), changed[:i], recording[1]) == nil {
				t.Errorf("a replay passes with a change at byte %d", i)
			}
		}
		for i := range recording[1] {
			if play(a.Begin(), c.token(), recording[1][:i]) == nil {
				t.Errorf("%d bytes of the last message pass", i)
			}
		}
	})
}

func TestTheKeytabIsReadForEachLogin(t *testing.T) {
	withClient(t, func(t *testing.T, a *Acceptor, c *client) {
		rotated := writeKeytab(t, a.keytab, 2)
		expect(t, play(a.Begin(), c.token()), "has the versions [2]")
		c.serviceKey = rotated
		must(c.logIn(a))
		must(NewAcceptor("kafka/HOST@R", a.keytab, time.Minute))
		_, err := NewAcceptor("kafka/other@R", a.keytab, time.Minute)
		expect(t, err, `it has those of ["kafka/host@R"]`)
		expect(t, os.Truncate(a.keytab, 60), "")
		expect(t, play(a.Begin(), c.token()), "try again: "+a.keytab+" is not a keytab")
	})
}
