package sasl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"time"

	"ottla/internal/base/kerberos"
	"ottla/protocol"
)

// Identity is the result of a successful login.
type Identity struct {
	Principal protocol.Principal
	// Expires is when the token that was shown expires. It is zero for a password.
	Expires time.Time
	// Delegated says that the client showed a delegation token, whose owner is Principal.
	Delegated bool
	// NodeOnly says that the password was checked against the node's settings instead of the
	// cluster's metadata. Such a login permits the handshake between nodes and nothing else.
	NodeOnly bool
	// StoredAs is the SCRAM user or the id of the delegation token that was checked against the cluster's
	// metadata. It is empty for any other login.
	StoredAs string
}

func userIdentity(name string) *Identity {
	return &Identity{Principal: protocol.Principal{Type: "User", Name: name}}
}

// Wait blocks until done is closed, or returns an error if the client or the server went away first.
type Wait func(done <-chan struct{}) error

func (w Wait) sleep(d time.Duration) error {
	if d <= 0 {
		return nil
	}
	done := make(chan struct{})
	defer time.AfterFunc(d, func() { close(done) }).Stop()
	return w(done)
}

func waitOn(ctx context.Context) Wait {
	return func(done <-chan struct{}) error {
		select {
		case <-done:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// caller is the client of one step.
type caller struct {
	from netip.AddrPort
	wait Wait
}

// exchange is the step machine of one login with one mechanism. A step returns the answer, with an
// identity if the login is complete. An error ends the exchange. It is a *Failure or Wait's error.
type exchange interface {
	step(c caller, message []byte) (answer []byte, id *Identity, err error)
}

// mechanism is an enabled mechanism.
type mechanism struct {
	begin      func() exchange
	maxSession time.Duration // connections.max.reauth.ms; 0 is no limit
}

// Server authenticates the clients of one listener. Its methods may be called from any goroutine.
type Server struct {
	o            Options
	names        []string         // of the mechanisms that are served
	switchedOff  map[string]error // why the other enabled mechanisms are not
	mechanisms   map[string]mechanism
	failureDelay time.Duration
	maxMessage   int64

	plain  plainUsers      // nil unless PLAIN is enabled
	scram  []*scramServer  // one for each enabled hash
	bearer *tokenValidator // nil unless OAUTHBEARER is enabled

	acceptor *kerberos.Acceptor // nil unless GSSAPI is served
}

// NewServer reads the listener's SASL settings, and fetches the signing keys if OAUTHBEARER is
// enabled. It switches off, with a warning, a mechanism that it cannot serve as configured, even the
// last one: then nobody can log in. Invalid settings are an error. The caller must call Close.
func NewServer(ctx context.Context, o Options) (*Server, error) {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Throttle == nil {
		o.Throttle = new(Throttle)
	}
	if o.Credentials == nil {
		o.Credentials = noCredentials{}
	}
	set := &settings{Options: o}
	s := &Server{
		o: o, mechanisms: map[string]mechanism{}, switchedOff: map[string]error{},
		failureDelay: set.duration("connection.failed.authentication.delay.ms", time.Millisecond),
		maxMessage:   set.number("sasl.server.max.receive.size"),
	}
	s.enableAll(set)
	if err := set.err(); err != nil {
		return nil, err
	}
	if s.bearer != nil && s.bearer.keys != nil && (!o.Offline || s.bearer.keys.endpoint.isFile()) {
		if err := s.bearer.keys.start(ctx); err != nil {
			set.fail("%w", err)
			return nil, set.err()
		}
	}
	o.Metrics.open(o.Listener, s.names)
	return s, nil
}

const (
	handlerSetting = "sasl.server.callback.handler.class"
	plainHandler   = kafkaSecurity + "plain.internals.PlainServerCallbackHandler"
	scramHandler   = kafkaSecurity + "scram.internals.ScramServerCallbackHandler"
)

// enableAll sorts sasl.enabled.mechanisms into those that are served and those that are switched off.
func (s *Server) enableAll(set *settings) {
	enabled := set.list("sasl.enabled.mechanisms")
	if len(enabled) == 0 {
		set.fail("sasl.enabled.mechanisms is empty: use %s", supportedMechanisms)
	}
	hasJAAS := false
	for _, name := range enabled {
		set.mechanism = name
		before := len(set.errs)
		jaas := set.readJAAS()
		if len(set.errs) > before {
			return // the other mechanisms may share the JAAS file, and would repeat its error
		}
		hasJAAS = hasJAAS || jaas.modules != nil
		if err := s.enable(set, jaas); err != nil {
			s.switchedOff[name] = err
		} else {
			s.names = append(s.names, name)
		}
	}
	// Kafka does not start without a JAAS entry either, so this is an unfinished configuration.
	unfinished := len(s.names) == 0 && !hasJAAS
	const bitnami = "With Bitnami's variables, set KAFKA_CLIENT_PASSWORDS, KAFKA_INTER_BROKER_PASSWORD and " +
		"KAFKA_CONTROLLER_PASSWORD: they have no default"
	if _, chosen := set.Lookup("sasl.enabled.mechanisms"); unfinished && !chosen {
		set.fail("no logins are configured: set sasl.enabled.mechanisms to %s, and define their users. %s",
			supportedMechanisms, bitnami)
		return
	}
	if unfinished && s.switchedOff[Plain] != nil {
		s.switchedOff[Plain] = fmt.Errorf("%w %s", s.switchedOff[Plain], bitnami)
	}
	for _, name := range enabled {
		switch cause := s.switchedOff[name]; {
		case cause != nil && unfinished:
			set.fail("%w", cause)
		case cause != nil:
			set.Logger.Warn("a SASL mechanism is switched off", "listener", set.Listener, "mechanism", name, "cause", cause)
		}
	}
	if len(s.names) == 0 && !unfinished {
		set.Logger.Warn("nobody can log in on this listener: all its SASL mechanisms are switched off",
			"listener", set.Listener)
	}
}

// enable adds the mechanism that set is about, or returns why it is switched off.
func (s *Server) enable(set *settings, jaas jaasEntries) (err error) {
	if err := checkMechanism(set.mechanism); err != nil {
		return fmt.Errorf("sasl.enabled.mechanisms: %w", err)
	}
	if err := jaas.checkClasses(set.mechanism); err != nil {
		return err
	}
	m := mechanism{maxSession: set.duration("connections.max.reauth.ms", time.Millisecond)}
	switch set.mechanism {
	case Plain:
		if err = checkHandler(set, plainHandler); err == nil {
			s.plain, err = newPlainUsers(set, jaas)
		}
		m.begin = func() exchange { return plainExchange{s} }
	case gssapi:
		m.begin, err = s.newGSSAPI(set, jaas)
	case OAuthBearer:
		s.bearer, err = newTokenValidator(set, jaas.options(OAuthBearer))
		m.begin = func() exchange { return &bearerExchange{server: s} }
	default:
		if err = checkHandler(set, scramHandler); err == nil {
			scram := newScramServer(set, jaas.options(set.mechanism))
			s.scram = append(s.scram, scram)
			m.begin = func() exchange { return &scramExchange{scramServer: scram} }
		}
	}
	if err == nil {
		s.mechanisms[set.mechanism] = m
	}
	return err
}

// checkHandler returns an error for a callback handler other than Kafka's own. A handler that is set
// for the whole listener or node passes if it is evidently for another mechanism.
func checkHandler(set *settings, builtIn string) error {
	class, err := set.class(handlerSetting, builtIn)
	forAnother := class == plainHandler || class == scramHandler || strings.Contains(strings.ToLower(class), "oauth")
	if _, own := set.prefixed(handlerSetting); forAnother && !own {
		return nil
	}
	return err
}

// Close stops refreshing the signing keys.
func (s *Server) Close() {
	if s.bearer != nil && s.bearer.keys != nil {
		s.bearer.keys.stop()
	}
}

// Mechanisms returns the mechanisms that are served. The slice is shared.
func (s *Server) Mechanisms() []string { return s.names }

// fail reports a failed login and holds its answer back, once. Any other error passes through.
func (s *Server) fail(c caller, mechanism string, err error) error {
	f, ok := errors.AsType[*Failure](err)
	if !ok || f.reported {
		return err
	}
	s.report(c.from, mechanism, f)
	if err := c.wait.sleep(max(s.failureDelay, time.Until(f.holdUntil))); err != nil {
		return err
	}
	return f
}

func (s *Server) report(from netip.AddrPort, mechanism string, f *Failure) {
	f.Listener, f.From, f.Mechanism, f.reported = cmp.Or(f.Listener, s.o.Listener), from, mechanism, true
	s.o.Metrics.login(f.Listener, mechanism, string(f.Reason))
	if s.o.OnFailure != nil {
		s.o.OnFailure(f)
	}
}
