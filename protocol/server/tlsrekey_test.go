package server

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"net"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/chacha20poly1305"
)

// Java and OpenSSL clients update their keys and can renegotiate. Go's client does neither, so these
// tests encrypt such records themselves, with the secrets from its key log.

const (
	handshakeRecord = 22
	dataRecord      = 23
)

// recorded is a connection that keeps what was sent and received.
type recorded struct {
	net.Conn
	sent, received bytes.Buffer
}

func (r *recorded) Write(b []byte) (int, error) {
	r.sent.Write(b)
	return r.Conn.Write(b)
}

func (r *recorded) Read(b []byte) (int, error) {
	n, err := r.Conn.Read(b)
	r.received.Write(b[:n])
	return n, err
}

func orPanic[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// dialLogged completes a handshake with an echo server, and returns the secret with the given label.
func dialLogged(t *testing.T, version uint16, label string) (c *tls.Conn, socket *recorded, secret []byte) {
	socket = &recorded{Conn: startTCPListener(t, Options{Dispatcher: dispatcherFunc(echo)}, tlsListener()).dial()}
	t.Cleanup(func() { socket.Close() })
	var keyLog strings.Builder
	_, config := testTLS()
	config = config.Clone()
	config.KeyLogWriter, config.MaxVersion = &keyLog, version
	config.CipherSuites = []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256}
	c = tls.Client(socket, config)
	if err := c.Handshake(); err != nil {
		t.Fatal(err)
	}
	fields := strings.Fields(keyLog.String())
	return c, socket, orPanic(hex.DecodeString(fields[slices.Index(fields, label)+2]))
}

func recordHeader(kind byte, length int) []byte {
	return binary.BigEndian.AppendUint16([]byte{kind, 3, 3}, uint16(length))
}

// sealer13 encrypts a client's TLS 1.3 records (RFC 8446, sections 5.2 and 7).
type sealer13 struct {
	suite    uint16
	secret   []byte
	sequence uint64
}

func (s *sealer13) expand(label string, size int) []byte {
	info := slices.Concat([]byte{0, byte(size), byte(6 + len(label))}, []byte("tls13 "+label), []byte{0})
	return orPanic(hkdf.Expand(sha256.New, s.secret, string(info), size))
}

func (s *sealer13) seal(kind byte, content []byte) []byte {
	aead := orPanic(cipher.NewGCM(orPanic(aes.NewCipher(s.expand("key", 16)))))
	if s.suite == tls.TLS_CHACHA20_POLY1305_SHA256 { // on a processor without AES instructions
		aead = orPanic(chacha20poly1305.New(s.expand("key", 32)))
	}
	nonce := s.expand("iv", 12)
	subtle.XORBytes(nonce[4:], nonce[4:], binary.BigEndian.AppendUint64(nil, s.sequence))
	s.sequence++
	header := recordHeader(dataRecord, len(content)+1+aead.Overhead())
	return aead.Seal(slices.Clone(header), nonce, slices.Concat(content, []byte{kind}), header)
}

// updateKey returns a KeyUpdate that asks the server for one too.
func (s *sealer13) updateKey() []byte {
	record := s.seal(handshakeRecord, []byte{24, 0, 0, 1, 1})
	s.secret, s.sequence = s.expand("traffic upd", sha256.Size), 0
	return record
}

func TestKeyUpdatesAreAnsweredAndBounded(t *testing.T) {
	c, socket, secret := dialLogged(t, tls.VersionTLS13, "CLIENT_TRAFFIC_SECRET_0")
	s := &sealer13{suite: c.ConnectionState().CipherSuite, secret: secret}
	for i := range int32(200) { // more than could be queued at once
		send(t, socket, slices.Concat(s.updateKey(), s.seal(dataRecord, request(keyEcho, i, "new key"))))
		wantReply(t, c, i, "new key")
	}
	var flood []byte
	for _, b := range request(keyEcho, 1, strings.Repeat("x", 200)) {
		flood = slices.Concat(flood, s.updateKey(), s.seal(dataRecord, []byte{b}))
	}
	send(t, socket, flood)
	wantClosed(t, c)
}

func TestRenegotiationIsRefused(t *testing.T) {
	c, socket, master := dialLogged(t, tls.VersionTLS12, "CLIENT_RANDOM")
	const headerSize, randomAt = 5, 11
	sent := socket.sent.Bytes()
	hello := slices.Clone(sent[headerSize:][:binary.BigEndian.Uint16(sent[3:])])

	// The key block of RFC 5246, section 6.3: two keys of 16 bytes, then two salts of 4.
	seed := slices.Concat([]byte("key expansion"), socket.received.Bytes()[randomAt:][:32], sent[randomAt:][:32])
	sum := func(parts ...[]byte) []byte {
		mac := hmac.New(sha256.New, master)
		mac.Write(slices.Concat(parts...))
		return mac.Sum(nil)
	}
	keys := slices.Concat(sum(sum(seed), seed), sum(sum(sum(seed)), seed))
	aead := orPanic(cipher.NewGCM(orPanic(aes.NewCipher(keys[:16]))))
	seal := func(sequence uint64, kind byte, content []byte) []byte {
		number := binary.BigEndian.AppendUint64(nil, sequence)
		return aead.Seal(slices.Concat(recordHeader(kind, len(number)+len(content)+aead.Overhead()), number),
			slices.Concat(keys[32:36], number), content, slices.Concat(number, recordHeader(kind, len(content))))
	}
	send(t, socket, seal(1, dataRecord, request(keyEcho, 1, "the keys are right")))
	wantReply(t, c, 1, "the keys are right")
	send(t, socket, seal(2, handshakeRecord, hello))
	if _, err := c.Read(make([]byte, 1)); err == nil || err.Error() != "remote error: tls: unexpected message" {
		t.Errorf("a second ClientHello got %v", err)
	}
}
