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
	type route struct{ redriver, to string }
	batches, queues := map[route][]int{}, map[string]*queue{} // indexes of records
	for i, r := range records {
		changes[i] = lease.Change{Receipt: r.Receipt, Action: lease.Return}
		if failure != nil || int64(r.Offset) >= m.order.Ends[r.Partition.Partition] {
			continue
		}
		redriver, isCopy := m.redriverOf(r)
		var to *queue
		if to, failure = m.destination(ctx, r, redriver, isCopy); failure == nil {
			via := route{redriver, to.Name}
			batches[via], queues[to.Name] = append(batches[via], i), to
		}
	}
	for via, indexes := range batches {
		some := make([]lease.Record, len(indexes))
		for n, i := range indexes {
			some[n] = records[i]
		}
		for n, err := range m.send(ctx, via.redriver, queues[via.to], some) {
			if failure = cmp.Or(failure, err); err == nil {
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

// send returns the outcome of each record.
func (m *mover) send(ctx context.Context, redriver string, to *queue, records []lease.Record) (errs []error) {
	if redriver != "" {
		return slices.Repeat([]error{m.redrive(ctx, redriver, to, records)}, len(records))
	}
	var messages []api.Outgoing
	for _, r := range records {
		messages = append(messages, outgoing(r, &to.Queue))
	}
	for _, sent := range m.d.o.Sender.Send(ctx, &to.Queue, messages) {
		errs = append(errs, sent.Err)
	}
	return errs
}

// destination returns the queue to which a record may go. Any producer can write the header that names its source.
func (m *mover) destination(ctx context.Context, r lease.Record, redriver string, isCopy bool) (*queue, error) {
	name := cmp.Or(m.task.Destination, header(r, queueheader.DeadLetterGroup))
	isPosition := header(r, queueheader.CopyOmitted) != "" || header(r, queueheader.DeadLetterOrigin) != "" ||
		(redriver != "" && !isCopy)
	if isPosition && (redriver == "" || redriver != name) { // the task's user may not be allowed to read the original
		return nil, api.UnsupportedOperation.Errorf(
			`A dead letter holds only the position of its record. Use "ottla queue redrive".`)
	}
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
	if redriver == "" && name == header(r, queueheader.DeadLetterGroup) && !slices.Contains(m.checked, name) {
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

func positionOf(r lease.Record) []byte {
	return fmt.Appendf(nil, "%s-%d-%d-%d", r.Partition.ID, r.Partition.Partition, r.Offset, r.TimestampMs)
}

// movedID is the new id that a moved message gets, as in SQS.
func movedID(r lease.Record) string {
	return uuid.NewSHA1(uuid.Nil, slices.Concat(positionOf(r), []byte(header(r, api.IDHeader)), r.Value)).String()
}

func isIdentity(name string) bool { return name == api.DeduplicationHeader || name == api.IDHeader }

// outgoing makes a new message of a record that no redrive would send. One that is sent again after a crash is a
// duplicate. Beyond the deduplication window it still has the same id, like an ordinary redelivery.
func outgoing(r lease.Record, to *api.Queue) api.Outgoing {
	position, id := positionOf(r), movedID(r)
	headers := slices.DeleteFunc(r.Headers, func(h kmsg.Header) bool {
		return strings.HasPrefix(h.Key, queueheader.DeadLetterPrefix) || queueheader.IsTiming(h.Key) ||
			isIdentity(h.Key) || queueheader.IsOfRedrive(h.Key)
	})
	headers = append(headers, kmsg.Header{Key: api.IDHeader, Value: []byte(id)})
	if to.FIFO { // the original id would make it a duplicate; this one does so only if the letter is moved twice
		headers = append(headers, kmsg.Header{Key: api.DeduplicationHeader, Value: position})
	}
	if to.Name != to.Topic { // for the filters of the topic's other queues
		headers = append(headers, kmsg.Header{Key: queueheader.RedriveGroup, Value: []byte(to.Name)})
	}
	return api.Outgoing{Key: r.Key, Value: r.Value, Headers: headers, Letter: position}
}
