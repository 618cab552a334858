package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/accessadmin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/loss"
	"ottla/protocol/config"
)

// configPairs reads KEY=VALUE arguments, and converts a duration such as 7d to the unit of its key.
func configPairs(args []string) (map[string]*string, error) {
	pairs := make(map[string]*string, len(args))
	for _, arg := range args {
		key, value, err := cutPair(arg)
		if err != nil {
			return nil, err
		}
		if value = admin.ConfigValue(key, value); pairs[key] != nil && *pairs[key] != value {
			return nil, fmt.Errorf("%s is given twice, with different values", cell(key))
		}
		pairs[key] = &value
	}
	return pairs, nil
}

func cutPair(arg string) (key, value string, _ error) {
	key, value, ok := strings.Cut(arg, "=")
	if !ok || key == "" {
		return "", "", fmt.Errorf("invalid argument %q: use the form KEY=VALUE", arg)
	}
	return key, value, nil
}

// scope is the kind of the target's configs, and the source that DescribeConfigs gives its own values.
func (t target) scope() (config.Scope, kmsg.ConfigSource) {
	switch {
	case t.named != nil && t.named.kind == "group":
		return config.Group, kmsg.ConfigSourceGroupConfig
	case t.named != nil:
		return config.ClientMetrics, kmsg.ConfigSourceClientMetricsConfig
	case t.topic != "":
		return config.Topic, kmsg.ConfigSourceDynamicTopicConfig
	case t.broker != nil:
		return config.Broker, kmsg.ConfigSourceDynamicBrokerConfig
	}
	return config.Broker, kmsg.ConfigSourceDynamicDefaultBrokerConfig
}

// forecast says which records the changes would delete at once.
func (t target) forecast(ctx context.Context, changes []kadm.AlterConfig) []string {
	edits := loss.Edits{}
	for _, change := range changes {
		edits[change.Name] = change.Value
	}
	scope, _ := t.scope()
	_, name, _ := strings.Cut(t.String(), "/")
	return loss.Forecast(ctx, t.client, scope, name, edits)
}

// checkUnset examines keys that are about to be unset. It fails if none of them is a config and they
// are the command's only change (alone). A config that the target does not set is only a warning, so that
// a script can run twice. If the configs cannot be read, the change itself reports what is wrong.
func (t target) checkUnset(c *cobra.Command, adm *kadm.Client, keys []string, alone bool) error {
	ctx, cancel := context.WithTimeout(c.Context(), accessadmin.HintTimeout)
	defer cancel()
	described, err := t.describe(ctx, adm)
	if err != nil {
		return nil
	}
	scope, own := t.scope()
	var unknown []error
	for _, key := range keys {
		at := slices.IndexFunc(described, func(d kadm.Config) bool { return d.Key == key })
		switch {
		case at >= 0 && described[at].Source == own:
		case at >= 0 && described[at].Source != kmsg.ConfigSourceDefaultConfig:
			warnf(c, "%s does not set %s, so its value stays; it comes from %s", cell(t), key, described[at].Source)
		case at < 0 && config.Lookup(scope, key) == nil && (scope != config.Broker || strings.Contains(key, "=")):
			unknown = append(unknown, fmt.Errorf(
				`cannot unset %q: %s has no such config; "ottla config list %s" shows what is set`,
				key, cell(t), admin.ShellQuote(t.String())))
		default: // a broker also stores names that it does not know, and need not describe them
			warnf(c, "%s does not set %s", cell(t), cell(key))
		}
	}
	if alone && len(unknown) == len(keys) {
		return errors.Join(unknown...)
	}
	for _, err := range unknown {
		warnf(c, "%v", err)
	}
	return nil
}

