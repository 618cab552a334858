package groupadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	offsetResetConfig      = "share.auto.offset.reset"
	deadLetterTopicConfig  = "errors.deadletterqueue.topic.name"
	deadLetterCopyConfig   = "errors.deadletterqueue.copy.record.enable"
	deadLetterEnableConfig = "errors.deadletterqueue.group.enable" // of a topic
	deadLetterPrefixConfig = "errors.deadletterqueue.topic.name.prefix"
)

// fifoSuffix ends the name of a FIFO queue of the SQS API.
const fifoSuffix = ".fifo"

// QueueSpec is a queue to create.
type QueueSpec struct {
	Name  string // of the share group
	Topic string // empty means the one that the queue consumes, or Name for a new queue
	// Partitions and ReplicationFactor apply to new topics. 0 or less means the cluster's default.
	Partitions        int32
	ReplicationFactor int16
	// DeadLetterTopic defaults to the group's present one, or to the cluster's prefix followed by Name.
	DeadLetterTopic string
	NoDeadLetters   bool
	Configs         map[string]string // of the group
}

// CreatedQueue is what CreateQueue has set up.
type CreatedQueue struct {
	Name            string            `json:"name"`
	Topic           string            `json:"topic"`
	DeadLetterTopic string            `json:"dead_letter_topic,omitempty"`
	NewTopics       []string          `json:"new_topics"` // the others existed
	Configs         map[string]string `json:"configs"`
	Warnings        []string          `json:"warnings,omitempty"`
	PushSecret      string            `json:"push_secret,omitempty"` // only when it is new

	// Leftovers are the changes that remove what a deleted queue of this name has left of its configs.
	Leftovers   map[string]*string `json:"-"`
	Predecessor config.Predecessor `json:"-"`

	// wasLatest says that until now the group's consumers start at the end, although no user has asked for that.
	wasLatest bool
}

// CreateQueue creates the topic, the dead-letter topic and the share group, as far as they do not
// exist, and sets the group's configs. A new queue starts at the earliest offset, obeys the delay and TTL
// headers, and keeps whole records as dead letters. A queue that exists keeps its position and the configs
// that spec does not name.
func CreateQueue(ctx context.Context, cl *kgo.Client, spec QueueSpec) (*CreatedQueue, error) {
	created, err := PlanQueue(ctx, cl, spec)
	if err != nil {
		return nil, err
	}
	configs := maps.Clone(created.Leftovers)
	for name, value := range created.Configs {
		configs[name] = &value
	}
	// A bad setting must leave nothing behind, and the group must not name a topic before it exists.
	if err := alterGroupConfigs(ctx, cl, spec.Name, configs, true); err != nil {
		return nil, err
	}
	isFIFO := strings.HasSuffix(created.Topic, fifoSuffix) || strings.HasSuffix(spec.Name, fifoSuffix)
	if spec.Partitions <= 0 && isFIFO {
		spec.Partitions = 1 // so that duplicates are found in the whole queue
	}
	if err := created.ensureTopic(ctx, cl, created.Topic, spec.Partitions, spec.ReplicationFactor, nil); err != nil {
		return nil, err
	}
	if err := created.checkDeduplication(ctx, cl, spec.Partitions); err != nil {
		return nil, err
	}
	if created.DeadLetterTopic != "" {
		if err := created.ensureDeadLetterTopic(ctx, cl, spec.ReplicationFactor); err != nil {
			return nil, err
		}
	}
	if err := created.checkNothingSkipped(ctx, cl); err != nil { // a consumer may have started since the plan
		return nil, err
	}
	if err := SetGroupConfigs(ctx, cl, spec.Name, configs); err != nil {
		return nil, err
	}
	return created, created.ensureGroup(ctx, cl)
}

