package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"time"
)

// explained is an error with a message for the operator in place of its cause's.
type explained struct {
	message string
	cause   error
}

func (e *explained) Error() string { return e.message }
func (e *explained) Unwrap() error { return e.cause }

// maxMessage bounds an explanation, which can quote what the peer sent.
const maxMessage = 400

func explain(cause error, format string, args ...any) error {
	message := fmt.Sprintf(format, args...)
	if len(message) > maxMessage {
		message = strings.ToValidUTF8(message[:maxMessage], "") + "…"
	}
	return &explained{message, cause}
}

// ExplainClientFailure rewords the error of a handshake that this side accepted, as one line that
// names the cause and the setting to check.
func ExplainClientFailure(err error) error {
	if errors.As(err, new(*explained)) {
		return err
	}
	if rejected := (*tls.CertificateVerificationError)(nil); errors.As(err, &rejected) {
		return explainCertificate("client", rejected)
	}
	switch text := err.Error(); {
	case isAlert(err):
		return explain(err, "the client refused the handshake (%v): check that it trusts this node's certificate "+
			"and connects to a host name in it", err)
	case HungUp(err):
		return explain(err, "the client hung up during the handshake: it has stopped or no longer needs the connection; "+
			"if it cannot connect, check that it trusts this node's certificate")
	case strings.Contains(text, "bad record MAC"): // OpenSSL sends its alert unencrypted at this point
		return explain(err, "the client broke off the handshake (%v): check that it trusts this node's certificate", err)
	case strings.Contains(text, "didn't provide a certificate"):
		return explain(err, "the client sent no certificate from an authority in the trust store, "+
			"and ssl.client.auth is required (a client does not send one with a DSA key)")
	case strings.Contains(text, "failed to parse client certificate"):
		return explain(err, "the client certificate is malformed or has an unsupported key (%v): %v", err, errUnsupportedKey)
	case strings.Contains(text, "unsupported public key of type *dsa."):
		return explain(err, "the client certificate is refused: %v", unsupportedKey("DSA"))
	case strings.Contains(text, "no cipher suite supported"):
		return explain(err, "the client offers no cipher suite that fits ssl.cipher.suites and this node's key "+
			"(TLS 1.2 needs ECDHE)")
	case strings.Contains(text, "unsupported versions"):
		return explain(err, "the client offers no TLS version in ssl.enabled.protocols (1.2 is the oldest supported)")
	}
	return explain(err, "%v", err)
}

// ExplainServerFailure is ExplainClientFailure for the side that dialled. It returns errors that are
// not about TLS, and nil, unchanged.
func ExplainServerFailure(err error) error {
	if rejected := (*tls.CertificateVerificationError)(nil); errors.As(err, &rejected) {
		return explainCertificate("server", rejected)
	}
	switch {
	case isAlert(err):
		return explain(err, "the server refused the TLS handshake (%v): check ssl.keystore.location, "+
			"and the server's log for the cause", err)
	case errors.As(err, new(tls.RecordHeaderError)):
		return explain(err, "the server does not use TLS on this port: check security.protocol")
	}
	return err
}

// HungUp reports whether a handshake has failed only because the peer closed the connection.
func HungUp(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) ||
		errors.Is(err, syscall.EPIPE)
}

// isAlert reports whether the peer sent a TLS alert.
func isAlert(err error) bool {
	op := (*net.OpError)(nil)
	return errors.As(err, &op) && op.Op == "remote error"
}

func explainCertificate(side string, err *tls.CertificateVerificationError) error {
	if len(err.UnverifiedCertificates) == 0 {
		return err
	}
	leaf := err.UnverifiedCertificates[0]
	what := fmt.Sprintf("the %s certificate %.120q", side, subjectOf(leaf))
	var invalid x509.CertificateInvalidError
	var host x509.HostnameError
	isInvalid := errors.As(err, &invalid)
	switch {
	case isInvalid && invalid.Reason == x509.Expired && time.Now().After(leaf.NotAfter):
		return explain(err, "%s expired on %s", what, date(leaf.NotAfter))
	case isInvalid && invalid.Reason == x509.Expired && time.Now().After(invalid.Cert.NotAfter):
		return explain(err, "%s has the authority %.120q in its chain, which expired on %s",
			what, subjectOf(invalid.Cert), date(invalid.Cert.NotAfter))
	case isInvalid && invalid.Reason == x509.IncompatibleUsage && permits(leaf, usageOf[side]):
		return explain(err, "%s has an authority in its chain that lacks the extended key usage %sAuth", what, side)
	case isInvalid && invalid.Reason == x509.IncompatibleUsage:
		return explain(err, "%s lacks the extended key usage %sAuth", what, side)
	case errors.As(err, &host):
		return explain(err, "%s has no subject alternative name for %s: issue one that has, or set %s to an empty value",
			what, host.Host, endpointKey)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return explainUnknownAuthority(what, err)
	}
	return explain(err, "%s is not valid: %v", what, err.Err)
}

var usageOf = map[string]x509.ExtKeyUsage{"client": x509.ExtKeyUsageClientAuth, "server": x509.ExtKeyUsageServerAuth}

// explainUnknownAuthority looks for the causes that crypto/x509 reports as an unknown authority.
func explainUnknownAuthority(what string, err *tls.CertificateVerificationError) error {
	chain := err.UnverifiedCertificates
	if cause := checkSignatures(chain); cause != nil {
		return explain(err, "%s cannot be verified: %v", what, cause)
	}
	if strings.Contains(err.Err.Error(), x509.ConstraintViolationError{}.Error()) {
		return explain(err, "%s has an issuer that may not sign certificates: an authority needs the basic constraint "+
			"CA:true and, if it has a key usage, keyCertSign (issuer %.120q)", what, chain[0].Issuer.String())
	}
	return explain(err, "%s is not signed by a trusted authority: check ssl.truststore.location (issuer %.120q: %v)",
		what, chain[0].Issuer.String(), err.Err)
}
