package apply

// The configs of the cluster and of its topics are planned together, because both decide what a topic keeps.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/internal/admin"
	"ottla/internal/admin/loss"
	"ottla/protocol/config"
)

type configPlanner struct {
	*planner
	defaults     edits           // of the cluster
	brokerLayers []config.Values // read on first use
}

func (p *planner) planConfigs(ctx context.Context, wanted map[string]*topic) error {
	c := &configPlanner{planner: p}
	var before map[string]string
	if len(p.file.Cluster) > 0 {
		live, err := p.readConfigs(ctx, config.Broker, "")
		if err != nil {
			return err
		}
		before = live.Layers.DynamicDefault
		c.defaults = diffConfigs(config.Broker, before, p.file.Cluster.values(), p.Prune)
		c.defaults.keep(minISRConfig) // a file that lacks it must not weaken the cluster
		p.keepProtections("the cluster", before, c.defaults)
	}
	var losing []string // the topics that keep less only because of the defaults
	var why string
	isUnaffected := func(name string) bool { return wanted[name] == nil && len(c.defaults) == 0 }
	for name, live := range p.readTopicConfigs(ctx, slices.DeleteFunc(sortedKeys(p.topics), isUnaffected)) {
		if live.err != nil {
			return live.err
		}
		reason, err := c.planTopic(ctx, cmp.Or(wanted[name], &topic{Name: name, implied: true}), live.LiveConfigs)
		if err != nil {
			return err
		}
		if reason != "" {
			losing, why = append(losing, name), reason
		}
	}
	if len(c.defaults) == 0 {
		return nil
	}
	change := Change{Action: "change", Kind: "cluster", Name: "configs", Detail: c.defaults.describe(before)}
	if why != "" {
		change.Loss = why + " in " + admin.Abbreviate(losing)
	} else if reason, _, err := c.judge(ctx, admin.LiveConfigs{}, nil); err != nil {
		return err
	} else if reason != "" && p.checkSeesAllTopics(ctx) != nil {
		change.Loss = reason + " in any topics that you may not see"
	}
	if reason := c.undoLoss(ctx); reason != "" {
		change.Loss = strings.TrimPrefix(change.Loss+"; "+reason, "; ")
	}
	line := p.file.Cluster[sortedKeys(c.defaults)[0]].line
	err := p.alterConfigs(ctx, config.Broker, "", c.defaults, true)
	p.check(p.file.Cluster.blame(err, line), err)
	p.add(alterCluster, line, change,
		func(ctx context.Context) error { return p.alterConfigs(ctx, config.Broker, "", c.defaults, false) })
	return nil
}

// planTopic returns the loss of a topic that does not change itself.
func (c *configPlanner) planTopic(
	ctx context.Context, t *topic, live admin.LiveConfigs,
) (inheritedLoss string, _ error) {
	own := live.Layers.Override
	e := diffConfigs(config.Topic, own, t.Configs.values(), c.Prune && !t.implied)
	c.keepProtections("topic "+t.Name, own, e)
	if c.usedTopics[t.Name] || c.queueTopics[t.Name] != nil {
		e.keep(takesRedrives)
		e.keep(takesDeadLetters)
	}
	if _, chosen := own[config.DisklessEnable]; chosen { // the controller may have set both
		e.keep(config.DisklessEnable)
		e.keep("remote.storage.enable")
	} else if t.Configs[config.DisklessEnable].value == "false" {
		delete(e, config.DisklessEnable)
	}
	reason, when, err := c.judge(ctx, live, e)
	if err != nil || len(e) == 0 {
		return reason, err
	}
	if e[config.Retention] != nil && config.UntilFinished(e.applyTo(own)) && when == alterTopics {
		when = retainUntilFinished
	}
	if !config.ExcludedFromBackup(own) && config.ExcludedFromBackup(e.applyTo(own)) {
		reason = cmp.Or(reason, "the topic is left out of the backup")
	}
	line := cmp.Or(t.Configs[sortedKeys(e)[0]].line, t.line)
	err = c.alterConfigs(ctx, config.Topic, t.Name, c.withNewDefaults(own, e), true)
	c.check(t.Configs.blame(err, line), err)
	c.add(when, line, Change{Action: "change", Kind: "topic", Name: t.Name, Detail: e.describe(own), Loss: reason},
		func(ctx context.Context) error { return c.alterConfigs(ctx, config.Topic, t.Name, e, false) })
	return "", nil
}

// judge finds what a topic loses on any broker, at the end or on the way. The topic changes before the cluster if
// the new defaults alone would cost it records.
func (c *configPlanner) judge(ctx context.Context, live admin.LiveConfigs, e edits) (string, phase, error) {
	removes := slices.Contains(slices.Collect(maps.Values(e)), nil)
	if len(c.defaults) == 0 && !removes { // this needs no right on the cluster
		before, after := config.Values{Override: live.Effective}, config.Values{Override: e.applyTo(live.Effective)}
		return loss.OfTopic(before, after), alterTopics, nil
	}
	for _, b := range c.brokers[len(c.brokerLayers):] {
		broker, err := c.readConfigs(ctx, config.Broker, fmt.Sprint(b.NodeID))
		if err != nil {
			return "", 0, err
		}
		c.brokerLayers = append(c.brokerLayers, broker.Layers)
	}
	lossAfter := func(ofTopic, ofCluster edits) (reason string) {
		for _, before := range c.brokerLayers {
			before.Override = live.Layers.Override
			after := before
			after.Override = ofTopic.applyTo(before.Override)
			after.DynamicDefault = ofCluster.applyTo(before.DynamicDefault)
			reason = cmp.Or(reason, loss.OfTopic(before, after))
		}
		return reason
	}
	if lossAfter(nil, c.defaults) == "" {
		return lossAfter(e, c.defaults), alterTopics, nil
	}
	return cmp.Or(lossAfter(e, c.defaults), lossAfter(e, nil)), alterTopicsEarly, nil
}

// withNewDefaults is for validation only. It adds those of the file's cluster defaults against which the controller
// checks a topic's configs, because the controller does not have them yet.
func (p *planner) withNewDefaults(own map[string]string, e edits) edits {
	after, trial := e.applyTo(own), maps.Clone(e)
	names := []string{"cleanup.policy"}
	if !config.UntilFinished(after) {
		names = append(names, "retention.ms", "retention.bytes", "local.retention.ms", "local.retention.bytes")
	}
	for _, name := range names {
		_, overridden := after[name]
		if inherited, set := p.file.Cluster["log."+name]; set && !overridden {
			trial[name] = &inherited.value
		}
	}
	return trial
}