// PlanQueue chooses the topics and configs, and refuses a queue that could not work.
func PlanQueue(ctx context.Context, cl *kgo.Client, spec QueueSpec) (*CreatedQueue, error) {
	refuse := func(format string, args ...any) (*CreatedQueue, error) {
		return nil, fmt.Errorf("cannot create queue %s: %s", spec.Name, fmt.Sprintf(format, args...))
	}
	if IsRedriveGroup(spec.Name) {
		return refuse("names that start with %s are reserved", protocol.RedrivePrefix)
	}
	groups, err := ListGroups(ctx, cl, nil, nil)
	if err != nil {
		return nil, err
	}
	existing := &Queue{Name: spec.Name}
	if at := slices.IndexFunc(groups, func(g ListedGroup) bool { return g.Group == spec.Name }); at >= 0 {
		if groups[at].Type != "share" {
			return refuse("a %s group has this name; choose another, and name the topic separately", groups[at].Type)
		}
		if existing, err = describeShareGroup(ctx, cl, spec.Name); err != nil {
			return nil, err
		}
	}
	topicNamed := spec.Topic != ""
	if !topicNamed && len(existing.Topics) > 0 {
		spec.Topic = existing.Topics[0]
	}
	if err := existing.fillConfigs(ctx, cl); err != nil {
		return nil, err
	}
	c := &CreatedQueue{Name: spec.Name, Topic: cmp.Or(spec.Topic, spec.Name), NewTopics: []string{},
		Configs: map[string]string{offsetResetConfig: "earliest"}}
	c.Predecessor = config.PredecessorOf(existing.Configs)
	c.Leftovers = existing.dropLeftovers()
	if err := admin.CheckNotRestoring(ctx, cl, c.Topic); err != nil {
		return nil, err
	}
	if spec.Topic == "" && existing.State != "" {
		// No response names a deleted topic, so the queue's name is only a guess.
		c.Warnings = append(c.Warnings, fmt.Sprintf("queue %[1]s had no topic left and takes the topic %[1]s; if it "+
			"should consume another one, delete the queue and create it with that topic", spec.Name))
	}
	if !config.IsQueue(existing.Configs) || existing.State == "" {
		maps.Copy(c.Configs, config.NewQueueConfigs())
	}
	if existing.State == "" && strings.HasSuffix(spec.Name, fifoSuffix) {
		c.Configs["ottla.share.order"] = "key"
	}
	maps.Copy(c.Configs, existing.Configs)
	// Writing the brokers' own configs back could undo a later change, such as the progress of a move task.
	maps.DeleteFunc(c.Configs, func(name, _ string) bool {
		return strings.HasPrefix(name, config.SQSPrefix) || strings.HasPrefix(name, config.DeletionPrefix)
	})
	maps.DeleteFunc(c.Configs, func(name, _ string) bool { return config.MayBeSecret(config.Group, name) })
	if spec.Configs[config.PushURL] != "" {
		if topics := existing.topicsToPush(); !topicNamed && len(topics) > 1 {
			return refuse("name the topic to push with --topic, one of %s", admin.Abbreviate(topics))
		}
		c.Configs[config.PushTopic] = c.Topic
	}
	maps.Copy(c.Configs, spec.Configs)
	c.wasLatest = StartsAtEndByDefault(existing.Configs) && strings.TrimSpace(c.Configs[offsetResetConfig]) != "latest"
	if existing.State != "" {
		if err := c.checkNothingSkipped(ctx, cl); err != nil {
			return nil, err
		}
	}
	if topic, set := c.Configs[deadLetterTopicConfig]; spec.NoDeadLetters || set && topic+spec.DeadLetterTopic == "" {
		c.Configs[deadLetterTopicConfig] = "" // stored, so that the next call keeps the choice
		return c, nil
	}
	c.Configs[deadLetterCopyConfig] = cmp.Or(c.Configs[deadLetterCopyConfig], "true")
	prefix, known := deadLetterPrefix(ctx, cl)
	c.DeadLetterTopic = cmp.Or(spec.DeadLetterTopic, c.Configs[deadLetterTopicConfig], cmp.Or(prefix, "dlq.")+spec.Name)
	c.Configs[deadLetterTopicConfig] = c.DeadLetterTopic
	if !config.IsQueue(c.Configs) { // its dead letters are no copies
		c.Configs["ottla.share.order"] = "none" // the default, but setting it makes the group a queue
	}
	hasRedrivePolicy := config.RedriveTarget(config.Values{Override: existing.Configs}) != ""
	switch {
	case c.DeadLetterTopic == existing.DeadLetterTopic && hasRedrivePolicy: // which may name any queue
	case c.DeadLetterTopic == c.Topic:
		return refuse("the dead-letter topic must not be the queue's own topic")
	case known && !strings.HasPrefix(c.DeadLetterTopic, prefix):
		return refuse("the name of a dead-letter topic must start with %q (%s)", prefix, deadLetterPrefixConfig)
	}
	return c, nil
}

