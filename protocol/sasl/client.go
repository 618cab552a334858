package sasl

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/marker"
	"ottla/protocol"
	"ottla/protocol/wire"
)

var errRefused = errors.New("the other node refused it (its audit log has the cause)")

// Client logs a node in on another node's SASL listener. It may be used from any goroutine.
type Client struct {
	mechanism      string
	user, password string
	tokens         *tokenSource // for OAUTHBEARER

	// A SCRAM login first asks to be checked against the other node's own login module, which works
	// however old that node's metadata is. While a new password is rolled out the two modules
	// differ, and the metadata must decide. So a refusal sets the address's flag, and the next failure
	// clears it. A connection that merely ends must not set it: the metadata may lack the user.
	byMetadata addressFlags
}

// NewNodeClient reads the credentials from the listener's login module for the mechanism, as a
// Kafka broker does: username and password, or the settings of an OAuth token endpoint. The caller
// must call Close.
func NewNodeClient(o Options, mechanism string) (*Client, error) {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	set := &settings{Options: o, mechanism: mechanism}
	err := checkMechanism(mechanism)
	if mechanism == gssapi {
		err = errors.New("GSSAPI (Kerberos), which is Kafka's default, is only for clients: choose PLAIN, " +
			"SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER, add it to sasl.enabled.mechanisms and give it a login " +
			"module, or let the nodes use an SSL listener")
	}
	if err != nil {
		set.fail("the mechanism between nodes (sasl.mechanism.inter.broker.protocol or "+
			"sasl.mechanism.controller.protocol): %w", err)
		return nil, set.err()
	}
	jaas := set.readJAAS()
	if err := jaas.checkClasses(mechanism); err != nil {
		set.fail("%w", err)
	}
	module := jaas.options(mechanism)
	checkLoginClasses(set)
	c := &Client{mechanism: mechanism, user: module["username"], password: module["password"]}
	switch {
	case len(set.errs) > 0:
	case mechanism == OAuthBearer:
		c.tokens = newTokenSource(set, module)
	case c.user == "" || c.password == "":
		set.fail(`this node has no credentials to log in to other nodes, because %s: set %s=%s required `+
			`username="NAME" password="PASSWORD";`,
			jaas.lack("username or no password"), set.fullName(jaasSetting), moduleOf[mechanism])
	}
	if err := set.err(); err != nil {
		return nil, err
	}
	return c, nil
}

// checkLoginClasses refuses the classes with which Kafka would fetch credentials in its own way.
func checkLoginClasses(set *settings) {
	set.requireClass("sasl.login.class", kafkaSecurity+"authenticator.DefaultLogin",
		oauthPackage+"internals.OAuthBearerRefreshingLogin")
	set.requireClass("sasl.client.callback.handler.class", kafkaSecurity+"authenticator.SaslClientCallbackHandler",
		oauthPackage+"internals.OAuthBearerSaslClientCallbackHandler")
	set.requireClass(loginHandlerSetting, oauthPackage+"OAuthBearerLoginCallbackHandler",
		oauthPackage+"secured.OAuthBearerLoginCallbackHandler", unsecuredLoginHandler)
}

// Close stops renewing the token.
func (c *Client) Close() {
	if c.tokens != nil && c.tokens.cache != nil {
		c.tokens.cache.close()
	}
}

// User returns the user name that the node logs in with. It is "" for OAUTHBEARER.
func (c *Client) User() string { return c.user }

// Login authenticates a new connection. It reads no byte beyond the last answer.
// After an error the connection is unusable.
func (c *Client) Login(ctx context.Context, nc net.Conn) error {
	stop := context.AfterFunc(ctx, func() { _ = nc.SetDeadline(time.Unix(1, 0)) })
	err := c.login(ctx, &loginConn{nc: nc})
	if !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		return fmt.Errorf("%s login: %w", c.mechanism, err)
	}
	return nil
}

func (c *Client) login(ctx context.Context, conn *loginConn) error {
	resp, err := conn.call(&kmsg.SASLHandshakeRequest{Mechanism: c.mechanism})
	if err != nil {
		return err
	}
	switch handshake := resp.(*kmsg.SASLHandshakeResponse); handshake.ErrorCode {
	case 0:
	case kerr.IllegalSaslState.Code:
		return errors.New("the other node's listener does not use SASL")
	default:
		return fmt.Errorf("the other node's listener enables only %q", handshake.SupportedMechanisms)
	}
	switch c.mechanism {
	case Plain:
		_, err = conn.authenticate("\x00" + c.user + "\x00" + c.password)
	case OAuthBearer:
		err = c.bearerLogin(ctx, conn)
	default:
		flag := c.byMetadata.of(conn.nc.RemoteAddr())
		byMetadata := flag.Load()
		if err = c.scramLogin(conn, byMetadata); err != nil {
			flag.Store(!byMetadata && errors.Is(err, errRefused))
		}
	}
	return err
}

