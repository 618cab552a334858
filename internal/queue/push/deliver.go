package push

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"ottla/internal/meta/lease"
)

// A response's body is read only so that its connection can be used again.
const (
	maxBodyBytes = 64 << 10
	maxBodyWait  = time.Second
)

// delivery is one attempt to push a record.
type delivery struct {
	lease.Record
	*settings
	group, topic string
	startBy      time.Time // a request that started later could outlast its lease
	isAhead      bool      // it was leased while all requests were under way
}

// deliver sends a record, and returns how to end its lease.
func (q *queue) deliver(d *delivery, now time.Time) (_ lease.Action, isKnown bool) {
	if now.After(d.startBy) {
		return lease.Return, true
	}
	switch p := q.p.post(d, now); {
	case q.p.sending.Err() != nil: // the endpoint may still be at work, so the lease has to run out
		return 0, false
	case p.cause == "":
		q.p.totals.accepted.Add(1)
		q.health.reset()
		return lease.Accept, true
	case p.cause == causeRefused:
		q.allowed.Store(false)
		q.health.failed(d, p)
		return lease.Return, true
	default:
		q.p.totals.failed.Add(1)
		q.health.failed(d, p)
		return lease.Release, true
	}
}

// post makes one request. A transport, unlike an http.Client, follows no redirect.
func (p *Pusher) post(d *delivery, now time.Time) problem {
	ctx, cancel := context.WithDeadline(p.sending, now.Add(d.timeout))
	defer cancel()
	req, err := d.request(now)
	if err != nil {
		return problem{causeRecord, err.Error(), blameOnlyRecord}
	}
	resp, err := p.transports.get(d.source.allow, p.guard(d.settings)).RoundTrip(req.WithContext(ctx))
	switch {
	case errors.Is(err, errRefused):
		return problem{causeRefused, err.Error(), blameEndpoint}
	case err != nil && ctx.Err() != nil:
		return problem{causeTimeout, fmt.Sprintf("the endpoint did not answer within %v", d.timeout), blameEither}
	case err != nil:
		text, blame := connectionFailure(err)
		return problem{causeConnection, text, blame}
	}
	defer resp.Body.Close()
	// The body of status 101 is the connection, which ignores ctx.
	if resp.Body != http.NoBody && resp.StatusCode != http.StatusSwitchingProtocols {
		defer time.AfterFunc(maxBodyWait, cancel).Stop()
		_, _ = io.CopyN(io.Discard, resp.Body, maxBodyBytes) // the status alone decides
	}
	return statusProblem(resp.StatusCode)
}

func statusProblem(code int) problem {
	if code/100 == 2 {
		return problem{}
	}
	text := strings.TrimSpace(fmt.Sprintf("the endpoint answered %d %s", code, http.StatusText(code)))
	if code/100 == 3 {
		text += ", and redirects are not followed"
	}
	switch code {
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		return problem{causeStatus, text, blameEndpoint}
	case http.StatusBadGateway, http.StatusGatewayTimeout:
		return problem{causeStatus, text, blameEither}
	case http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		return problem{causeStatus, text, blameOnlyRecord}
	case http.StatusUnauthorized, http.StatusPaymentRequired, http.StatusForbidden, http.StatusNotFound,
		http.StatusMethodNotAllowed, http.StatusProxyAuthRequired, http.StatusRequestTimeout, http.StatusGone,
		http.StatusMisdirectedRequest, http.StatusUpgradeRequired: // these are about the URL or the credentials
		return problem{causeStatus, text, blameRecord}
	}
	if code/100 == 4 {
		return problem{causeStatus, text, blameRejected}
	}
	return problem{causeStatus, text, blameRecord}
}

// connectionFailure passes on only errors of known types. Others quote the response, which may echo the request.
func connectionFailure(err error) (string, blame) {
	if e, ok := errors.AsType[*net.DNSError](err); ok {
		return fmt.Sprintf("cannot resolve %s: %s", e.Name, e.Err), blameEndpoint
	}
	if e, ok := errors.AsType[*net.OpError](err); ok {
		if e.Op == "dial" {
			return e.Error(), blameEndpoint
		}
		return e.Error(), blameEither
	}
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Sprintf("%.300s", e.Error()), blameEndpoint
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return "the endpoint does not speak TLS", blameEndpoint
	}
	return "the connection ended without a valid HTTP response", blameRecord // as when a handler crashes
}