// dropLeftovers forgets the configs that remain if Kafka's tools delete a queue, and returns the changes that remove
// them. If a consumer has brought the group back, they are in use again.
func (q *Queue) dropLeftovers() map[string]*string {
	switch {
	case !config.LeftByDeletedQueue(q.Configs):
		return map[string]*string{}
	case q.State != "":
		return map[string]*string{config.QueueDeleted: nil}
	}
	unset := config.QueueRemoval(q.Configs)
	q.Configs, q.DeadLetterTopic = map[string]string{}, ""
	return unset
}

// deadLetterPrefix reads the prefix from a broker. It is not known to a caller who may create queues
// but not describe the cluster's configs.
func deadLetterPrefix(ctx context.Context, cl *kgo.Client) (prefix string, known bool) {
	brokers, err := kadm.NewClient(cl).ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return "", false
	}
	_, all, err := admin.ReadConfigs(ctx, cl, kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(brokers[0].NodeID)))
	prefix, known = all[deadLetterPrefixConfig]
	return prefix, known && err == nil
}

// ensureTopic creates a topic, or gives the configs to the one that exists.
func (c *CreatedQueue) ensureTopic(ctx context.Context, cl *kgo.Client, topic string, partitions int32, factor int16,
	configs map[string]*string) error {
	existing, err := topicLeaders(ctx, cl, topic)
	if err != nil {
		return err
	}
	if len(existing) == 0 {
		resp, err := kadm.NewClient(cl).CreateTopic(ctx, cmp.Or(max(partitions, 0), -1), cmp.Or(max(factor, 0), -1),
			configs, topic)
		if err == nil {
			c.NewTopics = append(c.NewTopics, topic)
		}
		if !errors.Is(err, kerr.TopicAlreadyExists) {
			return admin.ToCreate.Topic(topic).Cannot("create topic", err, resp.ErrMessage)
		}
	}
	if len(configs) == 0 {
		return nil
	}
	return SetTopicConfigs(ctx, cl, topic, configs)
}

// checkDeduplication warns if partitions narrow a FIFO queue's deduplication. asked is the count of a new topic.
func (c *CreatedQueue) checkDeduplication(ctx context.Context, cl *kgo.Client, asked int32) error {
	if !strings.HasSuffix(c.Name, fifoSuffix) || c.Configs["ottla.share.order"] != "key" {
		return nil
	}
	partitions := int(asked)
	if !slices.Contains(c.NewTopics, c.Topic) {
		leaders, err := topicLeaders(ctx, cl, c.Topic)
		if err != nil {
			return err
		}
		partitions = len(leaders)
	}
	if partitions > 1 {
		c.Warnings = append(c.Warnings, fmt.Sprintf("topic %s has %d partitions, so the SQS API finds duplicates only "+
			"within a message group, and not in the whole queue", c.Topic, partitions))
	}
	return nil
}

func (c *CreatedQueue) ensureDeadLetterTopic(ctx context.Context, cl *kgo.Client, factor int16) error {
	enable := map[string]*string{deadLetterEnableConfig: new("true")}
	if err := c.ensureTopic(ctx, cl, c.DeadLetterTopic, 1, factor, enable); err != nil {
		return err
	}
	return c.checkDeadLetterRights(ctx, cl)
}

// checkDeadLetterRights warns a caller whose rights will not do for the dead letters, which the broker
// writes with them.
func (c *CreatedQueue) checkDeadLetterRights(ctx context.Context, cl *kgo.Client) error {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics, req.IncludeTopicAuthorizedOperations = []kmsg.MetadataRequestTopic{{Topic: &c.DeadLetterTopic}}, true
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return admin.ToDescribe.Topic(c.DeadLetterTopic).Cannot("describe topic", err, "")
	}
	const sufficient = 1<<kmsg.ACLOperationWrite | 1<<kmsg.ACLOperationAlterConfigs
	for _, t := range resp.Topics {
		// A broker that does not know the new topic yet names no operations.
		if t.ErrorCode == 0 && t.AuthorizedOperations >= 0 && t.AuthorizedOperations&sufficient == 0 {
			c.Warnings = append(c.Warnings, "dead letters are written with your rights, and will wait until you "+
				"have Write on topic "+c.DeadLetterTopic)
		}
	}
	return nil
}

