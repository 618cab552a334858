package source

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/base/login"
	"ottla/protocol/listener/certs"
)

// explained is an error with a text for the operator in place of its cause's.
type explained struct {
	text  string
	cause error
}

func (e *explained) Error() string { return e.text }
func (e *explained) Unwrap() error { return e.cause }

func explainf(cause error, format string, args ...any) error {
	return &explained{fmt.Sprintf(format, args...), cause}
}

// Explain rewords the error of a request to the source as a clause that names the cause and the remedy. It drops
// what the source has said about a login, which may quote a secret. The result wraps err. Nil, and an error that
// is unknown or already explained, come back unchanged.
func Explain(err error) error {
	if err == nil || is[*explained](err) {
		return err
	}
	if text := describe(err); text != "" {
		return &explained{text, err}
	}
	return err
}

func is[E error](err error) bool { return errors.As(err, new(E)) }

func timedOut(err error) bool {
	netErr, ok := errors.AsType[net.Error](err)
	return ok && netErr.Timeout() || errors.Is(err, context.DeadlineExceeded)
}

func describe(err error) string {
	if dial, ok := errors.AsType[*dialError](err); ok {
		return dial.describe()
	}
	if token, ok := errors.AsType[*login.TokenError](err); ok {
		return "cannot log in to the source: " + token.Error()
	}
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return describeCode(code)
	}
	if refusal := certs.ExplainServerFailure(err); refusal != err { // TLS 1.3 refuses after the client's handshake
		return "the source needs a client certificate that it trusts: " + refusal.Error()
	}
	switch text := err.Error(); {
	case strings.Contains(text, "tls alert"): // franz-go has no types for these three
		return "the source's listener uses TLS: set security.protocol to SSL or SASL_SSL in --from-config"
	case strings.Contains(text, "response size"):
		return "the source's answer is too large, or the port is not a Kafka listener: " + text
	case strings.Contains(text, "broker connection has died"): // also after REBOOTSTRAP_REQUIRED (KIP-1242)
		return "the connection to the source has ended: if that lasts, check whether an address in its " +
			"advertised.listeners leads to another cluster or broker from here"
	case is[*kgo.ErrFirstReadEOF](err):
		return "the source closed the connection at once: the broker is starting or down, or its listener " +
			"needs TLS or a login (check security.protocol and the client certificate in --from-config)"
	case timedOut(err):
		return "the source does not answer in time"
	case certs.HungUp(err): // a write can fail before the alert of TLS 1.3 is read
		return "the source closed the connection: the broker is stopping, or needs a client certificate that it trusts"
	}
	return ""
}

func (e *dialError) describe() string {
	if e.handshake {
		if certs.HungUp(e.cause) || timedOut(e.cause) {
			return fmt.Sprintf("the source at %s does not answer the TLS handshake: the broker is frozen or is "+
				"down behind a proxy, or its listener does not use TLS (check security.protocol)", e.address)
		}
		return fmt.Sprintf("cannot connect to the source at %s: %v", e.address, e.cause)
	}
	cause := e.cause.Error()
	if op, ok := errors.AsType[*net.OpError](e.cause); ok {
		cause = op.Err.Error()
	}
	if timedOut(e.cause) {
		cause = "no answer"
	}
	if e.advertised {
		return fmt.Sprintf("cannot reach %s, which the source advertises (%s): check that broker, and that this "+
			"cluster can reach the source's advertised.listeners", e.address, cause)
	}
	return fmt.Sprintf("cannot reach the source at %s (%s): check that it runs, and that this cluster's brokers "+
		"can reach it", e.address, cause)
}

func describeCode(code *kerr.Error) string {
	switch code {
	case kerr.SaslAuthenticationFailed:
		return "the source rejected the login: check the user name and password, or the token, and sasl.mechanism"
	case kerr.UnsupportedSaslMechanism:
		return "the source's listener does not enable this sasl.mechanism"
	case kerr.IllegalSaslState:
		return "the source's listener does not use SASL: set security.protocol to PLAINTEXT or SSL"
	case kerr.TopicAuthorizationFailed:
		return "the mirror's user lacks a permission on the source's topic: it needs Read and DescribeConfigs, " +
			"and Write to forward"
	case kerr.GroupAuthorizationFailed:
		return "the mirror's user lacks the permission Describe on the source's group"
	case kerr.ClusterAuthorizationFailed:
		return "the mirror's user lacks a permission on the source cluster: it needs Describe to read ACLs, and " +
			"before Kafka 2.8 IdempotentWrite to forward"
	}
	return ""
}
