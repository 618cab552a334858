package apply

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.yaml.in/yaml/v3"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/base/marker"
	"ottla/protocol/config"
)

// setting is a value in the file.
type setting struct {
	value string
	line  int
}

func (s setting) IsZero() bool { return s.value == "" }

// MarshalYAML writes numbers and booleans without quotes.
func (s setting) MarshalYAML() (any, error) {
	plain := &yaml.Node{Kind: yaml.ScalarNode, Value: s.value}
	if slices.Contains([]string{"!!int", "!!float", "!!bool"}, plain.ShortTag()) {
		return plain, nil
	}
	return s.value, nil
}

type settings map[string]setting

func (s settings) values() map[string]string {
	values := map[string]string{}
	for name, v := range s {
		values[name] = v.value
	}
	return values
}

// blame returns the line of the setting that a broker's refusal names, or else fallback.
func (s settings) blame(err error, fallback int) int {
	for _, name := range sortedKeys(s) {
		if err != nil && strings.Contains(err.Error(), name) {
			return s[name].line
		}
	}
	return fallback
}

// statePrefixes begin the configs in which the cluster and its tools keep the state of their work.
var statePrefixes = []string{
	"ottla.drained", "ottla.decommissioned", "ottla.balance.not.before.ms", "ottla.recovery.", "ottla.split.",
	config.StorageID, config.KeepUnlisted, "leader.replication.throttled.", "follower.replication.throttled.",
	"replica.alter.log.dirs.io.max.bytes.per.second", config.PushTopic, config.SQSEarlierDelays,
	"ottla.sqs.created.ms", "ottla.sqs.modified.ms", "ottla.sqs.purged.ms", "ottla.sqs.move.", "ottla.sqs.owned",
	config.DeletionPrefix, marker.AppliedFiles, marker.Dismissed,
}