// ensureGroup gives the group its first offsets, so that it is listed and counts records before a
// consumer joins. A group that has members or offsets is left alone.
func (c *CreatedQueue) ensureGroup(ctx context.Context, cl *kgo.Client) error {
	offsets, err := shareOffsets(ctx, cl, c.Name)
	if err != nil || len(offsets[c.Topic]) > 0 {
		return err
	}
	starts, err := retrying(ctx, func() (kadm.ListedOffsets, error) {
		listed, err := c.listFirstOffsets(ctx, kadm.NewClient(cl))
		if err = cmp.Or(err, listed.Error()); kerr.IsRetriable(err) {
			cl.PurgeTopicsFromClient(c.Topic) // the client may have cached that it does not exist
		}
		return listed, err
	})
	if err != nil {
		return admin.ToDescribe.Topic(c.Topic).Cannot("list the offsets of topic", err, "")
	}
	if err := c.skipPredecessor(ctx, cl, starts[c.Topic]); err != nil {
		return err
	}
	if err := initializeShareOffsets(ctx, cl, c.Name, c.Topic, starts); !errors.Is(err, kerr.NonEmptyGroup) {
		return admin.Needs(err, "read", "topic", c.Topic)
	}
	return nil
}

// skipPredecessor moves a new queue's first offsets past the records of a deleted queue of its name.
func (c *CreatedQueue) skipPredecessor(ctx context.Context, cl *kgo.Client, starts map[int32]kadm.ListedOffset) error {
	ends, err := predecessorEnds(ctx, cl, c.Predecessor, c.Topic)
	var skipped int64
	for partition, start := range starts {
		skipped += max(ends[partition]-start.Offset, 0)
		start.Offset = max(start.Offset, ends[partition])
		starts[partition] = start
	}
	if skipped > 0 {
		c.Warnings = append(c.Warnings, fmt.Sprintf("the queue skips %s of a deleted queue of this name; "+
			`"ottla group reset-offsets" brings them back`, admin.Quantity(int(skipped), "record")))
	}
	return err
}

// predecessorEnds returns the offsets, by partition, below which a topic's records belong to a deleted queue.
func predecessorEnds(ctx context.Context, cl *kgo.Client, p config.Predecessor, topic string) (map[int32]int64, error) {
	if len(p.Ends) == 0 {
		return nil, nil
	}
	leaders, err := topicLeaders(ctx, cl, topic)
	if err != nil {
		return nil, err
	}
	listed, err := retrying(ctx, func() (kadm.ListedOffsets, error) {
		listed, err := kadm.NewClient(cl).ListEndOffsets(ctx, topic)
		return listed, cmp.Or(err, listed.Error())
	})
	ends := map[int32]int64{}
	for _, l := range leaders {
		ends[l.index] = p.End(l.topicID.String(), l.index, listed[topic][l.index].Offset)
	}
	return ends, admin.ToDescribe.Topic(topic).Cannot("list the offsets of topic", err, "")
}

// listFirstOffsets applies share.auto.offset.reset to the queue's topic as it is now.
func (c *CreatedQueue) listFirstOffsets(ctx context.Context, adm *kadm.Client) (kadm.ListedOffsets, error) {
	strategy := strings.TrimSpace(c.Configs[offsetResetConfig])
	if age, byDuration := config.ShareResetDuration(strategy); byDuration {
		return adm.ListOffsetsAfterMilli(ctx, max(0, time.Now().Add(-age).UnixMilli()), c.Topic)
	}
	if strategy == "latest" {
		return adm.ListEndOffsets(ctx, c.Topic)
	}
	return adm.ListStartOffsets(ctx, c.Topic)
}

