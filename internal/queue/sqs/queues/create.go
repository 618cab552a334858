package queues

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/controller/image"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	maxNameLength    = 80
	nameCharacters   = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
	defaultRetention = 4 * 24 * time.Hour // of the topic, which waits for unfinished messages
)

type createRequest struct {
	QueueName  string
	Attributes map[string]string
	Tags       map[string]string `json:"tags"`
}

// queueURL is the whole of some requests and responses.
type queueURL struct {
	QueueURL string `json:"QueueUrl"`
}

func (d *Directory) getQueueURL(ctx context.Context, c *api.Call, r *struct{ QueueName string }) (queueURL, error) {
	if r.QueueName == "" {
		return queueURL{}, api.Missing("QueueName")
	}
	_, err := d.open(ctx, c, r.QueueName)
	return queueURL{c.QueueURL(r.QueueName)}, err
}

func (d *Directory) createQueue(ctx context.Context, c *api.Call, r *createRequest) (queueURL, error) {
	if r.QueueName == "" {
		return queueURL{}, api.Invalid("QueueName", "", "Queue name cannot be empty")
	}
	err := d.matchExisting(ctx, c, r)
	if errors.Is(err, api.ErrNoQueue) {
		err = d.change(ctx, c, r.QueueName, func(cl *kgo.Client) error { return d.create(ctx, c, cl, r) })
	}
	return queueURL{c.QueueURL(r.QueueName)}, err
}

// matchExisting compares a request with its queue. It returns ErrNoQueue if any part of the queue is missing.
func (d *Directory) matchExisting(ctx context.Context, c *api.Call, r *createRequest) error {
	q, err := d.open(ctx, c, r.QueueName)
	if err != nil {
		return err
	}
	attributes := r.Attributes
	if q.group.Int(ttlConfig) <= 0 { // in SQS, a queue that was created without a period has the default one
		attributes = withoutPeriod(attributes, defaultRetention)
	}
	e := d.newEdit(c, q)
	if err := e.setAttributes(ctx, attributes); err != nil {
		return err
	}
	has, wanted := q.attributes(c), e.result().attributes(c)
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		if has[name] != wanted[name] {
			return api.QueueNameExists.Errorf(
				"A queue already exists with the same name and a different value for attribute %s", name)
		}
	}
	topics, err := d.topicsOf(ctx, q.Name)
	if err == nil && !slices.Contains(topics, q.Topic) {
		return api.ErrNoQueue
	}
	return err
}

func (d *Directory) create(ctx context.Context, c *api.Call, cl *kgo.Client, r *createRequest) error {
	if err := d.matchExisting(ctx, c, r); !errors.Is(err, api.ErrNoQueue) {
		return err
	}
	hadConfigs := config.IsQueue(d.o.Metadata.Image().Config(config.Group, r.QueueName))
	e, err := d.planQueue(ctx, c, r)
	if err != nil {
		return err
	}
	if q := e.result(); q.FIFO && q.DeduplicatePerGroup && q.group.String(scopeConfig) != perGroup {
		return invalidValue("DeduplicationScope", "It must be messageGroup, because the topic has several partitions")
	}
	if err := e.checkNewQueue(ctx, cl); err != nil {
		return err
	}
	if err := e.createTopic(ctx, cl); err != nil {
		return err
	}
	if err := e.startGroup(ctx, cl); err != nil {
		return err
	}
	if !hadConfigs {
		if err := d.matchExisting(ctx, c, r); !errors.Is(err, api.ErrNoQueue) {
			return err // another node was faster
		}
	}
	return e.apply(ctx, cl)
}