func isState(name string) bool {
	return slices.ContainsFunc(statePrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

func definition(scope config.Scope, name string) *config.Definition {
	if scope == config.Broker {
		return cmp.Or(config.Lookup(scope, name), config.ListenerSetting(name))
	}
	return config.Lookup(scope, name)
}

// isManaged reports whether a file can hold a config. No other config is exported or pruned.
func isManaged(scope config.Scope, name string) bool {
	d := definition(scope, name)
	return d != nil && !d.Sensitive && !isState(name)
}

// canonical spells a value in one way, so that a spelling alone is no difference.
func canonical(scope config.Scope, name, value string) string {
	switch definition(scope, name).Type {
	case config.Boolean:
		return strings.ToLower(strings.TrimSpace(value))
	case config.List:
		parts := strings.Split(value, ",")
		for i := range parts {
			parts[i] = strings.TrimSpace(parts[i])
		}
		return strings.Join(parts, ",")
	case config.Double:
		var number float64
		if _, err := fmt.Sscan(value, &number); err == nil {
			return formatNumber(number)
		}
	}
	return strings.TrimSpace(value)
}

// checkConfigs also converts durations and exponents.
func (p *parser) checkConfigs(scope config.Scope, configs settings) {
	layers := map[config.Scope]config.Source{config.Topic: config.TopicOverride, config.Broker: config.DynamicDefault}
	for _, name := range sortedKeys(configs) {
		s, d := configs[name], definition(scope, name)
		switch {
		case d == nil:
			p.failf(s.line, "unknown config %q", name)
		case d.Sensitive:
			p.failf(s.line, `%s is a secret, which the file cannot hold; set it with "ottla config set"`, name)
		case isState(name):
			p.failf(s.line, "%s holds the state of an operation, which the file cannot set", name)
		case scope == config.Broker && d.Mode != config.ClusterWide:
			p.failf(s.line, "%s cannot be set for a running cluster; set it in the properties of each node", name)
		default:
			var err error
			if slices.Contains([]config.Type{config.Short, config.Int, config.Long}, d.Type) {
				s.value, err = plainNumber(name, s.value)
				s.value = admin.ConfigValue(name, s.value)
			}
			p.check(s.line, cmp.Or(err, d.Validate(s.value)))
			configs[name] = setting{canonical(scope, name, s.value), s.line}
			if layer, ok := layers[scope]; ok && config.NoEffect(layer, name) != "" {
				p.warn(s.line, name+" "+config.NoEffect(layer, name))
			}
		}
	}
}

// edits are changes of configs. nil removes one.
type edits map[string]*string

func diffConfigs(scope config.Scope, have, want map[string]string, prune bool) edits {
	e := edits{}
	for name, value := range want {
		if old, set := have[name]; !set || canonical(scope, name, old) != canonical(scope, name, value) {
			e[name] = &value
		}
	}
	for name := range have {
		if _, wanted := want[name]; prune && !wanted && isManaged(scope, name) {
			e[name] = nil
		}
	}
	return e
}

// ConfigEdits returns the changes that make the configs that a file can hold those of want. nil removes one.
func ConfigEdits(scope config.Scope, have, want map[string]string) map[string]*string {
	want = maps.Clone(want)
	maps.DeleteFunc(want, func(name, _ string) bool { return !isManaged(scope, name) })
	return diffConfigs(scope, have, want, true)
}

// keep takes back the removal of a config.
func (e edits) keep(name string) {
	if e[name] == nil {
		delete(e, name)
	}
}

func (e edits) applyTo(before map[string]string) map[string]string {
	return admin.EditConfigs(before, e)
}

func (e edits) describe(before map[string]string) string {
	var parts []string
	for _, name := range sortedKeys(e) {
		text := "unset " + name
		if e[name] != nil {
			text = name + "=" + *e[name]
		}
		if old := before[name]; old != "" {
			text += " (was " + old + ")"
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, ", ")
}

func (c *cluster) readConfigs(ctx context.Context, scope config.Scope, name string) (admin.LiveConfigs, error) {
	live, err := admin.ReadLiveConfigs(ctx, c.client, scope, name)
	return live[name], err
}

// topicsPerRequest keeps a DescribeConfigs response at about a megabyte.
const topicsPerRequest = 250

// topicConfigs are the configs of a topic, or why they cannot be read.
type topicConfigs struct {
	admin.LiveConfigs
	err error
}

// readTopicConfigs yields each of the topics, in their order.
func (c *cluster) readTopicConfigs(ctx context.Context, topics []string) iter.Seq2[string, topicConfigs] {
	return func(yield func(string, topicConfigs) bool) {
		for some := range slices.Chunk(topics, topicsPerRequest) {
			all, err := admin.ReadLiveConfigs(ctx, c.client, config.Topic, some...)
			for _, name := range some {
				live, isRead := all[name]
				configs := topicConfigs{LiveConfigs: live}
				if !isRead && err != nil { // which may be about another topic
					configs.LiveConfigs, configs.err = c.readConfigs(ctx, config.Topic, name)
				} else if !isRead {
					configs.err = fmt.Errorf("the broker did not describe the configs of topic %s", name)
				}
				if !yield(name, configs) {
					return
				}
			}
		}
	}
}

// readOverrides is readTopicConfigs for a caller that keeps all. Of the inherited configs it has only cleanup.policy.
func (c *cluster) readOverrides(ctx context.Context, topics []string) map[string]topicConfigs {
	all := map[string]topicConfigs{}
	for name, t := range c.readTopicConfigs(ctx, topics) {
		t.Layers = config.Values{Override: t.Layers.Override}
		t.Effective = map[string]string{"cleanup.policy": t.Effective["cleanup.policy"]}
		all[name] = t
	}
	return all
}

func (c *cluster) alterConfigs(ctx context.Context, scope config.Scope, name string, e edits, validateOnly bool) error {
	err := groupadmin.AlterConfigs(ctx, c.client, kmsg.ConfigResourceType(scope), name, e, validateOnly)
	return admin.ToAlterConfigs.CannotConfigure("change", admin.ConfigTarget(scope, name), err, "")
}
