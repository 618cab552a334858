package node

import (
	"context"
	"errors"

	"ottla/internal/storage"
	"ottla/internal/storage/journal"
)

// journalAndWatch returns the task that runs the journal, and watches whether its uploads work.
func (n *Node) journalAndWatch(j *journal.Journal, cluster storage.Cluster) func(context.Context) error {
	t := n.storage
	watch := storage.NewAccessWatch(storage.AccessOptions{
		Broker: n.id, Cluster: cluster, Written: t.store.Written, Logger: n.Logger,
		Refusing: func() bool { return t.writer.Status().Error != "" },
		Changed:  n.member.SetCutOff,
	})
	return func(ctx context.Context) error {
		ctx, cancel := context.WithCancel(ctx)
		watched := make(chan error, 1)
		go func() { watched <- t.store.WhileInUse(ctx, watch.Run) }()
		err := t.store.RunJournal(ctx, j)
		cancel()
		return errors.Join(err, <-watched)
	}
}
