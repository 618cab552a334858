// Package sharestatus defines how the CLI and the console ask a partition's leader about a queue:
// how many records are ready, delayed, blocked and in flight, and why a record waits.
//
// The question travels as a tagged field of ShareAcknowledge, because client libraries cannot send
// unknown API keys. Such a request uses no share session and acknowledges nothing. It needs Describe
// on the group and on each topic, and works whether or not the group has members.
package sharestatus

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	"ottla/protocol"
)

// Tag holds a Query in the request, and a Partition in each partition of the response. Both are JSON.
const Tag = 10_000

// Query says what to report besides the counts. It applies to every partition of the request.
type Query struct {
	// Offset asks for the explanation of one record.
	Offset *int64 `json:"offset,omitempty"`
	// Key asks for the explanation of the oldest unfinished record with this key. It needs a group
	// with key order, and Read on the topic, because the answer reveals that the key exists.
	Key []byte `json:"key,omitempty"`
	// Unblock is Retry or Skip. It resolves the Failed record at Offset before the answer is taken. As
	// it changes the queue, it needs Read on the group and on the topic, like an acknowledgement.
	Unblock string `json:"unblock,omitempty"`
	// Finish durably marks offsets as finished before the answer is taken. Only the group that holds a
	// redrive's progress takes it. It needs Read on the group and on the topic, even if it is empty.
	Finish *Range `json:"finish,omitempty"`
	// Sent are single offsets that Finish marks too.
	Sent []int64 `json:"sent,omitempty"`
	// Claim follows Finish. Unless the partition has a claim, it durably makes one for those of its letters that are
	// not finished. Without letters it gives up the run's own claim, unless another run has been told of that.
	Claim *Claim `json:"claim,omitempty"`
	// ListFinished asks for Partition.Finished.
	ListFinished bool `json:"list_finished,omitempty"`
}

// Range is the offsets with From <= offset < To.
type Range struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// Claim reserves dead letters for one destination. It lasts until they are finished.
type Claim struct {
	Letters []int64 `json:"letters"` // ascending offsets, at most MaxClaimed
	// Route stands for the destination, and Partitions is how many it has. The leader only stores them.
	Route      uint32 `json:"route"`
	Partitions int32  `json:"partitions"`
	// Run names the claimant. It is not stored.
	Run string `json:"run"`
	// Number is set by the leader. Within a lane it exceeds that of each earlier claim that has had a letter sent.
	Number int64 `json:"number"`
	AgeMs  int64 `json:"age_ms"` // set by the leader
}

// MaxClaimed bounds Claim.Letters and Query.Sent.
const MaxClaimed = 1000

// MaxFinished bounds Partition.Finished.
const MaxFinished = 10_000

// The values of Query.Unblock.
const (
	Retry = "retry" // deliver the record once more
	Skip  = "skip"  // dead-letter the record, or archive it if the group has no dead-letter topic
)