// isFirstSubscription reports whether t is a subscription of a cluster that tells its clients that it
// takes no metrics. A client that has been told so does not ask again.
func (t *namedTarget) isFirstSubscription(ctx context.Context) bool {
	if t.kind == "group" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, accessadmin.HintTimeout)
	defer cancel()
	resp, err := admin.APIVersions(ctx, t.client)
	return err == nil && !slices.ContainsFunc(resp.ApiKeys,
		func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.PushTelemetry.Int16() })
}

// warnIfUnused warns if no group or client will act on configs that were just set.
func (t *namedTarget) warnIfUnused(c *cobra.Command, configs map[string]*string) {
	ctx, cancel := context.WithTimeout(c.Context(), accessadmin.HintTimeout)
	defer cancel()
	if t.kind != "group" {
		described, err := t.describe(ctx)
		asks := func(d kadm.Config) bool { return d.Key == "metrics" && d.MaybeValue() != "" }
		if configs["metrics"] == nil && err == nil && len(described) == 1 && described[0].Err == nil &&
			!slices.ContainsFunc(described[0].Configs, asks) {
			warnf(c, "subscription %s asks for no metrics until you set metrics=PREFIX", cell(t.name))
		}
		return
	}
	groups, err := groupadmin.ListGroups(ctx, t.client, nil, nil)
	if err != nil {
		return
	}
	at := slices.IndexFunc(groups, func(g groupadmin.ListedGroup) bool { return g.Group == t.name })
	if at < 0 {
		warnf(c, "you can see no group %s; the configs apply once a group has exactly this name", cell(t.name))
		return
	}
	warnOfOtherType(c, t.name, groups[at].Type, configs)
}

// warnOfOtherType names the configs that do not apply to a group of this type.
func warnOfOtherType(c *cobra.Command, group, groupType string, configs map[string]*string) {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		if wanted := groupadmin.GroupTypeOfConfig(name); wanted != groupType {
			warnf(c, "%s has no effect while %s is a %s group: it applies to %s groups",
				name, cell(group), groupType, wanted)
		}
	}
}

// policyOfConfig is the cleanup policy under which a topic's config has an effect.
var policyOfConfig = map[string]string{
	"retention.ms": "delete", "retention.bytes": "delete",
	"delete.retention.ms": "compact", "min.cleanable.dirty.ratio": "compact",
	"min.compaction.lag.ms": "compact", "max.compaction.lag.ms": "compact",
}

// warnOfOtherPolicy names the configs that a topic with this cleanup.policy ignores.
func warnOfOtherPolicy(c *cobra.Command, topic string, policy kadm.Config, configs map[string]*string) {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		wanted := policyOfConfig[name]
		if policy.Value != nil && !strings.Contains(*policy.Value, wanted) && *configs[name] != "-1" {
			warnf(c, "%s has no effect on topic %s while its cleanup.policy does not include %s", name, topic, wanted)
		}
	}
}

// warnIfPolicyIgnores is warnOfOtherPolicy for configs that were just set on existing topics.
func warnIfPolicyIgnores(c *cobra.Command, adm *kadm.Client, configs map[string]*string, topics ...string) {
	if policy := configs["cleanup.policy"]; policy != nil { // a broker may still describe the old one
		for _, topic := range topics {
			warnOfOtherPolicy(c, topic, kadm.Config{Value: policy}, configs)
		}
		return
	}
	if !slices.ContainsFunc(slices.Collect(maps.Keys(configs)), func(k string) bool { return policyOfConfig[k] != "" }) {
		return
	}
	ctx, cancel := context.WithTimeout(c.Context(), accessadmin.HintTimeout)
	defer cancel()
	described, err := adm.DescribeTopicConfigs(ctx, topics...)
	if err != nil {
		return // the change is made, and only the warning is missing
	}
	for _, topic := range described {
		if at := slices.IndexFunc(topic.Configs, func(d kadm.Config) bool { return d.Key == "cleanup.policy" }); at >= 0 {
			warnOfOtherPolicy(c, topic.Name, topic.Configs[at], configs)
		}
	}
}
