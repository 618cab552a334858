package bucket

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
	"unicode"

	"github.com/minio/minio-go/v7"
)

var (
	errOtherServer     = errors.New("the answer is not that of a store")
	errPlainToTLS      = errors.New("the server expects TLS")
	errWrongRange      = errors.New("the store answered a ranged GET with other bytes than were asked for")
	errChecksumRefused = errors.New("the store refuses the request's checksum header")
	errChecksumIgnored = errors.New("the store does not verify CRC32C")
)

// reply is what the transport saw of a response, for explaining an error.
type reply struct {
	status int
	skew   time.Duration // this node's clock minus the store's
	broken error         // why there was no usable response; minio-go rewrites some of these

	encrypted  bool // with SSE-KMS
	retryAfter string
}

type replyKey struct{}

// checkedTransport fails on responses that do not come from an S3 API. minio-go would take any web
// server's 404 for a missing object, and its 200 for a stored one.
type checkedTransport struct {
	next http.RoundTripper
	ctx  context.Context // if set, replaces the request's
}

// RoundTrip implements http.RoundTripper.
func (t checkedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	if t.ctx != nil {
		request = request.WithContext(t.ctx)
	}
	r := request.Context().Value(replyKey{}).(*reply)
	response, err := t.next.RoundTrip(request)
	if err == nil {
		r.status, r.retryAfter = response.StatusCode, response.Header.Get("Retry-After")
		r.encrypted = strings.HasPrefix(response.Header.Get("X-Amz-Server-Side-Encryption"), "aws:kms")
		if date, err := http.ParseTime(response.Header.Get("Date")); err == nil {
			r.skew = time.Since(date)
		}
		if err = checkResponse(request.Method, response); err != nil {
			response.Body.Close()
			response = nil
		}
	}
	r.broken = err
	return response, err
}

func checkResponse(method string, response *http.Response) error {
	if response.StatusCode < http.StatusMultipleChoices {
		html := strings.HasPrefix(response.Header.Get("Content-Type"), "text/html")
		if response.Header.Get("ETag") == "" && (html && response.ContentLength != 0 || method == http.MethodPut) {
			return errOtherServer
		}
		return nil
	}
	switch response.StatusCode {
	case http.StatusRequestedRangeNotSatisfiable, http.StatusMethodNotAllowed, http.StatusNotImplemented:
		return nil // the status says it all
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, 64<<10))
	if err != nil {
		return err
	}
	response.Body.Close()
	response.Body = io.NopCloser(bytes.NewReader(body))
	var refusal minio.ErrorResponse
	switch {
	case xml.Unmarshal(body, &refusal) == nil && refusal.Code != "":
		return nil
	case response.StatusCode == http.StatusBadRequest && bytes.Contains(body, []byte("HTTPS")):
		return errPlainToTLS
	}
	return errOtherServer
}

// explain turns the failure of a request into one line that names the cause and the setting to check.
func (s *s3) explain(a *attempt, op Op, r reply, err error) error {
	var refusal minio.ErrorResponse
	switch {
	case errors.Is(err, ErrShort), errors.Is(err, errWrongRange), errors.Is(err, errNoBulkDelete):
		return err
	case context.Cause(a.ctx) != nil:
		return explainEnded(a, s.endpoint)
	case r.broken != nil || !errors.As(err, &refusal):
		return explainConnection(s.endpoint, "an S3 API", s.credentials, r.status, cmp.Or(r.broken, err))
	}
	if err := s.cause(op, r, refusal); err != nil {
		return err
	}
	text := oneLine(s.credentials.redact(refusal.Code + ": " + refusal.Message))
	lower := strings.ToLower(text)
	switch status := refusal.StatusCode; {
	case op == OpPut && (status == http.StatusNotImplemented ||
		status == http.StatusBadRequest && (strings.Contains(lower, "checksum") || strings.Contains(lower, "header"))):
		return fmt.Errorf("%w (%s)", errChecksumRefused, text)
	case busy(status), refusal.Code == "InternalError", refusal.Code == "OperationAborted":
		return transientError{fmt.Errorf("the store at %s has failed (%s)", s.endpoint, text)}
	}
	return fmt.Errorf("the store at %s refused the request (%s)", s.endpoint, text)
}