// Partition is the state of one share partition on its leader.
type Partition struct {
	// StartOffset is the first unfinished offset, or -1 if the group has never fetched from the
	// partition. All counts are then 0.
	StartOffset int64 `json:"start_offset"`
	// EndOffset is the high watermark, or the last stable offset with read_committed.
	EndOffset int64 `json:"end_offset"`

	Ready    int64 `json:"ready"`     // can be delivered now
	Delayed  int64 `json:"delayed"`   // wait for their delivery time or a retry backoff
	Blocked  int64 `json:"blocked"`   // wait for an earlier record with the same key
	InFlight int64 `json:"in_flight"` // acquired by a member
	// DeadLettering records wait to be written to the dead-letter topic.
	DeadLettering int64 `json:"dead_lettering"`
	// Unscanned offsets have not been read by the leader yet, and are in none of the counts above.
	Unscanned int64 `json:"unscanned"`
	// Failed records block their key until an operator resolves them. They are part of Blocked.
	Failed int64 `json:"failed"`

	// These three count from the moment when the leader loaded the share partition.
	DeadLettered     int64 `json:"dead_lettered"`
	MalformedHeaders int64 `json:"malformed_headers"`
	LostToRetention  int64 `json:"lost_to_retention"`

	// Leased records are held by SQS workers or push. They are part of InFlight.
	Leased int64 `json:"leased,omitempty"`
	// LeaseIdleMs is how long ago an SQS worker or push last used the partition: 0 while one waits for records,
	// and nil if none has since the leader loaded it. Such consumers are not members of the group.
	LeaseIdleMs *int64 `json:"lease_idle_ms,omitempty"`

	// HeldBy names a limit at which some records keep others from their first delivery: retries, leases or window.
	HeldBy string `json:"held_by,omitempty"`
	// DeadLetterError is why the last dead-letter write failed, or empty if it succeeded.
	DeadLetterError string `json:"dead_letter_error,omitempty"`
	// LogError is why some records of the leader's log cannot be read, or empty if none is known to be corrupt
	// or unavailable in tiered storage, or to wait for memory.
	LogError string `json:"log_error,omitempty"`
	// FilterError is why the ACLs do not let the group apply its filter, or empty if they do.
	FilterError string `json:"filter_error,omitempty"`
	// Push is set if the queue pushes its records.
	Push *Push `json:"push,omitempty"`
	// Retention is zero unless the topic has ottla.retention=until-finished.
	Retention Retention `json:"retention,omitzero"`
	// Explanation answers Query.Offset or Query.Key.
	Explanation *Explanation `json:"explanation,omitempty"`
	// Finished has the first ranges of finished offsets after StartOffset, for the group of a redrive. It is
	// nil without a start offset.
	Finished *[]Range `json:"finished,omitempty"`
	// Lane answers Query.Finish, and is for protocol.RedriveProducer. It changes when the finished offsets are reset.
	Lane uint32 `json:"lane,omitempty"`
	// Claim answers Query.Claim with the partition's claim, whichever run has made it.
	Claim *Claim `json:"claim,omitempty"`
}

// Push is the state of a queue's push delivery at a partition's leader.
type Push struct {
	// Destination is the scheme, host and port of the URL. Its other parts can hold credentials.
	Destination string `json:"destination"`
	// Refused is why ottla.push.allow or the ACLs let no record be sent, or empty if they do.
	Refused string `json:"refused,omitempty"`
	// Error is why the last attempt failed, or empty if it succeeded.
	Error string `json:"error,omitempty"`
	// Throttled says that the leader sends only single probes, because many requests in a row have failed.
	Throttled bool `json:"throttled,omitempty"`
}

// Retention says why a partition keeps its oldest record, as of the leader's last check.
type Retention struct {
	Reason string `json:"reason"`
	// Group is the share group that Reason is about, if there is one and the caller may describe it.
	Group string `json:"group,omitempty"`
	// Offsets counts from the log start offset to the high watermark.
	Offsets int64 `json:"offsets"`
}

// The values of Retention.Reason.
const (
	KeptUntilCheck       = "next-check"       // the last check found nothing to keep, or there has been none
	KeptUnfinished       = "unfinished"       // Group has not finished the record
	KeptNotStarted       = "not-started"      // Group has no position in the partition
	KeptForLetters       = "dead-letters"     // the dead letters of Group are no copies
	KeptForDeduplication = "deduplication"    // Group is a FIFO queue
	KeptInTransaction    = "open-transaction" // the record is at the last stable offset
	KeptForTable         = "table"            // the topic's Iceberg table does not have the record yet
	KeptWithoutQueue     = "no-queue"
	KeptDenied           = "denied"      // the owner of Group is deleted, or may neither read nor delete the topic
	KeptWithoutConsumer  = "no-consumer" // Group has no position, and no ACL lets a user consume the topic in it
	KeptUnavailable      = "unavailable" // a coordinator, the metadata quorum or the log did not answer
)

