package sqs

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
)

// refuse answers a request with an error, in the protocol that its client speaks.
func refuse(w http.ResponseWriter, r *http.Request, e *api.Error) {
	// Most clients read no response until they have sent the whole body, and would see only a broken connection.
	_, _ = io.CopyN(io.Discard, r.Body, maxRequestBytes)
	fault := "Receiver"
	if e.SenderFault() {
		fault = "Sender"
	}
	if isQueryProtocol(r) {
		refuseInXML(w, e, fault)
		return
	}
	w.Header().Set("X-Amzn-Query-Error", e.Code+";"+fault)
	respond(w, e.Status, map[string]string{"__type": "com.amazonaws.sqs#" + e.Type, "message": e.Message})
}

func unknownAction(name string) *api.Error {
	return api.InvalidAction.Errorf("%.100q is not an action of SQS.", name)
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
