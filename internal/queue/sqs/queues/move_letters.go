package queues

// This file moves the dead letters of a queue as its redrive does. So the two share their progress, and a letter that
// returns to its queue reaches no other reader.

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol/config"
	"ottla/protocol/queueheader"
)

// redriverOf returns the queue whose redrive would send a record of the source, or "". isCopy is false for a letter
// that holds only a position.
func (m *mover) redriverOf(r lease.Record) (name string, isCopy bool) {
	name = header(r, queueheader.DeadLetterGroup)
	configs := m.d.o.Metadata.Image().Config(config.Group, name)
	record := &kgo.Record{Key: r.Key, Value: r.Value}
	for _, h := range r.Headers {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: h.Key, Value: h.Value})
	}
	isLetter, isCopy := groupadmin.IsLetterOf(record, name)
	// A redrive passes over the letters of a deleted queue of its name, and those that its dead-letter queue has finished.
	index, target := r.Partition.Partition, config.RedriveTarget(config.Values{Override: configs})
	isInherited := int64(r.Offset) < config.PredecessorOf(configs).End(r.Partition.ID.String(), index, m.order.Ends[index])
	isPassedOver := isInherited || (target != "" && target != m.source.Name)
	if !isLetter || configs[deadLetterTopicConfig] != m.source.Topic || isPassedOver {
		return "", isCopy
	}
	return name, isCopy
}

// redrive returns nil when each of a queue's letters has been sent or discarded, by this call or an earlier one. It acts
// as the node, because the task's user needs only the rights to receive and to send.
func (m *mover) redrive(ctx context.Context, name string, to *queue, records []lease.Record) error {
	cl, err := m.d.newClient(ctx, m.d.o.DialAsNode)
	if err != nil {
		return err
	}
	defer cl.Close()
	o, ids := groupadmin.RedriveOptions{To: to.Topic, ToQueue: to.Name}, map[groupadmin.LetterID]string{}
	for _, r := range records {
		letter := groupadmin.LetterID{Partition: r.Partition.Partition, Offset: int64(r.Offset), TimestampMs: r.TimestampMs}
		o.Chosen, ids[letter] = append(o.Chosen, letter), movedID(r)
	}
	o.Rewrite = func(letter groupadmin.LetterID, r *kgo.Record) {
		if id, isOwn := ids[letter]; isOwn {
			r.Headers = slices.DeleteFunc(r.Headers, func(h kgo.RecordHeader) bool { return isIdentity(h.Key) })
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: api.IDHeader, Value: []byte(id)})
		}
	}
	_, err = groupadmin.Redrive(ctx, cl, name, o)
	if errors.Is(err, groupadmin.ErrReachesAllReaders) {
		if err = m.checkOtherReaders(ctx, to); err == nil {
			o.AllReaders = true
			_, err = groupadmin.Redrive(ctx, cl, name, o)
		}
	}
	return explain(m.call, err)
}

// checkOtherReaders fails if letters that return to their queue as ordinary records would affect other readers of its
// topic.
func (m *mover) checkOtherReaders(ctx context.Context, to *queue) error {
	readers, err := patiently(ctx, "find the groups that read topic "+to.Topic, func() ([]string, error) {
		return m.d.o.Brokers.Readers(ctx, to.Topic)
	})
	if err != nil {
		return err
	}
	img := m.d.o.Metadata.Image()
	isAffected := func(group string) bool {
		filter := img.Config(config.Group, group)["ottla.share.filter"]
		filtersMoves := to.Name != to.Topic && strings.Contains(filter, queueheader.RedriveGroup) // see outgoing
		return group != to.Name && !groupadmin.IsRedriveGroup(group) && !filtersMoves
	}
	hasTable := config.TableMode(to.topic.Override) != config.TableDisabled
	if slices.ContainsFunc(readers, isAffected) || config.Compacted(to.topic) || hasTable {
		return api.UnsupportedOperation.Errorf(`Topic %s is compacted, or has a table or other groups, which would get `+
			`the messages again. Move them to another queue.`, to.Topic)
	}
	return nil
}
