package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/mirroradmin"
	"ottla/internal/admin/storageadmin"
	"ottla/protocol"
	"ottla/protocol/config"
)

func newTopic() *cobra.Command {
	var to connection
	c := &cobra.Command{
		Use:   "topic",
		Short: "Create, list, describe, alter, trim, delete and restore topics",
	}
	c.AddCommand(newTopicCopy(&to))
	to.flag(c)
	c.AddCommand(newTopicCreate(&to), newTopicList(&to), newTopicDescribe(&to), newTopicAlter(&to), newTopicDelete(&to))
	c.AddCommand(newTopicTrim(&to), newTopicAcceptLoss(&to), newTopicRestore(&to), newTopicRepartition(&to))
	return c
}

func newTopicCreate(to *connection) *cobra.Command {
	var partitions int32
	var factor int16
	var configs []string
	var tiered, diskless bool
	var tableMode string
	var out output
	c := &cobra.Command{
		Use:   "create NAME...",
		Short: "Create topics",
		Long: `Create topics. Without --replication-factor and without default.replication.factor on the brokers,
an ottla cluster gives each partition up to three replicas, and adds replicas as nodes join.`,
		Example: `  ottla topic create orders --partitions 6
  ottla topic create prices --replication-factor 3 --config cleanup.policy=compact
  ottla topic create events --tiered --config local.retention.ms=1h --config retention.ms=365d
  ottla topic create clicks --diskless
  ottla topic create payments --iceberg=schema`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, names []string) error {
			pairs, err := configPairs(configs)
			if err != nil {
				return usageErrorf(c, "--config: %w", err)
			}
			if tiered {
				if err := enableConfig(pairs, "--tiered", "remote.storage.enable"); err != nil {
					return usageErrorf(c, "%w", err)
				}
			}
			if diskless {
				if err := enableConfig(pairs, "--diskless", config.DisklessEnable); err != nil {
					return usageErrorf(c, "%w", err)
				}
			}
			if c.Flags().Changed("iceberg") {
				if err := setTableMode(pairs, tableMode, names); err != nil {
					return usageErrorf(c, "%w", err)
				}
			}
			cl, err := to.client(c.Context())
			if err != nil {
				return err
			}
			defer cl.Close()
			rs, err := kadm.NewClient(cl).CreateTopics(c.Context(), partitions, factor, pairs, names...)
			if err != nil {
				return admin.ToCreate.Topic(names...).Cannot("create topic", err, "")
			}
			t := table{columns: []string{"name", "id", "partitions", "replication factor"}}
			var failed []error
			for _, r := range rs.Sorted() {
				if r.Err != nil {
					failed = append(failed, admin.ToCreate.Topic(r.Topic).Cannot("create topic", r.Err, r.ErrMessage))
					continue
				}
				warnOfOtherPolicy(c, r.Topic, r.Configs["cleanup.policy"], pairs)
				t.rows = append(t.rows, []any{r.Topic, protocol.TopicID(r.ID).String(), r.NumPartitions, r.ReplicationFactor})
			}
			if len(t.rows) > 0 {
				warnNoEffect(c, config.TopicOverride, pairs)
			}
			if len(t.rows) == 0 && !out.json() {
				return errors.Join(failed...)
			}
			return errors.Join(append(failed, out.print(c, t))...)
		},
	}
	c.Flags().Int32VarP(&partitions, "partitions", "p", -1,
		"number of partitions; -1 uses the cluster's num.partitions")
	c.Flags().Int16VarP(&factor, "replication-factor", "r", -1,
		"replicas of each partition; -1 uses the cluster's default")
	c.Flags().StringArrayVarP(&configs, "config", "c", nil, "topic config, as `KEY=VALUE`; repeatable")
	c.Flags().BoolVar(&tiered, "tiered", false, "keep older records in the object store; sets remote.storage.enable=true")
	c.Flags().BoolVar(&diskless, "diskless", false,
		"write records straight to the object store; sets diskless.enable=true")
	c.Flags().StringVar(&tableMode, "iceberg", "",
		"also write the records to an Iceberg table; sets ottla.iceberg.mode to `MODE`: key_value, schema or json")
	c.Flags().Lookup("iceberg").NoOptDefVal = config.TableKeyValue
	out.flag(c)
	return c
}