// The values of Explanation.State.
const (
	Ready         = "ready"
	Delayed       = "delayed"
	Blocked       = "blocked"
	InFlight      = "in-flight"
	DeadLettering = "dead-lettering"
	Failed        = "failed"    // blocks its key, with ottla.share.order.on.failure=block
	Finished      = "finished"  // accepted, dead-lettered, expired, filtered out or before the start offset
	Unscanned     = "unscanned" // in the log, but the leader has not read it yet
	NotFound      = "not-found" // beyond the end of the log, or no unfinished record has the key
)

// Explanation says what one record waits for.
type Explanation struct {
	Offset int64  `json:"offset"` // -1 if no record has the key
	State  string `json:"state"`
	// Reason is a sentence for people, such as "waits for offset 17, which has the same key".
	Reason        string `json:"reason"`
	DeliveryCount int    `json:"delivery_count,omitempty"`
	Priority      int    `json:"priority,omitempty"`
	// Member holds the record while it is in flight.
	Member string `json:"member,omitempty"`
	// Leased says that the holder is an SQS worker or push.
	Leased bool `json:"leased,omitempty"`
	// Until is when a delayed record is due, or when the lock of a record in flight expires.
	Until time.Time `json:"until,omitzero"`
	// BlockedBy is the offset that a blocked record waits for.
	BlockedBy *int64 `json:"blocked_by,omitempty"`
}

// NewRequest returns a request for partitions that one broker leads. Send it to that broker.
func NewRequest(group string, partitions map[protocol.TopicID][]int32, q Query) *kmsg.ShareAcknowledgeRequest {
	req := kmsg.NewPtrShareAcknowledgeRequest()
	req.GroupID = &group
	for id, indexes := range partitions {
		topic := kmsg.ShareAcknowledgeRequestTopic{TopicID: id}
		for _, index := range indexes {
			topic.Partitions = append(topic.Partitions, kmsg.ShareAcknowledgeRequestTopicPartition{Partition: index})
		}
		req.Topics = append(req.Topics, topic)
	}
	body, _ := json.Marshal(q) // a number and bytes always encode
	req.UnknownTags.Set(Tag, body)
	return req
}

// Result is the answer for one partition. Err wraps a *kerr.Error; after a retriable one, such as
// NOT_LEADER_OR_FOLLOWER, refresh the metadata and ask again.
type Result struct {
	Topic  protocol.TopicID
	Index  int32
	Status Partition
	Err    error
}

// ErrUnsupported means that the broker ignored the question, as Apache Kafka does.
var ErrUnsupported = errors.New("the broker does not report the state of queues")

// ParseResponse returns the answers in the response to a request from NewRequest.
func ParseResponse(resp *kmsg.ShareAcknowledgeResponse) ([]Result, error) {
	if resp.ErrorCode == kerr.InvalidRequest.Code && resp.ErrorMessage == nil {
		return nil, ErrUnsupported // Kafka's answer to a request without a member id
	}
	if err := errorOf(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	var results []Result
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			r := Result{Topic: topic.TopicID, Index: p.Partition, Err: errorOf(p.ErrorCode, p.ErrorMessage)}
			if r.Err == nil {
				body, found := Field(&p.UnknownTags)
				if !found {
					return nil, ErrUnsupported
				}
				if err := json.Unmarshal(body, &r.Status); err != nil {
					return nil, fmt.Errorf("decode the state of partition %d: %w", p.Partition, err)
				}
			}
			results = append(results, r)
		}
	}
	return results, nil
}

// Field returns the contents of Tag.
func Field(tags *kmsg.Tags) (body []byte, found bool) {
	return tagged.Find(tags, Tag)
}

func errorOf(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err != nil && message != nil && *message != "" {
		return fmt.Errorf("%s: %w", *message, err)
	}
	return err
}
