package apply

// The configs of the cluster and of its topics are planned together, because both decide what a topic keeps.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"ottla/internal/admin"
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
		before = live.layers.DynamicDefault
		c.defaults = diffConfigs(config.Broker, before, p.file.Cluster.values(), p.Prune)
		c.defaults.keep("min.insync.replicas") // the controller refuses to remove it
	}
	var losing []string // the topics that keep less only because of the defaults
	var why string
	for _, name := range sortedKeys(p.topics) {
		if wanted[name] == nil && len(c.defaults) == 0 {
			continue
		}
		loss, err := c.planTopic(ctx, cmp.Or(wanted[name], &topic{Name: name, implied: true}))
		if err != nil {
			return err
		}
		if loss != "" {
			losing, why = append(losing, name), loss
		}
	}
	if len(c.defaults) == 0 {
		return nil
	}
	change := Change{Action: "change", Kind: "cluster", Name: "configs", Detail: c.defaults.describe(before)}
	if why != "" {
		change.Loss = why + " in " + admin.Abbreviate(losing)
	} else if loss, _, err := c.judge(ctx, liveConfigs{}, nil); err != nil {
		return err
	} else if loss != "" && p.checkSeesAllTopics(ctx) != nil {
		change.Loss = loss + " in any topics that you may not see"
	}
	line := p.file.Cluster[sortedKeys(c.defaults)[0]].line
	err := p.alterConfigs(ctx, config.Broker, "", c.defaults, true)
	p.check(p.file.Cluster.blame(err, line), err)
	p.add(alterCluster, line, change,
		func(ctx context.Context) error { return p.alterConfigs(ctx, config.Broker, "", c.defaults, false) })
	return nil
}

// planTopic returns the loss of a topic that does not change itself.
func (c *configPlanner) planTopic(ctx context.Context, t *topic) (inheritedLoss string, _ error) {
	live, err := c.readConfigs(ctx, config.Topic, t.Name)
	if err != nil {
		return "", err
	}
	own := live.layers.Override
	e := diffConfigs(config.Topic, own, t.Configs.values(), c.Prune && !t.implied)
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
	loss, when, err := c.judge(ctx, live, e)
	if err != nil || len(e) == 0 {
		return loss, err
	}
	if e[config.Retention] != nil && config.UntilFinished(e.applyTo(own)) && when == alterTopics {
		when = retainUntilFinished
	}
	line := cmp.Or(t.Configs[sortedKeys(e)[0]].line, t.line)
	err = c.alterConfigs(ctx, config.Topic, t.Name, c.withNewDefaults(own, e), true)
	c.check(t.Configs.blame(err, line), err)
	c.add(when, line, Change{Action: "change", Kind: "topic", Name: t.Name, Detail: e.describe(own), Loss: loss},
		func(ctx context.Context) error { return c.alterConfigs(ctx, config.Topic, t.Name, e, false) })
	return "", nil
}

// judge finds what a topic loses on any broker, at the end or on the way. The topic changes before the cluster if
// the new defaults alone would cost it records.
func (c *configPlanner) judge(ctx context.Context, live liveConfigs, e edits) (loss string, _ phase, _ error) {
	removes := slices.Contains(slices.Collect(maps.Values(e)), nil)
	if len(c.defaults) == 0 && !removes { // this needs no right on the cluster
		before, after := config.Values{Override: live.effective}, config.Values{Override: e.applyTo(live.effective)}
		return topicLoss(before, after), alterTopics, nil
	}
	for _, b := range c.brokers[len(c.brokerLayers):] {
		broker, err := c.readConfigs(ctx, config.Broker, fmt.Sprint(b.NodeID))
		if err != nil {
			return "", 0, err
		}
		c.brokerLayers = append(c.brokerLayers, broker.layers)
	}
	lossAfter := func(ofTopic, ofCluster edits) (loss string) {
		for _, before := range c.brokerLayers {
			before.Override = live.layers.Override
			after := before
			after.Override = ofTopic.applyTo(before.Override)
			after.DynamicDefault = ofCluster.applyTo(before.DynamicDefault)
			loss = cmp.Or(loss, topicLoss(before, after))
		}
		return loss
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