// DeleteQueue deletes a share group without members, its configs and the position of its redrive. The
// topics stay, and the broker stores where they end, which is where the next queue of this name starts.
func DeleteQueue(ctx context.Context, cl *kgo.Client, name string) error {
	q, err := DescribeWithConfigs(ctx, cl, name)
	if err != nil {
		return err
	}
	unset := config.QueueRemoval(q.Configs)
	// Once the group is gone this cannot be run again, and its configs would stay.
	if err := alterGroupConfigs(ctx, cl, name, unset, true); err != nil {
		return err
	}
	if err := deleteShareGroup(ctx, cl, name); err != nil {
		return err
	}
	return errors.Join(SetGroupConfigs(ctx, cl, name, unset), deleteShareGroup(ctx, cl, protocol.RedrivePrefix+name))
}

// deleteShareGroup succeeds if the group does not exist.
func deleteShareGroup(ctx context.Context, cl *kgo.Client, group string) error {
	deleted, err := kadm.NewClient(cl).DeleteGroup(ctx, group)
	if err = cmp.Or(err, deleted.Err); errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	return admin.ToDelete.Group(group).Cannot("delete share group", err, deleted.ErrMessage)
}

// SetGroupConfigs sets configs of a group, and deletes those whose value is nil.
func SetGroupConfigs(ctx context.Context, cl *kgo.Client, group string, configs map[string]*string) error {
	return alterGroupConfigs(ctx, cl, group, configs, false)
}

func alterGroupConfigs(ctx context.Context, cl *kgo.Client, group string, configs map[string]*string, dry bool) error {
	return admin.ToAlterConfigs.Group(group).Cannot("configure group",
		AlterConfigs(ctx, cl, kmsg.ConfigResourceTypeGroupConfig, group, configs, dry), "")
}

// AlterConfigs sets configs of any resource, and deletes those whose value is nil.
func AlterConfigs(ctx context.Context, cl *kgo.Client, kind kmsg.ConfigResourceType, name string,
	configs map[string]*string, validateOnly bool) error {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, config := range slices.Sorted(maps.Keys(configs)) {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: config, Value: configs[config]}
		if change.Value == nil {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		} else if len(*change.Value) > math.MaxInt16 { // no request can hold it, so no broker can refuse it
			return admin.ConfigError(kerr.InvalidConfig.Code,
				new(fmt.Sprintf("The value of %s has more than %d bytes", config, math.MaxInt16)))
		}
		resource.Configs = append(resource.Configs, change)
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources, req.ValidateOnly = append(req.Resources, resource), validateOnly
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	if len(resp.Resources) != 1 {
		return errors.New("the broker's response does not name the resource")
	}
	return admin.ConfigError(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
}

// fillConfigs fills in the queue's configs and its dead-letter topic.
func (q *Queue) fillConfigs(ctx context.Context, cl *kgo.Client) (err error) {
	q.Configs, q.effective, err = GroupConfigs(ctx, cl, q.Name)
	q.DeadLetterTopic = q.Configs[deadLetterTopicConfig]
	return err
}

// DescribeWithConfigs returns a queue's members, topics and configs, without asking its leaders.
func DescribeWithConfigs(ctx context.Context, cl *kgo.Client, name string) (*Queue, error) {
	q, err := describeShareGroup(ctx, cl, name)
	if err != nil {
		return nil, err
	}
	return q, q.fillConfigs(ctx, cl)
}

// ConfigsOfQueues returns the configs of each queue that consumes a topic, for a hint to a producer.
// known is false if the cluster has too many queues to ask about, or a request fails, as it does for a
// producer who may not describe groups.
func ConfigsOfQueues(ctx context.Context, cl *kgo.Client, topic string) (configs []map[string]string, known bool) {
	const few = 20
	groups, err := ListQueues(ctx, cl)
	if err != nil || len(groups) > few {
		return nil, false
	}
	for _, g := range groups {
		q, err := DescribeWithConfigs(ctx, cl, g.Group)
		if err != nil {
			return nil, false
		}
		if slices.Contains(q.Topics, topic) {
			configs = append(configs, q.Configs)
		}
	}
	return configs, len(configs) > 0 || seesAllGroups(ctx, cl) // ACLs may hide the topic's queues
}

// seesAllGroups reports whether the caller may describe the cluster, and so list every group.
func seesAllGroups(ctx context.Context, cl *kgo.Client) bool {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, cl)
	return err == nil && resp.ErrorCode == 0 && resp.ClusterAuthorizedOperations&(1<<kmsg.ACLOperationDescribe) != 0
}
