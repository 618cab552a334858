package queues

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/queueheader"
)

var errUnknownSource = api.InvalidParameterValue.Errorf("CouldNotDetermineMessageSource")

// move sends the task's records, accepts those that have arrived, and returns all others to the source.
func (m *mover) move(ctx context.Context, records []lease.Record) (failure error) {
	if len(records) == 0 {
		return nil
	}
	changes := make([]lease.Change, len(records))
	batches := map[api.Queue][]int{} // indexes of records
	redriven := map[string]depth{}
	for i, r := range records {
		changes[i] = lease.Change{Receipt: r.Receipt, Action: lease.Return}
		if failure != nil || int64(r.Offset) >= m.order.Ends[r.Partition.Partition] {
			continue
		}
		var sent bool
		if sent, failure = m.wasRedriven(ctx, r, redriven); sent {
			changes[i].Action = lease.Accept
			m.task.Moved++
		}
		if sent || failure != nil {
			continue
		}
		var to *queue
		if to, failure = m.destination(ctx, r); failure == nil {
			batches[to.Queue] = append(batches[to.Queue], i)
		}
	}
	for to, indexes := range batches {
		messages := make([]api.Outgoing, len(indexes))
		for n, i := range indexes {
			messages[n] = outgoing(records[i], &to)
		}
		for n, sent := range m.d.o.Sender.Send(ctx, &to, messages) {
			if failure = cmp.Or(failure, sent.Err); sent.Err == nil {
				changes[indexes[n]].Action = lease.Accept
				m.task.Moved++
			}
		}
	}
	for _, err := range m.d.o.Receiver.Change(ctx, &m.source.Queue, changes) {
		if !errors.Is(err, lease.ErrFinished) && !errors.Is(err, lease.ErrEnded) {
			failure = cmp.Or(failure, err)
		}
	}
	return failure
}

// destination returns the queue to which a record may go. Any producer can write the header that names its source.
func (m *mover) destination(ctx context.Context, r lease.Record) (*queue, error) {
	if header(r, queueheader.CopyOmitted) != "" || header(r, queueheader.DeadLetterOrigin) != "" {
		return nil, api.UnsupportedOperation.Errorf(
			`A dead letter holds only the position of its record. Use "ottla queue redrive".`)
	}
	name := cmp.Or(m.task.Destination, header(r, queueheader.DeadLetterGroup))
	if name == "" {
		return nil, errUnknownSource
	}
	to, err := m.d.open(ctx, m.call, name)
	switch {
	case err != nil:
		return nil, err
	case m.task.Destination == "" && !m.source.takesLettersOf(to.group):
		return nil, errUnknownSource
	}
	if err := m.checkDestination(to); err != nil {
		return nil, err
	}
	if name == header(r, queueheader.DeadLetterGroup) && !slices.Contains(m.checked, name) {
		if err := m.checkOtherReaders(ctx, to); err != nil {
			return nil, err
		}
		m.checked = append(m.checked, name)
	}
	return to, nil
}

func (m *mover) checkDestination(to *queue) error {
	switch {
	case to.Topic == m.source.Topic:
		return api.InvalidParameterValue.Errorf("The source and the destination must not have the same topic.")
	case to.FIFO != m.source.FIFO:
		return api.InvalidParameterValue.Errorf("The source and the destination must be the same type of queue.")
	}
	return m.d.require(m.call, protocol.OpWrite, onTopic(to.Topic))
}

// header returns the last value of a header, or "".
func header(r lease.Record, name string) string {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == name {
			return string(h.Value)
		}
	}
	return ""
}

// outgoing makes a new message of a dead letter, with a new id as in SQS. A letter that is sent again after a crash
// is a duplicate. Beyond the deduplication window it still has the same id, like an ordinary redelivery.
func outgoing(r lease.Record, to *api.Queue) api.Outgoing {
	position := fmt.Appendf(nil, "%s-%d-%d-%d", r.Partition.ID, r.Partition.Partition, r.Offset, r.TimestampMs)
	id := uuid.NewSHA1(uuid.Nil, slices.Concat(position, []byte(header(r, api.IDHeader)), r.Value))
	headers := slices.DeleteFunc(r.Headers, func(h kmsg.Header) bool {
		return strings.HasPrefix(h.Key, queueheader.DeadLetterPrefix) || queueheader.IsTiming(h.Key) ||
			h.Key == api.DeduplicationHeader || h.Key == api.IDHeader || queueheader.IsOfRedrive(h.Key)
	})
	headers = append(headers, kmsg.Header{Key: api.IDHeader, Value: []byte(id.String())})
	if to.FIFO { // the original id would make it a duplicate; this one does so only if the letter is moved twice
		headers = append(headers, kmsg.Header{Key: api.DeduplicationHeader, Value: position})
	}
	if to.Name != to.Topic { // for the filters of the topic's other queues
		headers = append(headers, kmsg.Header{Key: queueheader.RedriveGroup, Value: []byte(to.Name)})
	}
	return api.Outgoing{Key: r.Key, Value: r.Value, Headers: headers, Letter: position}
}