// busy reports whether an HTTP status asks the client to try again.
func busy(status int) bool {
	return status >= http.StatusInternalServerError && status != http.StatusNotImplemented ||
		status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
}

// cause explains the S3 errors that have a known cause, and returns nil for the others.
func (s *s3) cause(op Op, r reply, e minio.ErrorResponse) error {
	if err := s.kmsCause(e); err != nil {
		return err
	}
	keys := s.credentials
	regional := e.Code == "PermanentRedirect" || e.Code == "InvalidRegion" ||
		e.Code == "IllegalLocationConstraintException" ||
		e.Code == "AuthorizationHeaderMalformed" && (e.Region != "" || strings.Contains(e.Message, "region"))
	switch {
	case op == OpGet && e.Code == "NoSuchKey":
		return ErrNotFound
	case op == OpGet && e.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return ErrShort
	case e.Code == "NoSuchBucket":
		return fmt.Errorf("bucket %s does not exist at %s: create it, or correct ottla.storage.url",
			s.bucket, s.endpoint)
	case e.Code == "InvalidBucketName":
		return fmt.Errorf("%s does not allow the bucket name %s: correct ottla.storage.url", s.endpoint, s.bucket)
	case e.Code == "SecondLevelDomainForbidden", e.Code == "PathStyleDomainForbidden",
		e.Code == "VirtualHostDomainRequired", e.Code == "InvalidPathAccess":
		return fmt.Errorf("%s refuses path-style requests: set ottla.storage.addressing=virtual", s.endpoint)
	case (regional || e.Code == "TemporaryRedirect") && e.Region != "" && e.Region != s.region:
		return fmt.Errorf("bucket %s is in region %s, not %s: set ottla.storage.region=%[2]s",
			s.bucket, oneLine(e.Region), s.region)
	case regional:
		return fmt.Errorf("bucket %s is not in region %s: set ottla.storage.region to its region", s.bucket, s.region)
	case e.Code == "RequestTimeTooSkewed", e.StatusCode == http.StatusForbidden && r.skew.Abs() > 15*time.Minute:
		amount := "too much"
		if r.skew.Abs() > time.Minute {
			amount = r.skew.Abs().Round(time.Minute).String()
		}
		return fmt.Errorf("this node's clock differs from the store's by %s, so the store refuses its signatures: "+
			"synchronize both clocks", amount)
	case e.Code == "InvalidAccessKeyId":
		return fmt.Errorf("%s does not know the access key: check %s", s.endpoint, keys.accessKeyName)
	case e.Code == "SignatureDoesNotMatch":
		return fmt.Errorf("the secret key does not match the access key: check %s", keys.secretKeyName)
	case e.Code == "ExpiredToken", e.Code == "InvalidToken", e.Code == "TokenRefreshRequired":
		return errors.New("the session token has expired or is invalid: renew the credentials that " +
			"ottla.storage.credentials selects")
	case e.Code == "AccessDenied":
		permission := map[Op]string{
			OpPut: "s3:PutObject", OpGet: "s3:GetObject and s3:ListBucket",
			OpList: "s3:ListBucket", OpDelete: "s3:DeleteObject",
		}[op]
		var policy string
		if op == OpPut && strings.Contains(e.Message, "explicit deny") {
			policy = "; if a policy demands SSE-KMS, set ottla.storage.kms.key to the ARN of its key"
		}
		return fmt.Errorf("access denied: the identity behind %s needs %s on bucket %s (%s)%s",
			keys.accessKeyName, permission, s.bucket, oneLine(keys.redact(e.Message)), policy)
	case e.Code == "BadDigest", e.Code == "XAmzContentChecksumMismatch", e.Code == "IncompleteBody",
		e.Code == "RequestTimeout", e.Code == "RequestTimeoutException":
		return errNotIntact(s.endpoint, e.Code)
	case isThrottleCode(e.Code):
		return transientError{fmt.Errorf("the store at %s is throttling requests (%s)", s.endpoint, e.Code)}
	}
	return nil
}

// oneLine makes a server's text fit for a log line.
func oneLine(text string) string {
	text = strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " ")
	if runes := []rune(text); len(runes) > 300 {
		return string(runes[:300]) + "..."
	}
	return text
}
