package sasl

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"time"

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
	names        []string
	mechanisms   map[string]mechanism
	failureDelay time.Duration
	maxMessage   int64

	plain  plainUsers      // nil unless PLAIN is enabled
	scram  []*scramServer  // one for each enabled hash
	bearer *tokenValidator // nil unless OAUTHBEARER is enabled
}

// NewServer reads the listener's SASL settings, and fetches the signing keys if OAUTHBEARER is
// enabled. It returns an error for a setting that it cannot enforce. The caller must call Close.
func NewServer(ctx context.Context, o Options) (*Server, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Throttle == nil {
		o.Throttle = new(Throttle)
	}
	if o.Credentials == nil {
		o.Credentials = noCredentials{}
	}
	set := &settings{Options: o}
	s := &Server{
		o: o, names: set.list("sasl.enabled.mechanisms"), mechanisms: map[string]mechanism{},
		failureDelay: set.duration("connection.failed.authentication.delay.ms", time.Millisecond),
		maxMessage:   set.number("sasl.server.max.receive.size"),
	}
	if len(s.names) == 0 {
		set.fail("sasl.enabled.mechanisms is empty: use %s", supportedMechanisms)
	}
	for _, name := range s.names {
		if err := checkMechanism(name); err != nil {
			set.fail("sasl.enabled.mechanisms: %w", err)
			continue
		}
		set.mechanism = name
		s.enable(set)
	}
	if err := set.err(); err != nil {
		return nil, err
	}
	if s.bearer != nil && s.bearer.keys != nil {
		if err := s.bearer.keys.start(ctx); err != nil {
			set.fail("%w", err)
			return nil, set.err()
		}
	}
	o.Metrics.open(o.Listener, s.names)
	return s, nil
}

const handlerSetting = "sasl.server.callback.handler.class"

// enable adds the mechanism that set is about.
func (s *Server) enable(set *settings) {
	m := mechanism{maxSession: set.duration("connections.max.reauth.ms", time.Millisecond)}
	before := len(set.errs)
	modules := set.modules()
	if len(set.errs) > before {
		return
	}
	checkLoginClasses(set)
	switch set.mechanism {
	case Plain:
		checkHandler(set, kafkaSecurity+"plain.internals.PlainServerCallbackHandler")
		s.plain = newPlainUsers(set, modules)
		m.begin = func() exchange { return plainExchange{s} }
	case OAuthBearer:
		s.bearer = newTokenValidator(set, set.moduleOptions(modules))
		m.begin = func() exchange { return &bearerExchange{server: s} }
	default:
		checkHandler(set, kafkaSecurity+"scram.internals.ScramServerCallbackHandler")
		scram := newScramServer(set, set.moduleOptions(modules))
		s.scram = append(s.scram, scram)
		m.begin = func() exchange { return &scramExchange{scramServer: scram} }
	}
	s.mechanisms[set.mechanism] = m
}

// checkHandler refuses a callback handler other than Kafka's own. An OAUTHBEARER handler that is
// set for the whole listener or node does not concern the other mechanisms.
func checkHandler(set *settings, builtIn string) {
	if _, own := set.prefixed(handlerSetting); own || !slices.Contains(bearerHandlers, set.text(handlerSetting)) {
		set.class(handlerSetting, builtIn)
	}
}

// Close stops refreshing the signing keys.
func (s *Server) Close() {
	if s.bearer != nil && s.bearer.keys != nil {
		s.bearer.keys.stop()
	}
}

// Mechanisms returns the enabled mechanisms. The slice is shared.
func (s *Server) Mechanisms() []string { return s.names }

// fail reports a failed login and holds its answer back, once. Any other error passes through.
func (s *Server) fail(c caller, mechanism string, err error) error {
	f, ok := errors.AsType[*Failure](err)
	if !ok || f.reported {
		return err
	}
	s.report(c.from, mechanism, f)
	if err := c.wait.sleep(s.failureDelay); err != nil {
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