// addressFlags is a fixed table of flags. Addresses that share a flag only cost each other a retry.
type addressFlags [1024]atomic.Bool

func (s *addressFlags) of(address net.Addr) *atomic.Bool {
	return &s[int(binary.BigEndian.Uint16(SHA256.digest([]byte(fmt.Sprint(address)))))%len(s)]
}

func (c *Client) bearerLogin(ctx context.Context, conn *loginConn) error {
	token, err := c.tokens.token(ctx)
	if err != nil {
		return err
	}
	answer, err := conn.authenticate("n,,\x01auth=Bearer " + token + "\x01\x01")
	if err == nil && answer != "" {
		if c.tokens.cache != nil {
			c.tokens.cache.forget()
		}
		return errors.New("the other node refused the token: its audit log has the cause")
	}
	return err
}

func (c *Client) scramLogin(conn *loginConn, byMetadata bool) error {
	m, _ := scramMechanismOf(c.mechanism)
	nonce := rand.Text()
	first := "n=" + nameEscaper.Replace(c.user) + ",r=" + nonce
	if !byMetadata {
		first += "," + nodeExtension + "=true"
	}
	challenge, err := conn.authenticate("n,," + first)
	if err != nil {
		return err
	}
	nonce, salt, iterations, err := parseServerFirst(challenge, nonce)
	if err != nil {
		return err
	}
	salted, err := m.SaltPassword(c.password, salt, iterations)
	if err != nil {
		return err
	}
	final := "c=" + encode([]byte("n,,")) + ",r=" + nonce
	transcript := first + "," + challenge + "," + final
	keys, proof := m.Credential(salted, salt, iterations), m.mac(salted, "Client Key")
	subtle.XORBytes(proof, proof, m.mac(keys.StoredKey, transcript))
	answer, err := conn.authenticate(final + ",p=" + encode(proof))
	if err == nil && !hmac.Equal([]byte(answer), []byte("v="+encode(m.mac(keys.ServerKey, transcript)))) {
		return errors.New("the other node did not prove that it knows the password")
	}
	return err
}

// parseServerFirst reads "r=nonce,s=salt,i=iterations". It bounds the work that a server can ask for.
func parseServerFirst(message, clientNonce string) (nonce string, salt []byte, iterations int, err error) {
	fields := strings.SplitN(message, ",", 4)
	if len(fields) < 3 || !strings.HasPrefix(fields[0], "r="+clientNonce) || fields[0] == "r="+clientNonce {
		return "", nil, 0, errors.New("the other node's SCRAM challenge has an invalid nonce")
	}
	if salt, err = base64.StdEncoding.DecodeString(strings.TrimPrefix(fields[1], "s=")); err != nil {
		return "", nil, 0, errors.New("the other node's SCRAM challenge has an invalid salt")
	}
	iterations, err = strconv.Atoi(strings.TrimPrefix(fields[2], "i="))
	if err != nil || iterations < MinIterations || iterations > MaxIterations {
		return "", nil, 0, fmt.Errorf("the other node's SCRAM challenge must ask for %d to %d iterations",
			MinIterations, MaxIterations)
	}
	return fields[0][len("r="):], salt, iterations, nil
}

// loginConn sends SASL requests in version 1, one at a time.
type loginConn struct {
	nc            net.Conn
	correlationID int32
}

func (c *loginConn) authenticate(message string) (string, error) {
	resp, err := c.call(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(message)})
	if err != nil {
		return "", err
	}
	r := resp.(*kmsg.SASLAuthenticateResponse)
	if r.ErrorCode == 0 {
		return string(r.SASLAuthBytes), nil
	}
	text := kerr.TypedErrorForCode(r.ErrorCode).Message
	if r.ErrorMessage != nil {
		text = protocol.Printable(shorten(*r.ErrorMessage))
	}
	return "", fmt.Errorf("%w: %s", errRefused, text)
}

func (c *loginConn) call(req kmsg.Request) (kmsg.Response, error) {
	c.correlationID++
	req.SetVersion(1)
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(marker.NodeClientID))
	if _, err := c.nc.Write(formatter.AppendRequest(nil, req, c.correlationID)); err != nil {
		return nil, err
	}
	var head [8]byte
	if _, err := io.ReadFull(c.nc, head[:]); err != nil {
		return nil, err
	}
	size, id := binary.BigEndian.Uint32(head[:]), int32(binary.BigEndian.Uint32(head[4:]))
	if size < 4 || size > wire.MaxUnauthenticatedFrame || id != c.correlationID {
		return nil, errors.New("the answer is not a SASL response: check the listener's security protocol")
	}
	body := make([]byte, size-4)
	if _, err := io.ReadFull(c.nc, body); err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	return resp, resp.ReadFrom(body)
}
