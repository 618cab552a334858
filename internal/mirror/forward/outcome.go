package forward

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/ingest/produce"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/source"
	"ottla/protocol"
)

// outcome is the result of one attempt.
type outcome struct {
	produce.Result
	temporary bool // another attempt may succeed
	uncertain bool // the source may have appended the batch despite the error
}

// retryLater returns the error that every client retries, and that says that nothing was written.
func retryLater(format string, args ...any) error {
	return protocol.Errorf(kerr.NotEnoughReplicas, format, args...)
}

// unreachable is the outcome of a batch that has not left this broker.
func unreachable(m *state.Mirror, cause error) outcome {
	err := retryLater("Mirror %s cannot forward to its source: %v.", m.Name, source.Explain(cause))
	return outcome{Result: produce.Failed(err), temporary: true}
}

// unanswered is the outcome of a batch that was sent and got no response.
func unanswered(m *state.Mirror, cause error) outcome {
	o := unreachable(m, cause)
	o.uncertain = true
	return o
}

// answered translates the source's response. Errors about the batch keep their code. Errors about the source's
// brokers or the mirror's user do not, because the producer would apply them to this cluster.
func answered(m *state.Mirror, p *kmsg.ProduceResponseTopicPartition) outcome {
	if p.ErrorCode == 0 {
		return outcome{Result: produce.Result{BaseOffset: protocol.Offset(p.BaseOffset), LogAppendTime: p.LogAppendTime}}
	}
	code := kerr.TypedErrorForCode(p.ErrorCode)
	text := fmt.Sprintf("The source of mirror %s refused the batch with %s%s.", m.Name, code.Message, details(p))
	o := outcome{Result: produce.Failed(nil)}
	switch code {
	case kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed:
		code = kerr.PolicyViolation
		text += " The mirror's user needs Write on the topic there, and before Kafka 2.8 IdempotentWrite."
	case kerr.UnknownProducerID, kerr.OutOfOrderSequenceNumber: // clients tell retention from loss by the log start
		o.LogStart = protocol.Offset(p.LogStartOffset)
	case kerr.CorruptMessage: // counts as retriable, but the same bytes would fail again
	case kerr.NotEnoughReplicas, kerr.ThrottlingQuotaExceeded:
		o.temporary = true
	case kerr.NotLeaderForPartition, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID:
		// Kafka and ottla leave the offset in the response if they lost the partition after the append.
		// Redpanda is not known to.
		o.temporary, o.uncertain = true, p.BaseOffset >= 0 || strings.HasPrefix(m.SourceClusterID, "redpanda.")
	case kerr.DuplicateSequenceNumber: // clients take it for an acknowledgement
		o.temporary, o.uncertain = true, true
	default:
		o.temporary, o.uncertain = code.Retriable, code.Retriable
	}
	if o.temporary {
		code = kerr.NotEnoughReplicas
	}
	o.Err = protocol.Errorf(code, "%s", text)
	return o
}

func details(p *kmsg.ProduceResponseTopicPartition) string {
	switch {
	case len(p.ErrorRecords) > 0 && p.ErrorRecords[0].ErrorMessage != nil:
		return fmt.Sprintf(" (record %d: %.500s)", p.ErrorRecords[0].RelativeOffset, *p.ErrorRecords[0].ErrorMessage)
	case p.ErrorMessage != nil:
		return fmt.Sprintf(" (%.500s)", *p.ErrorMessage)
	}
	return ""
}
