package bucket

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"
)

// explainEnded explains the failure of a request whose context has ended.
func explainEnded(a *attempt, endpoint *url.URL) error {
	cause := context.Cause(a.ctx)
	if errors.Is(cause, context.DeadlineExceeded) {
		return transientError{fmt.Errorf("%s does not respond (%w): check the store, the network and "+
			"ottla.storage.endpoint", endpoint, cause)}
	}
	return cause
}

func errNotIntact(endpoint *url.URL, evidence string) error {
	return transientError{fmt.Errorf("the request did not reach %s intact (%s): check the network",
		endpoint, evidence)}
}

// explainConnection explains a failure without an error document. The status is 0 if there was no response.
func explainConnection(endpoint *url.URL, service string, keys *credentialSource, status int, err error) error {
	if urlErr := (*url.Error)(nil); errors.As(err, &urlErr) {
		err = urlErr.Err
	}
	var (
		certificate *tls.CertificateVerificationError
		dns         *net.DNSError
	)
	text := oneLine(keys.redact(err.Error()))
	switch {
	case errors.Is(err, errPlainToTLS), strings.Contains(text, `malformed HTTP response "\x15\x03`):
		return fmt.Errorf("%s expects TLS: use https:// in ottla.storage.endpoint", endpoint.Host)
	case errors.As(err, new(tls.RecordHeaderError)), errors.Is(err, http.ErrSchemeMismatch):
		return fmt.Errorf("%s does not speak TLS: use http:// in ottla.storage.endpoint, or correct its port",
			endpoint.Host)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("the certificate of %s is signed by an unknown authority: set the environment variable "+
			"SSL_CERT_FILE to a file with that authority's certificate", endpoint)
	case errors.As(err, &certificate):
		return fmt.Errorf("the certificate of %s is not valid (%s): check ottla.storage.endpoint",
			endpoint, oneLine(certificate.Err.Error()))
	case errors.As(err, &dns) && dns.IsNotFound:
		return fmt.Errorf("host %s is unknown: check ottla.storage.endpoint, and for S3 ottla.storage.region",
			dns.Name)
	case errors.Is(err, syscall.ECONNREFUSED):
		return transientError{fmt.Errorf("%s refuses connections: start the store, or correct ottla.storage.endpoint",
			endpoint)}
	case errors.Is(err, errOtherServer) && busy(status):
		return transientError{fmt.Errorf("the store at %s is unavailable (HTTP %d)", endpoint, status)}
	case errors.Is(err, errOtherServer), strings.Contains(text, "malformed HTTP"):
		return fmt.Errorf("%s does not answer like %s%s: check the host, port and scheme in "+
			"ottla.storage.endpoint", endpoint, service, statusNote(status))
	}
	return transientError{fmt.Errorf("the request to %s failed (%s): check the store, the network and "+
		"ottla.storage.endpoint", endpoint, text)}
}

func statusNote(status int) string {
	if status == 0 {
		return ""
	}
	return fmt.Sprintf(" (HTTP %d)", status)
}