// planQueue chooses the configs of a new queue and its topic.
func (d *Directory) planQueue(ctx context.Context, c *api.Call, r *createRequest) (*edit, error) {
	img, name := d.o.Metadata.Image(), r.QueueName
	fifo := strings.EqualFold(r.Attributes["FifoQueue"], "true")
	if err := d.require(c, protocol.OpAlterConfigs, onGroup(name)); err != nil {
		return nil, err
	}
	if err := d.require(c, protocol.OpRead, onGroup(name), onTopic(name)); err != nil {
		return nil, err
	}
	if err := checkName(img, name, fifo); err != nil {
		return nil, err
	}
	e := d.newQueueEdit(c, img, name)
	e.setDefaults(fifo)
	if err := e.setAttributes(ctx, r.Attributes); err != nil {
		return nil, err
	}
	return e, e.changeTags(r.Tags, nil)
}

// newQueueEdit starts from the group's configs, unless they are what is left of a queue that was deleted or has lost
// its topic. A DeleteQueue at another node may be about to remove those.
func (d *Directory) newQueueEdit(c *api.Call, img *image.Image, name string) *edit {
	t, group := img.Topic(name), d.o.Metadata.ConfigIn(img, config.Group, name)
	var leftovers map[string]*string
	if config.LeftByDeletedQueue(group.Override) || (t == nil && madeBySQS(group)) {
		leftovers = config.QueueRemoval(group.Override)
		group = changed(group, leftovers)
	}
	t = cmp.Or(t, &image.Topic{Name: name})
	e := d.newEdit(c, newQueue(name, t, group, d.o.Metadata.ConfigIn(img, config.Topic, name)))
	maps.Copy(e.group, leftovers)
	return e
}

func checkName(img *image.Image, name string, fifo bool) error {
	stem, hasSuffix := strings.CutSuffix(name, fifoSuffix)
	if of := img.Teams().OfName(stem); of != nil && stem != of.Prefix {
		stem = stem[len(of.Prefix):] // SQS has no dots in names, but a team's prefix may have some
	}
	valid := stem != "" && len(name) <= maxNameLength && strings.Trim(stem, nameCharacters) == "" && hasSuffix == fifo
	switch {
	case !valid && fifo:
		return api.InvalidParameterValue.Errorf("The name of a FIFO queue can only include alphanumeric characters, " +
			"hyphens, or underscores, must end with .fifo suffix and be 1 to 80 in length.")
	case hasSuffix && !fifo:
		return api.Invalid("QueueName", name, "A name that ends in .fifo needs the attribute FifoQueue")
	case !valid:
		return api.InvalidParameterValue.Errorf("Can only include alphanumeric characters, hyphens, or underscores. " +
			"1 to 80 in length")
	case strings.HasPrefix(name, "__") || img.IsInternal(name):
		return api.Invalid("QueueName", name, "Names that start with __ are reserved for internal topics")
	case img.Colliding(name) != nil:
		return api.Invalid("QueueName", name, "It collides with a topic whose name differs only in '.' and '_'")
	}
	return nil
}

func (e *edit) topicIsNew() bool { return len(e.q.layout.Partitions) == 0 }

// setDefaults gives a new queue SQS's defaults, where its group has no config already.
func (e *edit) setDefaults(fifo bool) {
	name := e.q.Name
	if e.topicIsNew() {
		e.setOnTopic(name, ownedConfig, true)
		e.setOnTopic(name, "cleanup.policy", "delete")
		e.setOnTopic(name, "retention.bytes", -1)
		if len(e.d.names(func(_ string, g config.Values) bool { return config.RedriveTarget(g) == name })) > 0 {
			e.acceptDeadLetters(name) // a dead-letter queue is created again
		} else {
			e.setOnTopic(name, batchBytesConfig, newTopicBatchBytes)
		}
	}
	if e.topicIsNew() || e.q.topic.Bool(ownedConfig) { // unlike in SQS, no message expires unless a client asks
		e.keepRecordsFor(max(defaultRetention, e.q.group.Millis(ttlConfig)))
	}
	if !config.IsQueue(e.q.group.Override) {
		e.set(deliveryLimitConfig, unlimitedDeliveries)
	}
	e.set(deadLetterTopicConfig, "")
	e.set(offsetResetConfig, "earliest")
	for name, value := range config.NewQueueConfigs() {
		e.set(name, value)
	}
	for set := range e.q.group.Override {
		delete(e.group, set)
	}
	e.set(createdConfig, time.Now().UnixMilli())
	e.group[moveTasksConfig] = nil
	if fifo {
		e.set(orderConfig, "key")
	}
}

