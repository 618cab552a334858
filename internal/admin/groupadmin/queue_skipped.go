package groupadmin

// This file keeps a plain share group from becoming a queue that lacks the jobs before its consumers' first fetch. The
// group's state does not say which records it has delivered, so moving it back unasked could run jobs twice.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/phrase"
	"ottla/protocol/config"
)

// StartsAtEndByDefault reports whether a share group with these configs skips older records without having asked to.
func StartsAtEndByDefault(configs map[string]string) bool {
	return !config.IsQueue(configs) && configs[offsetResetConfig] == ""
}

func (c *CreatedQueue) checkNothingSkipped(ctx context.Context, cl *kgo.Client) error {
	if !c.wasLatest {
		return nil
	}
	refusal, err := SkippedJobs(ctx, cl, c.Name, c.Predecessor)
	if refusal != "" {
		return fmt.Errorf("cannot create queue %s: %s", c.Name, refusal)
	}
	return err
}

// SkippedJobs returns why a group that StartsAtEndByDefault must not become a queue yet, or "" if it may.
func SkippedJobs(ctx context.Context, cl *kgo.Client, group string, p config.Predecessor) (string, error) {
	positions, err := retrying(ctx, func() (kadm.ShareOffsets, error) {
		offsets, err := shareOffsets(ctx, cl, group)
		return offsets, cmp.Or(err, admin.ToDescribe.Group(group).Cannot("read the offsets of share group",
			offsets.Error(), ""))
	})
	if err != nil {
		return "", err
	}
	for _, topic := range slices.Sorted(maps.Keys(positions)) {
		passed, err := recordsBefore(ctx, cl, topic, positions[topic], p)
		if err != nil {
			return "", err
		}
		if passed > 0 {
			return fmt.Sprintf("its consumers came first and started at the end of topic %s, so up to %s may never "+
				"have been delivered. To deliver them, also any that were accepted, stop the consumers and run "+
				`"ottla group reset-offsets %s". To keep the group's position, run "ottla config set %s %s=earliest". `+
				"Then create the queue again", topic, admin.Quantity(int(passed), "record"),
				admin.ShellName(group, "--topic", topic, "--to start"), phrase.ShellQuote("group/"+group),
				offsetResetConfig), nil
		}
	}
	return "", nil
}

// recordsBefore counts the offsets that a topic has before a group's positions, except those of a deleted queue.
func recordsBefore(
	ctx context.Context, cl *kgo.Client, topic string, positions map[int32]kadm.ShareOffset, p config.Predecessor,
) (count int64, _ error) {
	hasMoved := func(o kadm.ShareOffset) bool { return o.StartOffset > 0 }
	if !slices.ContainsFunc(slices.Collect(maps.Values(positions)), hasMoved) {
		return 0, nil
	}
	starts, err := retrying(ctx, func() (kadm.ListedOffsets, error) {
		listed, err := kadm.NewClient(cl).ListStartOffsets(ctx, topic)
		return listed, cmp.Or(err, listed.Error())
	})
	if err != nil {
		return 0, admin.ToDescribe.Topic(topic).Cannot("list the offsets of topic", err, "")
	}
	ends, err := predecessorEnds(ctx, cl, p, topic)
	for partition, position := range positions {
		count += max(position.StartOffset-max(starts[topic][partition].Offset, ends[partition]), 0)
	}
	return count, err
}
