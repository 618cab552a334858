package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/protocol/config"
)

func newConfig() *cobra.Command {
	var to connection
	c := &cobra.Command{
		Use:   "config",
		Short: "Show, set and unset the configs of topics, brokers, groups and the cluster",
		Long: `Show, set and unset configs. A TARGET is one of:

  topic/NAME           one topic
  broker/ID            one broker
  cluster              the dynamic defaults of all brokers
  group/ID             one group
  client-metrics/NAME  one client metrics subscription`,
	}
	to.flag(c)
	c.AddCommand(newConfigList(&to), newConfigGet(&to), withYes(newConfigSet(&to)), withYes(newConfigUnset(&to)))
	return c
}

// target is what configs belong to: a topic, a group, a subscription, one broker, or all brokers (the
// zero value).
type target struct {
	topic  string
	broker *int32
	named  *namedTarget
	client *kgo.Client // set once the command has connected
}

func parseTarget(s string) (target, error) {
	kind, name, _ := strings.Cut(s, "/")
	switch {
	case s == "cluster":
		return target{}, nil
	case kind == "topic" && name != "":
		return target{topic: name}, nil
	case namedScopes[kind] != 0 && name != "":
		return target{named: &namedTarget{kind: kind, name: name}}, nil
	case kind == "broker":
		if id, err := strconv.ParseInt(name, 10, 32); err == nil {
			n := int32(id)
			return target{broker: &n}, nil
		}
	}
	return target{}, fmt.Errorf(
		"invalid target %q: use topic/NAME, broker/ID or cluster, or else group/ID or client-metrics/NAME", s)
}

func (t target) String() string {
	switch {
	case t.named != nil:
		return t.named.kind + "/" + t.named.name
	case t.topic != "":
		return "topic/" + t.topic
	case t.broker != nil:
		return fmt.Sprintf("broker/%d", *t.broker)
	}
	return "cluster"
}

func (t target) describe(ctx context.Context, adm *kadm.Client) ([]kadm.Config, error) {
	var rs kadm.ResourceConfigs
	var err error
	switch {
	case t.named != nil:
		rs, err = t.named.describe(ctx)
	case t.topic != "":
		rs, err = adm.DescribeTopicConfigs(ctx, t.topic)
	case t.broker != nil:
		rs, err = adm.DescribeBrokerConfigs(ctx, *t.broker)
	default:
		rs, err = adm.DescribeBrokerConfigs(ctx)
	}
	if err != nil {
		return nil, t.cannot(admin.ToDescribeConfigs, "describe", err, "")
	}
	if len(rs) != 1 {
		return nil, fmt.Errorf("cannot describe the configs of %s: the broker returned %d resources", t, len(rs))
	}
	r := rs[0]
	if r.Err != nil {
		return nil, t.cannot(admin.ToDescribeConfigs, "describe", r.Err, r.ErrMessage)
	}
	slices.SortFunc(r.Configs, func(a, b kadm.Config) int { return strings.Compare(a.Key, b.Key) })
	return r.Configs, nil
}

func (t target) alter(ctx context.Context, adm *kadm.Client, changes []kadm.AlterConfig) error {
	var rs kadm.AlterConfigsResponses
	var err error
	switch {
	case t.named != nil:
		rs, err = t.named.alter(ctx, changes)
	case t.topic != "":
		rs, err = adm.AlterTopicConfigs(ctx, changes, t.topic)
	case t.broker != nil:
		rs, err = adm.AlterBrokerConfigs(ctx, changes, *t.broker)
	default:
		rs, err = adm.AlterBrokerConfigs(ctx, changes)
	}
	if err != nil {
		return t.cannot(admin.ToAlterConfigs, "change", err, "")
	}
	return joinEach(rs, func(r kadm.AlterConfigsResponse) error {
		return t.cannot(admin.ToAlterConfigs, "change", r.Err, r.ErrMessage)
	})
}

// cannot describes a failure to describe or change the target's configs; nil if err is nil.
func (t target) cannot(need admin.Need, verb string, err error, message string) error {
	if _, unreachable := errors.AsType[*kadm.ShardErrors](err); unreachable && t.broker != nil {
		err = fmt.Errorf(`%w; "ottla cluster describe" shows the brokers that are up`, err)
	}
	return need.CannotConfigure(verb, t.String(), err, message)
}

// withTarget is the frame of the four commands.
func withTarget(c *cobra.Command, to *connection, name string, do func(ctx context.Context, adm *kadm.Client, t target) error) error {
	t, err := parseTarget(name)
	if err != nil {
		return usageErrorf(c, "%w", err)
	}
	cl, err := to.client(c.Context())
	if err != nil {
		return err
	}
	defer cl.Close()
	t.client = cl
	if t.named != nil {
		t.named.client = cl
	}
	return do(c.Context(), kadm.NewClient(cl), t)
}

func newConfigList(to *connection) *cobra.Command {
	var out output
	var all bool
	c := &cobra.Command{
		Use:     "list TARGET",
		Aliases: []string{"ls"},
		Short:   "List the configs that are set",
		Long: `List the configs that are set, and where each value comes from.
TARGET is topic/NAME, broker/ID, cluster, group/ID or client-metrics/NAME.`,
		Example: `  ottla config list topic/orders
  ottla config list broker/1 --all`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return withTarget(c, to, args[0], func(ctx context.Context, adm *kadm.Client, t target) error {
				configs, err := t.describe(ctx, adm)
				if err != nil {
					return err
				}
				if all && t.String() == "cluster" {
					warnf(c, `--all adds nothing for the cluster; "ottla config list broker/ID --all" has defaults`)
				}
				rows := table{columns: []string{"config", "value", "source"}}
				for _, v := range configs {
					if all || v.Source.String() != "DEFAULT_CONFIG" {
						rows.rows = append(rows.rows, []any{v.Key, shown(v), v.Source.String()})
					}
				}
				return out.print(c, rows)
			})
		},
	}
	c.Flags().BoolVarP(&all, "all", "a", false, "include configs that have their default value")
	out.flag(c)
	return c
}

