package apply

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/earlier"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/base/retry"
	"ottla/internal/meta/trash"
	"ottla/protocol/config"
)

// topic leaves a number that is 0 to the cluster.
type topic struct {
	Position   `yaml:"-"`
	Name       string   `yaml:"name"`
	Partitions int32    `yaml:"partitions,omitempty"`
	Replicas   int16    `yaml:"replication-factor,omitempty"`
	Configs    settings `yaml:"configs,omitempty"`

	implied bool // only a queue names it, so an existing topic keeps its partitions and its other configs
}

func (p *parser) checkTopics(topics []*topic) {
	for _, t := range topics {
		p.define(t.lineOf("name"), "topic", t.Name)
		if isInternal(t.Name) {
			p.failf(t.lineOf("name"), "%q begins with two underscores, which mark an internal topic", t.Name)
		}
		p.checkConfigs(config.Topic, t.Configs)
	}
}

// wantedTopics returns the file's topics together with what its queues need.
func (p *planner) wantedTopics() map[string]*topic {
	wanted := maps.Clone(p.queueTopics)
	for _, listed := range p.file.Topics {
		t := *listed
		if needed := wanted[t.Name]; needed != nil {
			maps.Copy(needed.Configs, t.Configs)
			t.Configs = needed.Configs
			if _, exists := p.topics[t.Name]; !exists {
				t.Partitions = cmp.Or(t.Partitions, needed.Partitions)
			}
		}
		wanted[t.Name] = &t
	}
	return wanted
}

func (p *planner) planTopics(ctx context.Context) error {
	wanted := p.wantedTopics()
	alike := map[string]string{}
	var created []string
	for _, name := range sortedKeys(wanted) {
		t := wanted[name]
		folded := strings.ReplaceAll(name, ".", "_")
		if other := alike[folded]; other != "" {
			p.failf(t.line, "topic %q collides with %q, because '.' and '_' count as the same", name, other)
		}
		alike[folded] = name
		p.checkExportedFactor(t)
		switch live, exists := p.topics[name]; {
		case !exists:
			p.planNewTopic(ctx, t)
			created = append(created, name)
		case p.mirrored[name] != "":
			p.warn(t.line, fmt.Sprintf("topic %s is left to mirror %s until it is promoted", name, p.mirrored[name]))
			delete(wanted, name)
		case !t.implied:
			p.planPartitions(ctx, t, live)
			p.planReplicas(ctx, t, live)
		}
	}
	unlisted := slices.DeleteFunc(sortedKeys(p.topics), func(name string) bool {
		return wanted[name] != nil || p.usedTopics[name] || p.mirrored[name] != "" ||
			slices.Contains(p.file.unmanaged, name) || !p.prunes(p.teams.OfTopic(name))
	})
	if p.Prune && len(p.file.Topics) > 0 {
		p.planTopicDeletions(ctx, p.spareToolTopics(ctx, unlisted))
	}
	notes := earlier.Notes(ctx, p.client, created...)
	for _, name := range sortedKeys(notes) {
		p.warn(wanted[name].line, "topic "+name+" is created empty, but "+notes[name])
	}
	return p.planConfigs(ctx, wanted)
}

func (p *planner) planNewTopic(ctx context.Context, t *topic) {
	configs := diffConfigs(config.Topic, nil, t.Configs.values(), false)
	send := func(ctx context.Context, validateOnly bool) error {
		create, configs := kadm.NewClient(p.client).CreateTopics, configs
		if validateOnly {
			create, configs = kadm.NewClient(p.client).ValidateCreateTopics, p.withNewDefaults(nil, configs)
		}
		results, err := create(ctx, cmp.Or(t.Partitions, -1), cmp.Or(t.Replicas, -1), configs, t.Name)
		return admin.ToCreate.Topic(t.Name).Cannot("create topic", cmp.Or(err, results.Error()),
			results[t.Name].ErrMessage)
	}
	err := send(ctx, true)
	p.check(t.Configs.blame(err, t.line), err)
	shown := maps.Clone(configs)
	for key, number := range map[string]int32{"partitions": t.Partitions, "replication-factor": int32(t.Replicas)} {
		if number > 0 {
			shown[key] = new(fmt.Sprint(number))
		}
	}
	p.add(createTopics, t.line, Change{Action: "create", Kind: "topic", Name: t.Name, Detail: shown.describe(nil)},
		func(ctx context.Context) error { return send(ctx, false) })
}

