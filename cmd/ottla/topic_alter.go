package main

import (
	"context"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/admin"
	"ottla/protocol/config"
)

type alterFlags struct {
	to         *connection
	partitions int
	factor     int
	all        bool
	set, unset []string
}

func newTopicAlter(to *connection) *cobra.Command {
	f := alterFlags{to: to}
	c := &cobra.Command{
		Use:   "alter NAME...",
		Short: "Change the partition count, replication factor or configs of topics",
		Long: `Change the partition count, replication factor or configs of topics.

--replication-factor adds or removes replicas while the topics stay in use, and waits until that
is complete. New replicas go to unused racks first, and then to the nodes with the fewest. Replicas
are removed in this order: on nodes that are down, out of sync, on decommissioned or drained
nodes, other followers. If the command is interrupted, the change continues in the cluster.`,
		Example: `  ottla topic alter orders --partitions 12
  ottla topic alter orders --set retention.ms=7d --unset segment.ms
  ottla topic alter orders --replication-factor 3
  ottla topic alter --all --replication-factor 1`,
		Args: func(c *cobra.Command, names []string) error {
			if f.all {
				return nil
			}
			return cobra.MinimumNArgs(1)(c, names)
		},
		ValidArgsFunction: to.completeTopics,
		RunE:              f.run,
	}
	c.Flags().IntVarP(&f.partitions, "partitions", "p", 0, "new total number of partitions; it can only grow")
	c.Flags().IntVarP(&f.factor, "replication-factor", "r", 0, "new number of replicas of each partition")
	c.Flags().BoolVar(&f.all, "all", false,
		"instead of naming topics, apply --replication-factor to every topic, including the internal ones")
	c.Flags().StringArrayVar(&f.set, "set", nil, "set a topic config, as `KEY=VALUE`; repeatable")
	c.Flags().StringArrayVar(&f.unset, "unset", nil, "reset the topic config `KEY` to its default; repeatable")
	return withYes(c)
}

func (f *alterFlags) check(c *cobra.Command, names []string) error {
	others := f.partitions != 0 || len(f.set)+len(f.unset) > 0
	switch {
	case f.partitions < 0:
		return usageErrorf(c, "invalid --partitions %d: give the new total number of partitions", f.partitions)
	case c.Flags().Changed("replication-factor") && f.factor < 1:
		return usageErrorf(c, "invalid --replication-factor %d: it must be at least 1", f.factor)
	case f.all && len(names) > 0:
		return usageErrorf(c, "give either topic names or --all")
	case f.all && (others || f.factor == 0):
		return usageErrorf(c, "--all works only with --replication-factor")
	case !others && f.factor == 0:
		return usageErrorf(c, "nothing to change: give --partitions, --replication-factor, --set or --unset")
	}
	return nil
}

func (f *alterFlags) run(c *cobra.Command, names []string) error {
	if err := f.check(c, names); err != nil {
		return err
	}
	if c.Flags().Changed("partitions") && f.partitions == 0 {
		return usageErrorf(c, "--partitions must be at least 1")
	}
	pairs, err := configPairs(f.set)
	if err != nil {
		return usageErrorf(c, "--set: %w", err)
	}
	var changes []kadm.AlterConfig
	for k, v := range pairs {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: k, Value: v})
	}
	for _, k := range f.unset {
		changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: k})
	}
	cl, err := f.to.client(c.Context())
	if err != nil {
		return err
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	if len(f.unset) > 0 {
		alone := len(f.set) == 0 && f.partitions == 0 && f.factor == 0
		for _, name := range names {
			if err := (target{topic: name}).checkUnset(c, adm, f.unset, alone); err != nil {
				return err
			}
		}
	}
	if len(changes) > 0 {
		var forecast []string
		for _, name := range names {
			forecast = append(forecast, target{topic: name, client: cl}.forecast(c.Context(), changes)...)
		}
		if err := confirmLoss(c, forecast...); err != nil {
			return err
		}
		if err := alterConfigs(c.Context(), adm, changes, names); err != nil {
			return err
		}
		warnNoEffect(c, config.TopicOverride, pairs)
		if !slices.Contains(f.unset, "cleanup.policy") { // a broker may still describe the old one
			warnIfPolicyIgnores(c, adm, pairs, names...)
		}
	}
	// New partitions get as many replicas as the existing ones, so they are added last.
	if f.factor > 0 {
		if err := changeReplication(c, cl, names, f.factor); err != nil {
			return err
		}
	}
	if f.partitions > 0 {
		return growTopics(c.Context(), adm, f.partitions, names)
	}
	return nil
}

func alterConfigs(ctx context.Context, adm *kadm.Client, changes []kadm.AlterConfig, names []string) error {
	rs, err := adm.AlterTopicConfigs(ctx, changes, names...)
	if err != nil {
		return admin.ToAlterConfigs.Topic(names...).Cannot("change the configs of topic", err, "")
	}
	return joinEach(rs, func(r kadm.AlterConfigsResponse) error {
		return admin.ToAlterConfigs.Topic(r.Name).Cannot("change the configs of topic", r.Err, r.ErrMessage)
	})
}

func growTopics(ctx context.Context, adm *kadm.Client, partitions int, names []string) error {
	rs, err := adm.UpdatePartitions(ctx, partitions, names...)
	if err != nil {
		return admin.ToAlter.Topic(names...).Cannot("add partitions to topic", err, "")
	}
	return joinEach(rs.Sorted(), func(r kadm.CreatePartitionsResponse) error {
		return admin.ToAlter.Topic(r.Topic).Cannot("add partitions to topic", r.Err, r.ErrMessage)
	})
}
