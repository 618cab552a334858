package api

import (
	"fmt"
	"net/http"
)

// Kind is one of SQS's errors.
type Kind struct {
	Type   string // its name in the JSON protocol, by which an SDK chooses the exception
	Code   string // its name in the Query protocol, which most SDKs show as the error code
	Status int
}

const (
	legacy = "AWS.SimpleQueueService."
	bad    = http.StatusBadRequest
	denied = http.StatusForbidden
)

// The errors of any action.
var (
	AccessDenied          = Kind{"AccessDeniedException", "AccessDenied", denied}
	IncompleteSignature   = Kind{"IncompleteSignatureException", "IncompleteSignature", bad}
	InternalFailure       = Kind{"InternalFailure", "InternalFailure", http.StatusInternalServerError}
	InvalidAction         = Kind{"UnknownOperationException", "InvalidAction", bad}
	InvalidClientTokenID  = Kind{"UnrecognizedClientException", "InvalidClientTokenId", denied}
	InvalidParameterValue = Kind{"InvalidParameterValueException", "InvalidParameterValue", bad}
	InvalidSecurity       = Kind{"InvalidSecurity", "InvalidSecurity", denied}
	MalformedQueryString  = Kind{"MalformedQueryString", "MalformedQueryString", bad}
	MissingAction         = Kind{"MissingAction", "MissingAction", bad}
	MissingAuthentication = Kind{"MissingAuthenticationTokenException", "MissingAuthenticationToken", denied}
	MissingParameter      = Kind{"MissingRequiredParameterException", "MissingParameter", bad}
	OverLimit             = Kind{"OverLimit", "OverLimit", denied}
	RequestThrottled      = Kind{"RequestThrottled", "RequestThrottled", denied}
	Serialization         = Kind{"SerializationException", "MalformedInput", bad}
	ServiceUnavailable    = Kind{"ServiceUnavailable", "ServiceUnavailable", http.StatusServiceUnavailable}
	SignatureDoesNotMatch = Kind{"InvalidSignatureException", "SignatureDoesNotMatch", denied}
	UnsupportedOperation  = Kind{"UnsupportedOperation", legacy + "UnsupportedOperation", bad}
)

// The errors of the actions on queues.
var (
	InvalidAttributeName  = Kind{"InvalidAttributeName", "InvalidAttributeName", bad}
	InvalidAttributeValue = Kind{"InvalidAttributeValue", "InvalidAttributeValue", bad}
	QueueDoesNotExist     = Kind{"QueueDoesNotExist", legacy + "NonExistentQueue", bad}
	QueueNameExists       = Kind{"QueueNameExists", "QueueAlreadyExists", bad}
	ResourceNotFound      = Kind{"ResourceNotFoundException", "ResourceNotFoundException", http.StatusNotFound}
)

// The errors of the actions on messages.
var (
	BatchEntryIDsNotDistinct = Kind{"BatchEntryIdsNotDistinct", legacy + "BatchEntryIdsNotDistinct", bad}
	BatchRequestTooLong      = Kind{"BatchRequestTooLong", legacy + "BatchRequestTooLong", bad}
	EmptyBatchRequest        = Kind{"EmptyBatchRequest", legacy + "EmptyBatchRequest", bad}
	InvalidBatchEntryID      = Kind{"InvalidBatchEntryId", legacy + "InvalidBatchEntryId", bad}
	InvalidMessageContents   = Kind{"InvalidMessageContents", "InvalidMessageContents", bad}
	MessageNotInflight       = Kind{"MessageNotInflight", legacy + "MessageNotInflight", bad}
	ReceiptHandleIsInvalid   = Kind{"ReceiptHandleIsInvalid", "ReceiptHandleIsInvalid", http.StatusNotFound}
	TooManyEntries           = Kind{"TooManyEntriesInBatchRequest", legacy + "TooManyEntriesInBatchRequest", bad}
)

// Error is a failure as an SQS client sees it.
type Error struct {
	Kind
	Message string
}

func (e *Error) Error() string { return e.Message }

// Errorf returns an error of this kind.
func (k Kind) Errorf(format string, args ...any) *Error {
	return &Error{k, fmt.Sprintf(format, args...)}
}

// SenderFault reports whether the request is to blame, rather than the cluster.
func (k Kind) SenderFault() bool { return k.Status < http.StatusInternalServerError }

// Missing returns the error for a required parameter.
func Missing(parameter string) *Error {
	return MissingParameter.Errorf("The request must contain the parameter %s.", parameter)
}

// Invalid returns the error for a parameter's value.
func Invalid(parameter string, value any, reason string) *Error {
	return InvalidParameterValue.Errorf("Value %.256s for parameter %s is invalid. Reason: %s.",
		fmt.Sprint(value), parameter, reason)
}

// ErrNoQueue answers a call that names an unknown queue.
var ErrNoQueue = &Error{QueueDoesNotExist, "The specified queue does not exist."}
