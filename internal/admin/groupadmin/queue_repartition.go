package groupadmin

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
)

// CheckNoDeadLetters fails if a queue of the topic has dead letters that wait for a redrive. They name a partition and
// an offset, which a repartition changes. It leaves out the queues that the caller may not describe.
func CheckNoDeadLetters(ctx context.Context, cl *kgo.Client, topic string) error {
	listed, err := ListQueues(ctx, cl)
	if err != nil {
		return admin.Cannot("list the queues", err, "")
	}
	for n, g := range DescribeGroups(ctx, cl, listed...) {
		if len(g.Lag[topic]) == 0 {
			continue
		}
		name := listed[n].Group
		q, err := DescribeQueue(ctx, cl, name)
		if err != nil {
			return err
		}
		if q.DeadLetters == nil || *q.DeadLetters == 0 {
			continue
		}
		if letters, err := DeadLetters(ctx, cl, name, LetterID{}, 1); err != nil || len(letters) > 0 {
			return fmt.Errorf("queue %q has dead letters, which could not go back to their partitions afterwards; "+
				"redrive or discard them first", name)
		}
	}
	return nil
}