// enableConfig adds the config that a flag sets to true to those of --config.
func enableConfig(configs map[string]*string, flag, key string) error {
	if v := configs[key]; v != nil && !strings.EqualFold(strings.TrimSpace(*v), "true") {
		return fmt.Errorf("%s contradicts --config %s=%s", flag, key, *v)
	}
	configs[key] = cmp.Or(configs[key], new("true"))
	return nil
}

// setTableMode adds the config of --iceberg to those of --config.
func setTableMode(configs map[string]*string, mode string, topics []string) error {
	modes := []string{config.TableKeyValue, config.TableSchema, config.TableJSON}
	if !slices.Contains(modes, mode) {
		return fmt.Errorf("invalid --iceberg=%s: use key_value, schema or json", protocol.Printable(mode))
	}
	for _, name := range topics {
		if slices.Contains(modes, name) { // pflag takes an optional value only after "="
			return fmt.Errorf(`write --iceberg=%s, with "="; for a topic called %[1]s, use --config %s=MODE`,
				name, config.IcebergMode)
		}
	}
	if v := configs[config.IcebergMode]; v != nil && *v != mode {
		return fmt.Errorf("--iceberg=%s contradicts --config %s=%s", mode, config.IcebergMode, *v)
	}
	configs[config.IcebergMode] = &mode
	return nil
}

func newTopicList(to *connection) *cobra.Command {
	var internal bool
	var out output
	c := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List topics",
		Example: `  ottla topic list
  ottla topic list --internal --output json`,
		Args: cobra.NoArgs,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, _ []string) error {
			adm := kadm.NewClient(cl)
			list := adm.ListTopics
			if internal {
				list = adm.ListTopicsWithInternal
			}
			topics, err := list(c.Context())
			if err != nil {
				return err
			}
			t := table{columns: []string{"name", "partitions", "replication factor"}}
			for _, d := range topics.Sorted() {
				t.rows = append(t.rows, []any{d.Topic, len(d.Partitions), d.Partitions.NumReplicas()})
			}
			return out.print(c, t)
		}),
	}
	c.Flags().BoolVar(&internal, "internal", false, "include internal topics such as __consumer_offsets")
	out.flag(c)
	return c
}

func newTopicDescribe(to *connection) *cobra.Command {
	var out output
	var configs bool
	c := &cobra.Command{
		Use:   "describe NAME...",
		Short: "Show the partitions or the configs of topics",
		Long: `Show each partition's leader, leader epoch, replicas, in-sync replicas (ISR), and start and end
offsets. If you may describe the cluster, also show a tiered topic's size on the leader's disk and in
the object store, and how many offsets a topic's Iceberg table lacks. For a mirrored topic, also show
its mirror and state. With --configs, show the topic's configs and where each value comes from.

The newest records of a diskless topic are in shared objects, and count only in UNTIERED SIZE.`,
		Example: `  ottla topic describe orders
  ottla topic describe orders --configs`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: to.completeTopics,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, names []string) error {
			describe := describePartitions
			if configs {
				describe = describeConfigs
			}
			t, err := describe(c.Context(), cl, names)
			if err != nil && (len(t.rows) == 0 || !admin.Unavailable(err)) {
				return err
			}
			return out.printPart(c, t, err)
		}),
	}
	c.Flags().BoolVar(&configs, "configs", false, "show the configs instead of the partitions")
	out.flag(c)
	return c
}

