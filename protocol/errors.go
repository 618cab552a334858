package protocol

import (
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
)

// An error that goes on the wire is a *kerr.Error, usually wrapped with words for the client by Errorf. It is mapped to its code once, where the reply is written.

// A response has only a code and a message, so the CLI knows these denials by their text.
const (
	// DeniedCreation is Kafka's standard message for a topic that CreateTopics may not create.
	DeniedCreation = "Authorization failed."
	// NeedsClusterAlter ends the denial of a config for which AlterConfigs on the cluster is not enough.
	NeedsClusterAlter = " needs the permission Alter on the cluster."
)

// wireError carries words for the client beside the code.
type wireError struct {
	kind *kerr.Error
	text string
}

func (e *wireError) Error() string { return e.text }
func (e *wireError) Unwrap() error { return e.kind }

// Errorf returns an error of the given wire kind whose text is what the client is told in the reply's error message.
func Errorf(kind *kerr.Error, format string, args ...any) error {
	return &wireError{kind: kind, text: fmt.Sprintf(format, args...)}
}

// RuleError refuses records. Only the client gets Err, which may quote a record. Rule never does, so it may be logged.
type RuleError struct {
	Rule string
	Err  error
}

func (e *RuleError) Error() string { return e.Err.Error() }
func (e *RuleError) Unwrap() error { return e.Err }

// InvalidRecordf returns an INVALID_RECORD error whose whole text may be logged. It must not quote a record.
func InvalidRecordf(format string, args ...any) error {
	rule := fmt.Sprintf(format, args...)
	return &RuleError{rule, &wireError{kerr.InvalidRecord, rule}}
}

// ErrorCode is the wire code of err: 0 for nil, UNKNOWN_SERVER_ERROR (-1) for an error that is not one of the wire's.
func ErrorCode(err error) int16 {
	if err == nil {
		return 0
	}
	var k *kerr.Error
	if errors.As(err, &k) {
		return k.Code
	}
	return kerr.UnknownServerError.Code
}

// ErrorMessage is the text for a reply's nullable error message: nil for nil; the words given to Errorf; else Kafka's description of the code.
// The text of an error that is not one of the wire's stays inside.
func ErrorMessage(err error) *string {
	if err == nil {
		return nil
	}
	var w *wireError
	if errors.As(err, &w) {
		if len(w.text) > math.MaxInt16 { // no response can hold it
			return new(fmt.Sprintf("%.8000s...", w.text))
		}
		return &w.text
	}
	var k *kerr.Error
	if !errors.As(err, &k) {
		k = kerr.UnknownServerError
	}
	switch k { // kerr words these two as the Java client does, not as the broker does
	case kerr.TopicAuthorizationFailed:
		return new("Topic authorization failed.")
	case kerr.GroupAuthorizationFailed:
		return new("Group authorization failed.")
	}
	return &k.Description
}
