package rest

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/rest/kafka"
	"ottla/protocol/audit"
)

// code is Confluent's error code: an HTTP status, perhaps with two further digits.
type code int

const (
	badRequest        code = 400
	unauthenticated   code = 40101
	forbidden         code = 40301
	notFound          code = 404
	topicNotFound     code = 40401
	partitionNotFound code = 40402
	instanceNotFound  code = 40403
	unknownTopic      code = 40403 // for a GET of the topic itself, in both Confluent and Karapace
	wrongMethod       code = 405
	notAcceptable     code = 406
	formatMismatch    code = 40601
	instanceExists    code = 40902
	illegalState      code = 40903
	tooLarge          code = 413
	wrongMediaType    code = 415
	unprocessable     code = 422
	noKeySchema       code = 42201
	noValueSchema     code = 42202
	invalidConfig     code = 42204
	invalidSchema     code = 42205
	invalidPayload    code = 42206
	schemaUnusable    code = 42207
	tooMany           code = 429
	kafkaError        code = 50002
	retriableError    code = 50003
	unavailable       code = 503
	teamIsFull        code = 507 // below 500, log shippers would drop their records instead of retrying
)

func (c code) status() int {
	if c >= 1000 {
		return int(c) / 100
	}
	return int(c)
}

func (c code) isTransient() bool { return c == retriableError || c == unavailable || c == tooMany }

// apiError is the body of a response that reports a failure.
type apiError struct {
	Code    code   `json:"error_code"`
	Message string `json:"message"`
}

func (e *apiError) Error() string { return e.Message }

func errorf(c code, format string, args ...any) error {
	return &apiError{c, fmt.Sprintf(format, args...)}
}

// inRecord names a record of the request by its index.
func inRecord(index int, err error) error { return fmt.Errorf("records[%d]: %w", index, err) }

func describe(err error) *apiError { return &apiError{codeOf(err), err.Error()} }

func codeOf(err error) code {
	if e, ok := errors.AsType[*apiError](err); ok {
		return e.Code
	}
	broker, _ := errors.AsType[*kerr.Error](err)
	_, outOfRange := errors.AsType[*kafka.OutOfRangeError](err)
	switch {
	case kafka.IsOverQuota(err) && !errors.Is(err, kafka.ErrInDoubt):
		return tooMany
	case kerr.IsRetriable(err), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return retriableError
	case errors.Is(err, kafka.ErrWithheld):
		return retriableError
	case errors.Is(err, kafka.ErrInDoubt): // a status below 500 promises that the record was not written
		return kafkaError
	case errors.Is(err, kafka.ErrDeleted):
		return topicNotFound
	case errors.Is(err, kafka.ErrIllegalState), outOfRange:
		return illegalState
	}
	switch broker {
	case kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed:
		return forbidden
	case kerr.MessageTooLarge, kerr.RecordListTooLarge:
		return tooLarge
	case kerr.InvalidRecord, kerr.InvalidTimestamp, kerr.InvalidTopicException, kerr.OffsetMetadataTooLarge,
		kerr.InvalidRegularExpression, kerr.InvalidGroupID:
		return unprocessable
	}
	return kafkaError
}

// logRefusal logs err if this node refuses a request to produce, or one of its records, for its content. The leaders
// log what they refuse.
func (r *request) logRefusal(bytes int64, err error) {
	c, topic := codeOf(err), r.PathValue("topic")
	isFinal := c.status() < http.StatusInternalServerError && !c.isTransient()
	if r.Method == http.MethodPost && topic != "" && isFinal && c != forbidden && c != unauthenticated {
		r.s.Audit.Refused(r.user, audit.Refusal{
			Request: r.route, Topic: topic, Bytes: bytes, Code: fmt.Sprint(c), Cause: err,
		})
	}
}

// fail answers with an error. After the first byte of a response, it can only break the connection.
func (r *request) fail(err error) {
	e := describe(err)
	switch {
	case r.forwarded != nil && r.status != 0: // the other node has failed to send the response
	case r.wantsEvents() && (r.status != 0 || e.Code.isTransient()):
		// An EventSource reconnects after the end of a stream, but gives up after any status but 200.
		_ = r.send(eventStream, r.problemEvent(e)) // the client may have gone
	case r.status != 0:
		_ = r.send("", appendLine(nil, e)) // likewise
		panic(http.ErrAbortHandler)
	default:
		if e.Code.isTransient() {
			r.w.Header().Set("Retry-After", "1")
		}
		_ = r.reply(e.Code.status(), e) // likewise
	}
}