func describePartitions(ctx context.Context, cl *kgo.Client, names []string) (table, error) {
	adm := kadm.NewClient(cl)
	t := table{columns: []string{"topic", "partition", "leader", "epoch", "replicas", "isr", "start", "end"}}
	topics, err := adm.ListTopicsWithInternal(ctx, names...)
	if err != nil {
		return t, admin.ToDescribe.Topic(names...).Cannot("describe topic", err, "")
	}
	describeError := func(d kadm.TopicDetail) error {
		return admin.ToDescribe.Topic(d.Topic).Cannot("describe topic", d.Err, "")
	}
	if err := joinEach(topics.Sorted(), describeError); err != nil {
		return t, err
	}
	if err := admin.CheckNotRestoring(ctx, cl, names...); err != nil {
		return t, err
	}
	leaders := map[protocol.TopicPartition]int32{}
	topics.EachPartition(func(p kadm.PartitionDetail) {
		leaders[protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = p.Leader
	})
	tiered, tabled := storageadmin.StoredPartitions(ctx, cl, leaders)
	if len(tiered) > 0 {
		t.columns = append(t.columns, "local size", "remote size")
	}
	diskless := false
	for _, p := range tiered {
		diskless = diskless || p.Diskless
	}
	if diskless {
		t.columns = append(t.columns, "diskless", "untiered size")
	}
	if len(tabled) > 0 {
		t.columns = append(t.columns, "table lag")
	}
	starts, startsErr := adm.ListStartOffsets(ctx, names...)
	ends, endsErr := adm.ListEndOffsets(ctx, names...)
	offset := func(listed kadm.ListedOffsets, p kadm.PartitionDetail) any {
		if o, found := listed.Lookup(p.Topic, p.Partition); found {
			return o.Offset
		}
		return nil
	}
	for _, d := range topics.Sorted() {
		for _, p := range d.Partitions.Sorted() {
			row := []any{d.Topic, p.Partition, p.Leader, p.LeaderEpoch, p.Replicas, p.ISR, offset(starts, p), offset(ends, p)}
			tp := protocol.TopicPartition{Topic: d.Topic, Partition: p.Partition}
			if len(tiered) > 0 {
				local, remote := tieredSizeCells(tiered[tp])
				row = append(row, local, remote)
			}
			if diskless {
				row = append(row, disklessCells(tiered[tp])...)
			}
			if at, known := tabled[tp]; len(tabled) > 0 {
				row = append(row, knownIf(known, at.LagRecords))
			}
			t.rows = append(t.rows, row)
		}
	}
	addMirrorColumns(&t, mirroradmin.MirroredAmong(ctx, cl, names))
	err = admin.Cannot("list offsets", cmp.Or(startsErr, endsErr), "")
	if err != nil && slices.Contains(slices.Collect(maps.Values(leaders)), -1) {
		// A user who may not describe the cluster gets no explanation, and err says where to find it.
		offline, _ := clusteradmin.ExplainOffline(ctx, cl, names...)
		for _, f := range offline {
			err = errors.Join(err, errors.New(f.Message))
		}
	}
	return t, err
}

func disklessCells(p *storageadmin.TieredPartition) []any {
	if p == nil {
		return []any{nil, nil}
	}
	return []any{p.Diskless, knownIf(p.Claimed, byteSize(p.LagBytes))}
}

func describeConfigs(ctx context.Context, cl *kgo.Client, names []string) (table, error) {
	t := table{columns: []string{"topic", "config", "value", "source"}}
	rs, err := kadm.NewClient(cl).DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return t, admin.ToDescribeConfigs.Topic(names...).Cannot("describe the configs of topic", err, "")
	}
	for _, r := range rs {
		if r.Err != nil {
			return t, admin.ToDescribeConfigs.Topic(r.Name).Cannot("describe the configs of topic", r.Err, r.ErrMessage)
		}
		slices.SortFunc(r.Configs, func(a, b kadm.Config) int { return strings.Compare(a.Key, b.Key) })
		for _, v := range r.Configs {
			t.rows = append(t.rows, []any{r.Name, v.Key, v.MaybeValue(), v.Source.String()})
		}
	}
	return t, nil
}