// shown is a value as people see it: a sensitive one is never sent.
func shown(v kadm.Config) string {
	if v.Sensitive {
		return "(hidden)"
	}
	return v.MaybeValue()
}

// withUnlistedDefault appends the default of a topic config that DescribeConfigs lists only where it is set.
func (t target) withUnlistedDefault(configs []kadm.Config, key string) []kadm.Config {
	d := config.Lookup(config.Topic, key)
	if t.topic == "" || d == nil || !d.HasDefault || (config.Values{}).Describes(d) {
		return configs
	}
	return append(configs, kadm.Config{Key: key, Value: new(d.Default), Source: kmsg.ConfigSourceDefaultConfig})
}

func newConfigGet(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:   "get TARGET KEY",
		Short: "Print the current value of a config",
		Long: `Print the current value of a config.
TARGET is topic/NAME, broker/ID, cluster, group/ID or client-metrics/NAME.`,
		Example: `  ottla config get topic/orders retention.ms`,
		Args:    cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			return withTarget(c, to, args[0], func(ctx context.Context, adm *kadm.Client, t target) error {
				configs, err := t.describe(ctx, adm)
				if err != nil {
					return err
				}
				for _, v := range t.withUnlistedDefault(configs, args[1]) {
					switch {
					case v.Key != args[1]:
					case out.json():
						return out.print(c, table{columns: []string{"config", "value", "source"}, rows: [][]any{{v.Key, shown(v), v.Source.String()}}})
					default:
						fmt.Fprintln(c.OutOrStdout(), shown(v))
						return nil
					}
				}
				if t.String() == "cluster" {
					return fmt.Errorf("%s is not set for the cluster; "+
						`"ottla config get broker/ID %[1]s" shows the value that a broker uses`, args[1])
				}
				return fmt.Errorf(`%s has no config %q; "ottla config list %s --all" shows its configs`,
					cell(t), args[1], admin.ShellQuote(t.String()))
			})
		},
	}
	out.flag(c)
	return c
}

func newConfigSet(to *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "set TARGET KEY=VALUE...",
		Short: "Set configs",
		Long: `Set dynamic configs. The change needs no restart.
TARGET is topic/NAME, broker/ID, cluster, group/ID or client-metrics/NAME.`,
		Example: `  ottla config set topic/orders retention.ms=3600000
  ottla config set cluster log.retention.ms=7d
  ottla config set group/billing consumer.session.timeout.ms=60000`,
		Args: cobra.MinimumNArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			pairs, err := configPairs(args[1:])
			if err != nil {
				return usageErrorf(c, "%w", err)
			}
			var changes []kadm.AlterConfig
			for k, v := range pairs {
				changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: k, Value: v})
			}
			return withTarget(c, to, args[0], func(ctx context.Context, adm *kadm.Client, t target) error {
				if err := confirmLoss(c, t.forecast(ctx, changes)...); err != nil {
					return err
				}
				first := t.named != nil && t.named.isFirstSubscription(ctx)
				if err := t.alter(ctx, adm, changes); err != nil {
					return err
				}
				if first {
					warnf(c, "the cluster had no subscription, so running clients push no metrics until they restart")
				}
				if t.named != nil {
					t.named.warnNoEffect(c, pairs)
					t.named.warnIfUnused(c, pairs)
				} else {
					warnNoEffect(c, t.layer(), pairs)
				}
				if t.topic != "" {
					warnIfPolicyIgnores(c, adm, pairs, t.topic)
				}
				return nil
			})
		},
	}
}

// layer is where the target's configs are stored.
func (t target) layer() config.Source {
	switch {
	case t.topic != "":
		return config.TopicOverride
	case t.broker != nil:
		return config.DynamicBroker
	}
	return config.DynamicDefault
}

// warnNoEffect prints a line for each config that the cluster has stored but does not act on.
func warnNoEffect(c *cobra.Command, layer config.Source, configs map[string]*string) {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		if why := config.NoEffect(layer, name); why != "" {
			fmt.Fprintf(c.ErrOrStderr(), "warning: %s %s\n", name, why)
		}
	}
}

func newConfigUnset(to *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "unset TARGET KEY...",
		Short: "Reset configs to their defaults",
		Long: `Remove dynamic configs, so that their defaults apply again.
TARGET is topic/NAME, broker/ID, cluster, group/ID or client-metrics/NAME.`,
		Example: `  ottla config unset topic/orders retention.ms`,
		Args:    cobra.MinimumNArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			var changes []kadm.AlterConfig
			for _, k := range args[1:] {
				changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: k})
			}
			return withTarget(c, to, args[0], func(ctx context.Context, adm *kadm.Client, t target) error {
				if err := t.checkUnset(c, adm, args[1:], true); err != nil {
					return err
				}
				if err := confirmLoss(c, t.forecast(ctx, changes)...); err != nil {
					return err
				}
				return t.alter(ctx, adm, changes)
			})
		},
	}
}
