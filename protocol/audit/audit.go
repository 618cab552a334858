// Package audit logs failed logins, denied requests, refused batches, administrative changes, and who uses the
// topics of teams.
//
// Each event is one structured line with the attribute "audit", which names its kind. Strings that
// a client chose are escaped and cut to a fixed length. No method takes a secret, and callers must
// not put one into a reason or a description.
//
// Each kind has its own rate limit, and within a kind each client has its own share. So a flood of
// one kind does not hide the other kinds, and one client does not hide the others. A summary line
// counts what was suppressed.
package audit

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// Client says who caused an event, and from where.
type Client struct {
	Principal protocol.Principal // zero before a login has succeeded
	Address   netip.AddrPort
	Listener  string
	ClientID  string
}

// Log writes audit events. It is safe for concurrent use. A nil *Log discards everything.
type Log struct {
	logger                                              *slog.Logger
	logins, denials, changes, fails, refusals, accesses limiter
}

// New returns a log that writes to logger. It starts no goroutine.
func New(logger *slog.Logger) *Log {
	return &Log{
		logger:   logger,
		logins:   limiter{logger: logger, kind: "login_failed", perClient: 10, total: 200},
		denials:  limiter{logger: logger, kind: "denied", perClient: 20, total: 200},
		changes:  limiter{logger: logger, kind: "change", perClient: 10_000, total: 20_000},
		fails:    limiter{logger: logger, kind: "change_failed", perClient: 20, total: 200},
		refusals: limiter{logger: logger, kind: "refused", perClient: 50, total: 200},
		accesses: limiter{logger: logger, kind: "access", perClient: 10_000, total: 100_000},
	}
}

// LoginFailed records a failed authentication. mechanism is a SASL mechanism, "TLS" or an HTTP
// scheme. user is the name that the client claimed, if known. reason is for the operator.
func (l *Log) LoginFailed(c Client, mechanism, user, reason string) {
	if l == nil || !l.logins.admit(c) {
		return
	}
	l.write(slog.LevelWarn, "authentication failed", &l.logins, c,
		text("mechanism", mechanism), text("user", user), text("reason", reason))
}

// Denied records that c lacked the permission op on a resource. request names the Kafka API or the
// HTTP route.
func (l *Log) Denied(c Client, request string, op protocol.Operation, on protocol.Resource) {
	if l == nil || !l.denials.admit(c) {
		return
	}
	l.write(slog.LevelWarn, "request denied", &l.denials, c, text("request", request),
		slog.String("operation", op.Name()), slog.String("resource_type", on.Type.Name()), text("resource", on.Name))
}

// Accessed records that c has begun to write records to a topic, or to read them.
func (l *Log) Accessed(c Client, op protocol.Operation, topic string) {
	if l != nil && l.accesses.admit(c) {
		l.write(slog.LevelInfo, "topic accessed", &l.accesses, c, slog.String("operation", op.Name()), text("topic", topic))
	}
}

// Refusal describes records that were not written, and that their client will not send again.
type Refusal struct {
	Request string // the Kafka API, the HTTP route or the SQS action
	Topic   string // empty if the request was refused before it was read that far
	Bytes   int64  // of the batch, the record or the whole request; -1 if that is unknown
	Code    string // the error that the client gets
	Cause   error
}

// reason returns the part of the cause that cannot quote a record. People who may not read the topic read the log.
func (r *Refusal) reason() string {
	if broken, ok := errors.AsType[*protocol.RuleError](r.Cause); ok {
		return broken.Rule
	}
	switch code, _ := errors.AsType[*kerr.Error](r.Cause); code {
	case nil, kerr.InvalidRecord, kerr.InvalidTimestamp: // such as the text of a JSON parser, or of a mirror's source
		return "only the response gives the reason, which may quote a record"
	}
	return r.Cause.Error()
}

// Refused records a refusal. Applications often share a host and a user, so each client id has its own share of the
// rate limit, and within that each topic and error.
func (l *Log) Refused(c Client, r Refusal) {
	if l == nil || !l.refusals.admit(c, share{clientID: c.ClientID, limit: 20}, share{c.ClientID, r.Topic, r.Code, 3}) {
		return
	}
	l.write(slog.LevelWarn, "batch refused", &l.refusals, c, text("request", r.Request), text("topic", r.Topic),
		slog.Int64("bytes", r.Bytes), text("error", r.Code), text("reason", r.reason()))
}

// Unknown is the failure to pass to Changed when the wait for the result has ended, but the change
// may still take effect. It is logged and limited like a success.
const Unknown = "UNKNOWN"

// Changed records an administrative change. what describes it, such as "topic orders". failure is
// empty if the change succeeded, and otherwise names the error, such as "TOPIC_ALREADY_EXISTS".
// Failed changes have their own rate limit, so that they cannot hide successful ones.
func (l *Log) Changed(c Client, request, what, failure string) {
	if l == nil {
		return
	}
	limit, message, outcome := &l.changes, "administrative change", cmp.Or(failure, "OK")
	if failure != "" && failure != Unknown {
		limit, message = &l.fails, "administrative change failed"
	}
	if limit.admit(c) {
		l.write(slog.LevelInfo, message, limit, c, text("request", request), text("what", what), text("outcome", outcome))
	}
}

// Close logs the counts of suppressed events that are still pending, and stops the log's timers.
func (l *Log) Close() {
	if l == nil {
		return
	}
	for _, limit := range []*limiter{&l.logins, &l.denials, &l.changes, &l.fails, &l.refusals, &l.accesses} {
		limit.report()
	}
}

func (l *Log) write(level slog.Level, message string, limit *limiter, c Client, details ...slog.Attr) {
	attrs := []slog.Attr{slog.String("audit", limit.kind)}
	if c.Principal != (protocol.Principal{}) {
		attrs = append(attrs, text("principal", c.Principal.String()))
	}
	if c.Address.IsValid() {
		attrs = append(attrs, slog.String("client", c.Address.String()))
	}
	attrs = append(attrs, text("listener", c.Listener))
	if c.ClientID != "" {
		attrs = append(attrs, text("client_id", c.ClientID))
	}
	l.logger.LogAttrs(context.Background(), level, message, append(attrs, details...)...)
}

// maxText is how many bytes of a string are logged.
const maxText = 1024

// text makes an attribute of a string that a client may have chosen. The result is safe with any
// slog.Handler, including one that does not quote. It is a copy, because s may lie in a request's
// buffer.
func text(key, s string) slog.Attr {
	if len(s) > maxText {
		return slog.String(key, protocol.Printable(s[:maxText])+"...")
	}
	return slog.String(key, strings.Clone(protocol.Printable(s)))
}
