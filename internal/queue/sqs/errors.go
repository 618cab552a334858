package sqs

import (
	"context"
	"encoding/xml"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
)

// Refuse answers a request with an error, in the protocol that its client speaks.
func Refuse(w http.ResponseWriter, r *http.Request, e *api.Error) {
	// Most clients read no response until they have sent the whole body, and would see only a broken connection.
	_, _ = io.CopyN(io.Discard, r.Body, maxRequestBytes)
	fault := "Receiver"
	if e.SenderFault() {
		fault = "Sender"
	}
	if isQueryProtocol(r) {
		type Error struct{ Type, Code, Message string }
		type ErrorResponse struct{ Error Error }
		w.Header().Set("Content-Type", "text/xml")
		w.WriteHeader(e.Status)
		_ = xml.NewEncoder(w).Encode(ErrorResponse{Error{fault, e.Code, e.Message}}) // fails only if the client has gone
		return
	}
	w.Header().Set("X-Amzn-Query-Error", e.Code+";"+fault)
	respond(w, e.Status, map[string]string{"__type": "com.amazonaws.sqs#" + e.Type, "message": e.Message})
}

// isQueryProtocol reports whether r is in the protocol that the AWS SDKs spoke before JSON.
func isQueryProtocol(r *http.Request) bool {
	return r.Header.Get(targetHeader) == "" && strings.Contains(r.Header.Get("Authorization"), "/sqs/aws4_request")
}

func unknownAction(r *http.Request) *api.Error {
	switch {
	case isQueryProtocol(r):
		return api.InvalidAction.Errorf("ottla speaks only the JSON protocol of SQS, and this client uses the query " +
			"protocol. Upgrade its AWS SDK.")
	case r.Method != http.MethodPost:
		return api.InvalidAction.Errorf("A request to SQS must use the method POST.")
	}
	return api.InvalidAction.Errorf("%.100q is not an action of SQS.", r.Header.Get(targetHeader))
}

// explain converts any error into one of SQS's.
func (s *Server) explain(action string, err error) *api.Error {
	if e, ok := errors.AsType[*api.Error](err); ok {
		return e
	}
	kind := kindOf(err)
	switch {
	case kind == api.InternalFailure:
		s.o.Logger.Warn("a request to the SQS API failed", "action", action, "error", err)
	case errors.Is(err, kerr.KafkaStorageError): // its text has paths, which Kafka clients do not see either
		return kind.Errorf("A broker's disk or the object store is full or has failed, or it lacks memory. " +
			"The broker's log has the cause.")
	case err == context.DeadlineExceeded:
		return kind.Errorf("The cluster did not answer within %v. `ottla cluster health` shows why.", actionTimeout)
	}
	return kind.Errorf("%v", err)
}

func kindOf(err error) api.Kind {
	code, _ := errors.AsType[*kerr.Error](err)
	switch code {
	case kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed:
		return api.AccessDenied
	case kerr.GroupIDNotFound, kerr.UnknownTopicID:
		return api.QueueDoesNotExist
	case kerr.InvalidRecord:
		return api.InvalidMessageContents
	case kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidTopicException, kerr.InvalidRequest:
		return api.InvalidParameterValue
	case kerr.InvalidConfig:
		return api.InvalidAttributeValue
	case kerr.UnsupportedVersion, kerr.PolicyViolation, kerr.TopicDeletionDisabled, kerr.NonEmptyGroup:
		return api.UnsupportedOperation
	case kerr.ThrottlingQuotaExceeded:
		return api.RequestThrottled
	case kerr.InvalidReplicationFactor: // too few brokers are up
		return api.ServiceUnavailable
	}
	_, network := errors.AsType[net.Error](err) // includes context.DeadlineExceeded
	switch {
	case errors.Is(err, lease.ErrTooMany):
		return api.OverLimit
	case network, kerr.IsRetriable(err), errors.Is(err, context.Canceled):
		return api.ServiceUnavailable
	}
	return api.InternalFailure
}
