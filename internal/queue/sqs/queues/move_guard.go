package queues

// This file keeps a move task from repeating a record: for other readers of the topic, or after a redrive.

import (
	"context"
	"slices"
	"strings"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol/config"
	"ottla/protocol/queueheader"
	"ottla/protocol/sharestatus"
)

// checkOtherReaders fails if letters that return to their queue would affect other readers of its topic. Unlike the
// records of a redrive, moved messages are ordinary ones.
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
			`the messages again. Use "ottla queue redrive %s".`, to.Topic, to.Name)
	}
	return nil
}

// wasRedriven reports whether the queue of a letter has redriven or discarded it. known caches the answers of the
// leaders by queue.
func (m *mover) wasRedriven(ctx context.Context, r lease.Record, known map[string]depth) (bool, error) {
	name := header(r, queueheader.DeadLetterGroup)
	configs := m.d.o.Metadata.Image().Config(config.Group, name)
	if configs[deadLetterTopicConfig] != m.source.Topic {
		return false, nil
	}
	if known[name] == nil {
		progress := m.source.Queue
		progress.Name = groupadmin.QueueParts{Name: name}.RedriveGroup()
		answers, err := m.d.depth(ctx, &progress)
		if err != nil {
			return false, err
		}
		known[name] = answers
	}
	p, offset := known[name][r.Partition.Partition], int64(r.Offset)
	if offset < config.PredecessorOf(configs).End(r.Partition.ID.String(), r.Partition.Partition, p.EndOffset) {
		return false, nil // a redrive marks the letters of a deleted queue of its name, and sends none of them
	}
	holds := func(handled sharestatus.Range) bool { return handled.From <= offset && offset < handled.To }
	isValid := p.Finished != nil && p.StartOffset <= p.EndOffset
	return isValid && (offset < p.StartOffset || slices.ContainsFunc(*p.Finished, holds)), nil
}