func (p *planner) planPartitions(ctx context.Context, t *topic, live liveTopic) {
	if t.Partitions == 0 || t.Partitions == live.partitions {
		return
	}
	line := t.lineOf("partitions")
	if t.Partitions < live.partitions {
		p.failf(line, "topic %s has %d partitions, and cannot shrink to %d; `ottla topic repartition` can do that",
			t.Name, live.partitions, t.Partitions)
		return
	}
	outcome := func(results kadm.CreatePartitionsResponses, err error) error {
		result := results[t.Name]
		return admin.ToAlter.Topic(t.Name).Cannot("add partitions to topic", cmp.Or(err, result.Err), result.ErrMessage)
	}
	adm, count := kadm.NewClient(p.client), int(t.Partitions)
	trial := outcome(adm.ValidateUpdatePartitions(ctx, count, t.Name))
	if trial != nil && strings.Contains(trial.Error(), config.CompactedGrowth) && t.allowsGrowth() {
		trial = nil // the broker has gone by the present configs
	}
	p.check(line, trial)
	detail := fmt.Sprintf("partitions=%d (was %d)", count, live.partitions)
	// The configs change first, because they decide whether the broker lets the topic grow.
	p.add(createTopics, line, Change{Action: "change", Kind: "topic", Name: t.Name, Detail: detail},
		func(ctx context.Context) error { return outcome(adm.UpdatePartitions(ctx, count, t.Name)) })
}

// allowsGrowth reports whether the file's configs lift the broker's refusal to grow a compacted topic.
func (t *topic) allowsGrowth() bool {
	policy, setsPolicy := t.Configs["cleanup.policy"]
	endsCompaction := setsPolicy && !strings.Contains(policy.value, "compact")
	return endsCompaction || strings.EqualFold(t.Configs[config.CompactedGrowth].value, "true")
}

func (p *planner) planReplicas(ctx context.Context, t *topic, live liveTopic) {
	if t.Replicas == 0 || t.Replicas == live.replicas {
		return
	}
	line := t.lineOf("replication-factor")
	trial, err := clusteradmin.PlanReplicationChange(ctx, p.client, []string{t.Name}, int(t.Replicas))
	if !p.check(line, err) {
		return
	}
	for _, warning := range trial.Warnings {
		p.warn(line, warning.Text)
	}
	c := Change{Action: "change", Kind: "topic", Name: t.Name}
	c.Detail = fmt.Sprintf("replication-factor=%d (was %d)", t.Replicas, live.replicas)
	if t.Replicas < live.replicas {
		c.Loss = "replicas are deleted"
	}
	p.add(changeReplicas, line, c, func(ctx context.Context) error {
		change, err := p.replanReplicas(ctx, t)
		if err != nil {
			return err
		}
		if err := change.Start(ctx, p.client); err != nil {
			return err
		}
		return change.Wait(ctx, p.client, func(int, int) {})
	})
}

// replanReplicas plans again, because the topic may have gained partitions since the trial. It waits for a broker
// that knows them.
func (p *planner) replanReplicas(ctx context.Context, t *topic) (*clusteradmin.ReplicationChange, error) {
	const attempts, pause = 100, 100 * time.Millisecond
	for range attempts {
		change, err := clusteradmin.PlanReplicationChange(ctx, p.client, []string{t.Name}, int(t.Replicas))
		if err != nil || change.Partitions(t.Name) >= int(t.Partitions) {
			return change, err
		}
		if !retry.Sleep(ctx, pause) {
			return nil, ctx.Err()
		}
	}
	return nil, fmt.Errorf("topic %s does not have its %d partitions yet; run the command again", t.Name, t.Partitions)
}

// keptInTrash names no time, because the same file may change ottla.trash.ms.
const keptInTrash = `"ottla topic restore" brings it back within ottla.trash.ms, with --id if several had its name`

func (p *planner) planTopicDeletions(ctx context.Context, names []string) {
	if len(names) == 0 {
		return
	}
	listed, err := trashadmin.Foresee(ctx, p.client, trash.Request{Deleting: names})
	for _, name := range names {
		undo := trashadmin.OutlookOf(name, listed, err)
		if err == nil && listed.KeepMs > 0 && listed.Risks[name] == "" {
			undo = keptInTrash
		}
		p.planTopicDeletion(name, undo, listed.Risks[name] != "")
	}
}

func (p *planner) planTopicDeletion(name, undo string, isAtRisk bool) {
	if !p.topics[name].mayDelete {
		p.check(0, admin.ToDelete.Topic(name).Cannot("delete topic", kerr.TopicAuthorizationFailed, ""))
	}
	p.add(deleteTopics, 0, Change{Action: "delete", Kind: "topic", Name: name, Loss: "all that it holds", Undo: undo}, nil)
	change := p.changes[len(p.changes)-1]
	change.run = func(ctx context.Context) error {
		results, err := storageadmin.DeleteTopics(ctx, p.client, storageadmin.DeleteOptions{}, name)
		if !results[name].InTrash {
			change.Undo = trashadmin.NotKept
		} else if !isAtRisk {
			change.Undo = keptInTrash
		}
		return cmp.Or(err, results[name].Err)
	}
}
