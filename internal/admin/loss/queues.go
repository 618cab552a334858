package loss

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/protocol"
	"ottla/protocol/config"
)

// examineQueue returns the topics that the queue consumes, if it exists.
func (f *forecast) examineQueue(ctx context.Context, name string, e Edits) (topics []string, _ error) {
	group, err := groupadmin.FindGroup(ctx, f.client, name)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil, nil
	}
	if err != nil || group.Type != "share" {
		return nil, admin.ToDescribe.Group(name).Cannot("describe group", err, "")
	}
	q, err := groupadmin.DescribeWithConfigs(ctx, f.client, name)
	if err != nil {
		return nil, err
	}
	reason := ofBacklog(config.Values{Override: q.Configs}, config.Values{Override: admin.EditConfigs(q.Configs, e)})
	if reason == "" {
		return q.Topics, nil
	}
	described := groupadmin.DescribeGroups(ctx, f.client, group)[0]
	if backlog := described.Lag.Total(); backlog > 0 {
		f.sayf("the change takes up to %s from queue %s: %s",
			admin.Quantity(int(backlog), "unfinished record"), protocol.Printable(name), reason)
	}
	return q.Topics, described.Error()
}

// ForecastQueue is for creating or changing a queue. retention is nil if the topic keeps its own.
func ForecastQueue(ctx context.Context, cl *kgo.Client, spec groupadmin.QueueSpec, retention Edits) []string {
	if retention == nil && len(spec.Configs) == 0 && !spec.NoDeadLetters {
		return nil
	}
	plan, err := groupadmin.PlanQueue(ctx, cl, spec)
	if err != nil {
		return nil // creating the queue begins with the same plan, and reports it
	}
	e := Edits{}
	for name, value := range plan.Configs {
		e[name] = &value
	}
	return run(ctx, cl, func(ctx context.Context, f *forecast) error {
		consumed, err := f.examineQueue(ctx, spec.Name, e)
		if err != nil {
			return err
		}
		isNew := !slices.Contains(consumed, plan.Topic)
		var causes []cause
		if retention != nil {
			causes, err = f.examineTopic(ctx, plan.Topic, retention)
		}
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil
		}
		if !isNew {
			f.risk(plan.Topic, causes...)
			return err
		}
		// A new queue holds every record that it does not skip.
		f.risk(plan.Topic, slices.DeleteFunc(causes, func(c cause) bool { return c.selects == finishedByQueues })...)
		if Skips(config.Values{Override: plan.Configs}) && f.deletesFinished(ctx, plan.Topic, retention) {
			f.risk(plan.Topic, cause{reason: "it keeps no record that all its queues skip", selects: everyRecord})
		}
		return err
	})
}

// deletesFinished reports whether a topic is known to have until-finished retention after the edits.
// A queue's users often may not read the configs of its topic, which is no reason to warn them.
func (f *forecast) deletesFinished(ctx context.Context, topic string, e Edits) bool {
	live, err := admin.ReadLiveConfigs(ctx, f.client, config.Topic, topic)
	return err == nil && config.UntilFinished(admin.EditConfigs(live[topic].Layers.Override, e))
}

// ForecastReset is for a reset of offsets. What a queue skips counts as finished, and a running group acts at once.
func ForecastReset(ctx context.Context, cl *kgo.Client, plan groupadmin.ResetPlan) []string {
	if plan.Members > 0 {
		return []string{plan.Disruption()}
	}
	if !plan.IsQueue {
		return nil
	}
	return run(ctx, cl, func(ctx context.Context, f *forecast) error {
		for _, topic := range slices.Sorted(maps.Keys(plan.After)) {
			var skipped int64
			for index, after := range plan.After[topic] {
				skipped += max(after.At-max(plan.Before[topic][index].At, 0), 0)
			}
			if skipped > 0 && f.deletesFinished(ctx, topic, nil) {
				f.sayf("topic %s deletes up to %s that the queue skips, and undoing the reset does not bring them back",
					topic, admin.Quantity(int(skipped), "record"))
			}
		}
		return nil
	})
}
