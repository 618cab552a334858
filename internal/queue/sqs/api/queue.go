package api

import (
	"time"

	"ottla/protocol"
)

// SQS's limits.
const (
	MaxMessageBytes = 1 << 20 // body and attributes; also of all messages of a batch
	MaxDelay        = 15 * time.Minute
	MaxWait         = 20 * time.Second
	// DeduplicationWindow is how long a FIFO queue remembers a deduplication id.
	DeduplicationWindow = 5 * time.Minute
)

// Queue is a queue as the actions on messages need it, at one version of the metadata. It does not change.
type Queue struct {
	Name    string // of the share group
	Topic   string
	TopicID protocol.TopicID

	VisibilityTimeout time.Duration
	ReceiveWait       time.Duration
	MaxMessageBytes   int
	DelayHeaders      bool // a record may set its own delay

	FIFO                 bool // the name ends in .fifo, and the queue has key order
	ContentDeduplication bool
	// DeduplicatePerGroup says that equal deduplication ids in two message groups are no duplicates.
	DeduplicatePerGroup bool
	// CreatedMs and PurgedMs are Unix times of a FIFO queue, or 0. Its deduplication ids end when either changes.
	CreatedMs, PurgedMs int64
}

// The record headers that hold a message's own properties. All start with HeaderPrefix, and none is shown as a
// message attribute. The record's key is the MessageGroupId.
const (
	HeaderPrefix        = "ottla.sqs."
	IDHeader            = HeaderPrefix + "id"
	SenderHeader        = HeaderPrefix + "sender"
	DeduplicationHeader = HeaderPrefix + "deduplication.id"
	TraceHeader         = HeaderPrefix + "trace"
	// TypesHeader is a JSON object with the DataType of each attribute that is not a String.
	TypesHeader = HeaderPrefix + "types"
)
