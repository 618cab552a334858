package apply

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/loss"
	"ottla/protocol/config"
)

const (
	offsetReset      = "share.auto.offset.reset"
	deliveryOrder    = "ottla.share.order"
	deadLetterTopic  = "errors.deadletterqueue.topic.name"
	deadLetterCopies = "errors.deadletterqueue.copy.record.enable"
	takesDeadLetters = "errors.deadletterqueue.group.enable" // of a topic
	redriveTarget    = "ottla.sqs.redrive.target"
	takesRedrives    = "ottla.sqs.redrive.enable" // of a topic
)

type queue struct {
	Position        `yaml:"-"`
	Name            string   `yaml:"name"`
	Topics          words    `yaml:"topic,omitempty"`
	DeadLetterTopic string   `yaml:"dead-letter-topic,omitempty"`
	NoDeadLetters   bool     `yaml:"no-dead-letters,omitempty"`
	Configs         settings `yaml:"configs,omitempty"`
}

func (p *parser) checkQueues(queues []*queue) {
	for _, q := range queues {
		p.define(q.lineOf("name"), "queue", q.Name)
		p.checkConfigs(config.Group, q.Configs)
		if slices.ContainsFunc(q.Topics, isInternal) || (len(q.Topics) == 0 && isInternal(q.Name)) {
			p.failf(q.lineOf("topic"), "the queue's topic begins with two underscores, which mark an internal topic")
		}
		if q.NoDeadLetters && q.DeadLetterTopic != "" {
			p.failf(q.lineOf("no-dead-letters"), "no-dead-letters contradicts dead-letter-topic")
		}
		for _, name := range sortedKeys(q.Configs) {
			if name == deadLetterTopic {
				p.failf(q.Configs[name].line, "use the queue's key dead-letter-topic in place of %s", name)
			} else if isManaged(config.Group, name) && groupadmin.GroupTypeOfConfig(name) != "share" {
				p.warn(q.Configs[name].line, name+" has no effect on a queue")
			}
		}
	}
}

// readQueues returns the share groups that match. It fills in the configs whose defaults differ in a new queue.
func (c *cluster) readQueues(ctx context.Context, match func(string) bool) (map[string]*groupadmin.Queue, error) {
	groups, err := groupadmin.ListQueues(ctx, c.client)
	if err != nil {
		return nil, err
	}
	queues := map[string]*groupadmin.Queue{}
	for _, g := range groups {
		if !match(g.Group) {
			continue
		}
		q, err := groupadmin.DescribeWithConfigs(ctx, c.client, g.Group)
		if err != nil {
			return nil, err
		}
		if config.IsQueue(q.Configs) {
			q.Configs[offsetReset] = cmp.Or(q.Configs[offsetReset], "latest")
			q.Configs[deadLetterTopic] = q.DeadLetterTopic
			for name := range config.NewQueueConfigs() {
				q.Configs[name] = cmp.Or(q.Configs[name], "false")
			}
			if q.DeadLetterTopic != "" {
				q.Configs[deadLetterCopies] = cmp.Or(q.Configs[deadLetterCopies], "false")
			}
		}
		queues[q.Name] = q
	}
	return queues, nil
}

func (c *cluster) isMirrored(q *groupadmin.Queue) bool {
	return slices.ContainsFunc(q.Topics, func(topic string) bool { return c.mirrored[topic] != "" })
}

func (p *planner) planQueues(ctx context.Context) error {
	if len(p.file.Queues) == 0 && (!p.Prune || len(p.file.Topics) == 0) {
		return nil
	}
	listed := func(name string) bool {
		return slices.ContainsFunc(p.file.Queues, func(q *queue) bool { return q.Name == name })
	}
	live, err := p.readQueues(ctx, func(name string) bool { return p.Prune || listed(name) })
	if err != nil {
		return err
	}
	for _, q := range p.file.Queues {
		err := p.planQueue(ctx, q, cmp.Or(live[q.Name], &groupadmin.Queue{}))
		p.check(q.Configs.blame(err, q.line), err)
	}
	for _, name := range sortedKeys(live) {
		switch q := live[name]; {
		case listed(name):
			for _, topic := range q.Topics {
				p.usedTopics[topic] = true
			}
		case !config.IsQueue(q.Configs): // a plain share group belongs to its consumers
		case len(p.file.Queues) == 0 || p.isMirrored(q) || !p.prunes(p.teamOfQueue(name)):
			for _, topic := range append(q.Topics, q.DeadLetterTopic) {
				p.usedTopics[topic] = true
			}
		case len(q.Members) > 0:
			p.failf(0, "cannot delete queue %q: it has active members; stop its consumers first", name)
		default:
			change := Change{Action: "delete", Kind: "queue", Name: name, Loss: "its backlog is forgotten"}
			change.Undo = "this cannot be undone"
			p.add(deleteQueues, 0, change,
				func(ctx context.Context) error { return groupadmin.DeleteQueue(ctx, p.client, name) })
		}
	}
	return nil
}