// checkNewQueue finds the reasons to refuse a queue before anything is created.
func (e *edit) checkNewQueue(ctx context.Context, cl *kgo.Client) error {
	name := e.q.Name
	switch g, err := groupadmin.FindGroup(ctx, cl, name); {
	case err == nil && g.Type != "share":
		return api.Invalid("QueueName", name, "A Kafka group of the type "+g.Type+" has this name")
	case err != nil && !errors.Is(err, kerr.GroupIDNotFound):
		return err
	}
	topics, err := e.d.topicsOf(ctx, name)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(topics, func(topic string) bool { return topic != name }) {
		return api.Invalid("QueueName", name, "A share group of this name consumes another topic; "+
			"make it a queue with: ottla queue create "+name)
	}
	// The group of a topic that CreateQueue has made may be from an interrupted or concurrent startGroup.
	if len(topics) > 0 && groupadmin.StartsAtEndByDefault(e.q.group.Override) && !e.q.topic.Bool(ownedConfig) {
		refusal, err := groupadmin.SkippedJobs(ctx, cl, name, config.PredecessorOf(e.q.group.Override))
		if err != nil {
			return err
		} else if refusal != "" {
			return api.Invalid("QueueName", name, "A share group has this name; "+refusal)
		}
	}
	if e.group[ttlConfig] != nil && !e.topicIsNew() && !e.q.topic.Bool(ownedConfig) {
		old, err := groupadmin.HasRecordsBefore(ctx, cl, name, time.Now().Add(-e.result().group.Millis(ttlConfig)))
		if err != nil {
			return err
		} else if old {
			return invalidValue("MessageRetentionPeriod", "Topic "+name+" exists, and has older records that would "+
				"expire at once. Create the queue without this attribute, and set it later")
		}
	}
	return groupadmin.CheckGroupConfigs(ctx, cl, name, e.group)
}

func (e *edit) createTopic(ctx context.Context, cl *kgo.Client) error {
	if !e.topicIsNew() {
		return nil
	}
	name, partitions := e.q.Topic, int32(-1)
	if q := e.result(); q.FIFO && !q.DeduplicatePerGroup {
		partitions = 1 // a leader finds duplicates only in its own partition
	}
	err := groupadmin.CreateTopic(ctx, cl, name, partitions, e.topics[name])
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return err
	}
	e.d.spread(ctx, e.call)
	if err != nil && !e.d.o.Metadata.ConfigIn(e.d.o.Metadata.Image(), config.Topic, name).Bool(ownedConfig) {
		return api.ServiceUnavailable.Errorf("Another client has just created topic %s. Try again.", name)
	}
	delete(e.topics, name)
	return nil
}

// startGroup gives the queue every record of its topic, except those of a deleted queue of its name. It never moves a
// group that has started.
//
// A deletion below record.LevelOfSafeDefaults has stored no end offsets. A topic has outlived such a DeleteQueue if
// another group uses it. Dead letters arrive also while there is no queue, so a topic that takes them is not skipped.
func (e *edit) startGroup(ctx context.Context, cl *kgo.Client) error {
	start, predecessor := "earliest", config.PredecessorOf(e.q.group.Override)
	_, known := predecessor.Ends[e.q.TopicID.String()]
	if !known && e.q.topic.Bool(ownedConfig) && !madeBySQS(e.q.group) && !e.q.topic.Bool(deadLetterEnableConfig) {
		if outlived, err := e.d.othersUse(ctx, e.q.Name); err != nil {
			return err
		} else if outlived {
			start = "latest"
		}
	}
	return groupadmin.StartQueue(ctx, cl, e.q.Name, e.q.Topic, start, predecessor)
}
