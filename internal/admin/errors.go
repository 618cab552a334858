package admin

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/nullable"
	"ottla/internal/base/remedy"
	"ottla/protocol"
)

// advice replaces Kafka's generic description of the errors that users meet most with the cause and
// the next step.
var advice = map[*kerr.Error]string{
	kerr.UnknownTopicOrPartition: `the topic does not exist; "ottla topic list" shows the topics`,
	kerr.GroupIDNotFound:         `the group does not exist; "ottla group list" shows the groups`,
	kerr.TransactionalIDNotFound: `the transactional id does not exist; "ottla txn list" shows the ids`,
	kerr.NonEmptyGroup:           "the group has active members; stop its consumers first",
	kerr.LeaderNotAvailable:      `a partition has no leader; "ottla cluster health" shows why`,
	kerr.SecurityDisabled: "the cluster has no authorizer; set authorizer.class.name to " +
		"org.apache.kafka.metadata.authorizer.StandardAuthorizer on every node",
	kerr.GroupMaxSizeReached: "the group is full, or its coordinator has reached a memory limit such as " +
		"ottla.share.groups.max.bytes; the broker's log names the limit",
	kerr.NotEnoughReplicas: "a partition has fewer in-sync replicas than min.insync.replicas; " +
		`"ottla cluster health" shows why`,
}

// BrokerError is a Kafka error code with the best description that is known for it.
type BrokerError struct {
	Code  *kerr.Error
	Text  string
	Allow *remedy.Remedy // for a missing permission, the ACL that Text suggests

	isFinal bool // Text has a better reason than a missing ACL
	missing Need // what the refused request takes; zero if that is not known
}

func (e *BrokerError) Error() string { return fmt.Sprintf("%s (%s)", e.Text, e.Code.Message) }
func (e *BrokerError) Unwrap() error { return e.Code }

// Cannot is Need.Cannot for an operation that only describes.
func Cannot(operation string, err error, message string) error {
	return ToDescribe.Cannot(operation, err, message)
}

// Cannot describes a failed operation, such as "delete topic orders". message is the broker's error
// message, if it sent one. The result is nil if err is nil.
func (n Need) Cannot(operation string, err error, message string) error {
	if len(n.names) > 0 {
		operation += " " + protocol.Printable(Abbreviate(n.names))
	}
	return n.cannot(operation, err, message)
}

// CannotInPartition is Cannot for an operation that ends in the word "partition". A denial names the topic.
func (n Need) CannotInPartition(operation, topic string, partition int32, err error, message string) error {
	return n.Topic(topic).cannot(operation+" "+PartitionName(topic, partition), err, message)
}

func (n Need) cannot(operation string, err error, message string) error {
	if err == nil {
		return nil
	}
	if denied, ok := errors.AsType[*kadm.AuthError](err); ok {
		err = denied.Err
	}
	_, explained := errors.AsType[*BrokerError](err)
	code, _ := errors.AsType[*kerr.Error](err)
	if code == kerr.ClusterAuthorizationFailed && strings.HasSuffix(message, protocol.NeedsClusterAlter) {
		n = ToAlter // a few of the cluster's configs need that too
	}
	switch denial := n.denial(code); {
	case code == nil || explained:
	case strings.HasPrefix(message, protocol.BeyondTeam):
		err = &BrokerError{Code: code, Text: strings.TrimSuffix(message, "."), isFinal: true}
	case denial != nil && (code != kerr.TopicAuthorizationFailed || !hasOwnReason(message)):
		err = explainDenial(err, denial)
	case err == error(code):
		err = &BrokerError{Code: code, Text: strings.TrimSuffix(cmp.Or(advice[code], message, code.Description), ".")}
	}
	return fmt.Errorf("cannot %s: %w", operation, Plain(err))
}

// hasOwnReason reports whether the message of TOPIC_AUTHORIZATION_FAILED is other than Kafka's standard ones. A broker
// gives its own reason if the permission that the request usually needs would not help.
func hasOwnReason(message string) bool {
	code := kerr.TopicAuthorizationFailed
	standard := []string{"", protocol.DeniedCreation, *protocol.ErrorMessage(code), code.Description}
	return !slices.Contains(standard, message)
}

// CannotCode is Cannot for the error code and message of a raw response.
func (n Need) CannotCode(operation string, code int16, message *string) error {
	return n.Cannot(operation, kerr.ErrorForCode(code), nullable.OrEmpty(message))
}

// ErrorWithMessage returns the error for a response's code, led by the broker's message if it sent one.
func ErrorWithMessage(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err != nil && message != nil && *message != "" {
		return fmt.Errorf("%s (%w)", *message, err)
	}
	return err
}

// ConfigError keeps the broker's message where it names the invalid setting.
func ConfigError(code int16, message *string) error {
	worded := []int16{
		kerr.InvalidConfig.Code, kerr.InvalidRequest.Code, kerr.UnsupportedVersion.Code, kerr.PolicyViolation.Code,
	}
	needsMore := code == kerr.TopicAuthorizationFailed.Code && hasOwnReason(nullable.OrEmpty(message))
	if needsMore || (message != nil && slices.Contains(worded, code)) {
		return &BrokerError{Code: kerr.TypedErrorForCode(code), Text: *message}
	}
	return kerr.ErrorForCode(code)
}