// wantedQueue returns the plan of "ottla queue create" for a queue, and the file's configs with that plan's defaults.
func (p *planner) wantedQueue(ctx context.Context, q *queue) (*groupadmin.CreatedQueue, map[string]string, error) {
	spec := groupadmin.QueueSpec{
		Name: q.Name, Topic: cmp.Or(q.Topics...), Configs: q.Configs.values(),
		DeadLetterTopic: q.DeadLetterTopic, NoDeadLetters: q.NoDeadLetters,
	}
	configs := q.Configs.values()
	configs[deadLetterTopic] = q.DeadLetterTopic
	redrives := config.RedriveTarget(config.Values{Override: configs}) != "" // to a topic of any name
	spec.NoDeadLetters = spec.NoDeadLetters || redrives
	planned, err := groupadmin.PlanQueue(ctx, p.client, spec)
	if err != nil {
		return nil, nil, err
	}
	p.warn(q.line, planned.Warnings...)
	configs[offsetReset] = planned.Configs[offsetReset]
	for name, initial := range config.NewQueueConfigs() {
		value, stored := planned.Configs[name]
		if _, listed := configs[name]; p.Prune && !listed {
			value = initial
		}
		if stored {
			configs[name] = value
		}
	}
	configs[deadLetterTopic] = cmp.Or(q.DeadLetterTopic, planned.DeadLetterTopic)
	if configs[deadLetterTopic] != "" {
		configs[deadLetterCopies] = cmp.Or(planned.Configs[deadLetterCopies], "true")
	}
	if order := planned.Configs[deliveryOrder]; !config.IsQueue(configs) || (isFIFO(q.Name) && order != "") {
		configs[deliveryOrder] = cmp.Or(order, "none")
	}
	for name := range config.NewQueueConfigs() {
		configs[name] = cmp.Or(configs[name], "false") // as readQueues shows a queue that lacks it
	}
	return planned, configs, nil
}

func isFIFO(name string) bool { return strings.HasSuffix(name, ".fifo") }

// needTopics has planTopics create the topics of a queue.
func (p *planner) needTopics(q *queue, topics []string, deadLetters string) {
	need := func(name string) *topic {
		if p.queueTopics[name] == nil {
			p.queueTopics[name] = &topic{Position: q.Position, Name: name, Configs: settings{}, implied: true}
		}
		return p.queueTopics[name]
	}
	for _, name := range topics {
		if t := need(name); isFIFO(q.Name) || isFIFO(name) {
			t.Partitions = 1 // so that duplicates are found in the whole queue
		}
	}
	if deadLetters != "" {
		t := need(deadLetters)
		t.Partitions = 1
		t.Configs[takesDeadLetters] = setting{"true", q.line}
	}
}

// planQueue takes the zero value as live for a new queue.
func (p *planner) planQueue(ctx context.Context, q *queue, live *groupadmin.Queue) error {
	planned, configs, err := p.wantedQueue(ctx, q)
	if err != nil {
		return err
	}
	topics := []string(q.Topics)
	if len(topics) == 0 {
		topics = []string{planned.Topic}
	}
	p.needTopics(q, topics, configs[deadLetterTopic])
	added := slices.DeleteFunc(slices.Clone(topics), func(t string) bool { return slices.Contains(live.Topics, t) })
	e := diffConfigs(config.Group, live.Configs, configs, p.Prune)
	if e[deadLetterTopic] == nil {
		e.keep(redriveTarget) // without it, the dead-letter topic would need the prefix
	}
	switch {
	case len(e)+len(added) == 0:
		return nil
	case slices.Contains(topics, configs[deadLetterTopic]):
		p.failf(q.lineOf("topic"), "queue %q cannot consume its own dead-letter topic", q.Name)
	case len(live.Topics) > 0 && len(added) == len(topics):
		p.failf(q.lineOf("topic"), "queue %q consumes %s, and cannot move to another topic; use a new name",
			q.Name, admin.Abbreviate(live.Topics))
	case len(added) > 0 && len(live.Members) > 0:
		p.failf(q.lineOf("topic"), "queue %q cannot get another topic while it has active members", q.Name)
	}
	shown := maps.Clone(e)
	if len(added) > 0 {
		shown["topic"] = new(strings.Join(topics, ","))
	}
	c := Change{Action: "create", Kind: "queue", Name: q.Name, Detail: shown.describe(live.Configs)}
	if live.Name != "" {
		c.Action = "change"
		c.Loss = loss.OfQueue(config.Values{Override: live.Configs}, config.Values{Override: e.applyTo(live.Configs)})
	}
	for _, topic := range added {
		reason, err := p.firstQueueLoss(ctx, topic, config.Values{Override: e.applyTo(live.Configs)})
		if err != nil {
			return err
		}
		c.Loss = cmp.Or(c.Loss, reason)
	}
	for name := range planned.Leftovers {
		if e[name] == nil {
			e[name] = nil
		}
	}
	p.add(setQueues, q.line, c, func(ctx context.Context) error {
		if err := groupadmin.SetGroupConfigs(ctx, p.client, q.Name, e); err != nil {
			return err
		}
		for _, topic := range added {
			err := groupadmin.StartQueue(ctx, p.client, q.Name, topic, configs[offsetReset], planned.Predecessor)
			if err != nil {
				return err
			}
		}
		return nil
	})
	return groupadmin.CheckGroupConfigs(ctx, p.client, q.Name, e)
}

func (e *exporter) exportQueues(ctx context.Context) error {
	live, err := e.readQueues(ctx, func(name string) bool { return e.exports(e.teamOfQueue(name)) })
	for _, name := range sortedKeys(live) {
		q := live[name]
		if !config.IsQueue(q.Configs) {
			continue
		}
		if len(q.Topics) == 0 || e.isMirrored(q) {
			e.omit("queue %s, whose topic is deleted or belongs to a mirror", name)
			continue
		}
		configs := e.managed(config.Group, "queue "+name, q.Configs)
		delete(configs, deadLetterTopic)
		e.file.Queues = append(e.file.Queues, &queue{
			Name: name, Topics: q.Topics, Configs: configs,
			DeadLetterTopic: q.DeadLetterTopic, NoDeadLetters: q.DeadLetterTopic == "",
		})
	}
	return err
}
