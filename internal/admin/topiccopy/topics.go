package topiccopy

import (
	"cmp"
	"context"
	"crypto/sha256"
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

	"ottla/internal/admin"
	"ottla/internal/base/nullable"
	"ottla/internal/base/phrase"
	"ottla/internal/base/retry"
	"ottla/protocol/config"
)

// topic is the metadata of the source or the target at one time.
type topic struct {
	client        *kgo.Client
	admin         *kadm.Client
	cluster, name string
	id            [16]byte
	leaders       map[int32]int32 // by partition; -1 if there is none
}

func lookUp(ctx context.Context, cl *kgo.Client, name string) (topic, error) {
	t := topic{client: cl, admin: kadm.NewClient(cl), name: name, leaders: map[int32]int32{}}
	resp, err := admin.MetadataRequest(name).RequestWith(ctx, cl)
	if err != nil {
		return t, unanswered("describe topic "+name, err)
	}
	t.cluster = nullable.OrEmpty(resp.ClusterID)
	for _, found := range resp.Topics {
		t.id, err = found.TopicID, admin.ToDescribe.Topic(name).CannotCode("describe topic", found.ErrorCode, nil)
		for _, p := range found.Partitions {
			t.leaders[p.Partition] = p.Leader
		}
	}
	return t, err
}

func (t topic) leader(partition int32) (*kgo.Broker, error) {
	id, exists := t.leaders[partition]
	if !exists || id < 0 {
		return nil, admin.Cannot("reach partition "+admin.PartitionName(t.name, partition), kerr.LeaderNotAvailable, "")
	}
	return t.client.Broker(int(id)), nil
}

// offsets lists the start or the end offsets, as list says.
func (t topic) offsets(
	ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error),
) (map[int32]kadm.ListedOffset, error) {
	listed, err := list(ctx, t.name)
	if err := cmp.Or(err, listed.Error()); err != nil {
		return nil, unanswered("list the offsets of topic "+t.name, err)
	}
	return listed[t.name], nil
}

// errTopicChanged ends an attempt whose metadata is outdated.
var errTopicChanged = errors.New("a topic has gained partitions")

func (c *copier) lookUpAgain(ctx context.Context) (from, to topic, err error) {
	again := func(known topic) (topic, error) {
		t, err := lookUp(ctx, known.client, known.name)
		if err == nil && t.id != known.id {
			err = fmt.Errorf("topic %s was replaced while the copy ran", t.name)
		}
		return t, err
	}
	if from, err = again(c.from); err == nil {
		to, err = again(c.to)
	}
	return from, to, err
}

// targetLimits are the target's configs that its batches must fit.
type targetLimits struct {
	maxBytes    int
	compression string
}

// prepare checks both topics, creates the target if it is missing, and names the copy.
func (c *copier) prepare(ctx context.Context) (err error) {
	if c.from, err = lookUp(ctx, c.Source, c.From); err != nil {
		return err
	}
	if c.to, err = lookUp(ctx, c.Target, c.To); errors.Is(err, kerr.UnknownTopicOrPartition) {
		err = c.createTarget(ctx)
	}
	if err != nil {
		return err
	}
	if c.from.cluster != c.to.cluster {
		c.schemas = c.newSchemaCheck(ctx)
	} else if c.From == c.To {
		return fmt.Errorf("cannot copy topic %s to itself", c.From)
	}
	configs, err := configsOf(ctx, c.to)
	if err != nil {
		return err
	}
	if configs[timestampType] == "LogAppendTime" {
		return fmt.Errorf("topic %s would replace the records' timestamps; first run "+
			`"ottla topic alter %s --set %s=CreateTime"`, c.To, phrase.ShellName(c.To), timestampType)
	}
	if err := c.readSourceConfigs(ctx, configs["retention.ms"]); err != nil {
		return err
	}
	c.limits.compression = configs["compression.type"]
	if c.limits.maxBytes, err = strconv.Atoi(configs["max.message.bytes"]); err != nil {
		return fmt.Errorf("cannot read max.message.bytes of topic %s: %w", c.To, err)
	}
	identity := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q", c.from.cluster, c.From, c.Selection, c.Partitioner))
	c.store = newStore(c.to, fmt.Sprintf("%s.copy-%x", c.To, identity[:5]))
	c.status.Group = c.store.group
	return nil
}

// readSourceConfigs notes what the source's configs mean for the copy. If the user may not describe them, the source
// counts as compacted. targetMs is the target's retention.
func (c *copier) readSourceConfigs(ctx context.Context, targetMs string) error {
	source, err := configsOf(ctx, c.from)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		c.compacted, c.deleteRetentionMs = true, math.MaxInt64
		return nil
	} else if err != nil {
		return err
	}
	c.compacted = strings.Contains(source["cleanup.policy"], "compact")
	c.deleteRetentionMs, _ = strconv.ParseInt(source["delete.retention.ms"], 10, 64)
	kept, _ := strconv.ParseInt(source["retention.ms"], 10, 64)
	keeps, _ := strconv.ParseInt(targetMs, 10, 64)
	if uint64(keeps) < uint64(kept) { // -1 is the longest
		c.Note(fmt.Sprintf("topic %s has a shorter retention than topic %s: retention.ms=%d, which Apache Kafka "+
			"counts from the records' timestamps and ottla from their arrival", c.To, c.From, keeps))
	}
	return nil
}

const timestampType = "message.timestamp.type"

// inherited are the configs that decide which records a topic takes and keeps.
var inherited = []string{
	"cleanup.policy", "max.message.bytes", "retention.ms", "retention.bytes", "delete.retention.ms",
	"min.compaction.lag.ms", "message.timestamp.after.max.ms",
}

func configsOf(ctx context.Context, t topic) (map[string]string, error) {
	for retries := 0; ; retries++ { // a broker may not know a new topic yet
		live, err := admin.ReadLiveConfigs(ctx, t.client, config.Topic, t.name)
		if !errors.Is(err, kerr.UnknownTopicOrPartition) || retries == 50 || !retry.Sleep(ctx, 100*time.Millisecond) {
			return live[t.name].Effective, err
		}
	}
}

// createTarget sets only the configs in which the source differs from a new topic, so that defaults stay defaults.
func (c *copier) createTarget(ctx context.Context) error {
	source, err := configsOf(ctx, c.from)
	if err != nil {
		return err
	}
	wanted := map[string]string{timestampType: "CreateTime"}
	for _, name := range inherited {
		if value, known := source[name]; known {
			wanted[name] = value
		}
	}
	adm, partitions := c.to.admin, int32(len(c.from.leaders))
	trial, _ := adm.ValidateCreateTopics(ctx, partitions, -1, nil, c.To) // without defaults, all configs are set
	configs, shown := map[string]*string{}, ""
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		if value := wanted[name]; value != nullable.OrEmpty(trial[c.To].Configs[name].Value) {
			configs[name] = &value
			shown += fmt.Sprintf(", %s=%s", name, value)
		}
	}
	created, err := adm.CreateTopic(ctx, partitions, -1, configs, c.To)
	if err == nil {
		c.Note(fmt.Sprintf("created topic %s with %s%s", c.To, phrase.Quantity(int(partitions), "partition"), shown))
	} else if !errors.Is(err, kerr.TopicAlreadyExists) {
		return admin.ToCreate.Topic(c.To).Cannot("create topic", cmp.Or(created.Err, err), created.ErrMessage)
	}
	for {
		c.to, err = lookUp(ctx, c.Target, c.To)
		if err == nil || !c.mayRetry(err) || !retry.Sleep(ctx, 20*time.Millisecond) {
			return err
		}
	}
}

// begin checks the first run of a copy, and stores its progress.
func (c *copier) begin(ctx context.Context) (*progress, error) {
	sources, targets := len(c.from.leaders), len(c.to.leaders)
	if c.Partitioner == "" && sources != targets && targets > 1 {
		return nil, fmt.Errorf("topic %s has %s and topic %s has %d, so %w", c.From,
			phrase.Quantity(sources, "partition"), c.To, targets, ErrNeedsPartitioner)
	}
	if most := maxSpansPerTarget * targets; len(c.Spans) > most {
		return nil, fmt.Errorf("cannot copy more than %d partitions at once to a topic with %d", most, targets)
	}
	ends, err := c.to.offsets(ctx, c.to.admin.ListEndOffsets)
	if err != nil {
		return nil, err
	}
	hasRecords := func(end kadm.ListedOffset) bool { return end.Offset > 0 }
	if slices.ContainsFunc(slices.Collect(maps.Values(ends)), hasRecords) {
		if err := c.store.checkFirst(ctx, c.to); err != nil {
			return nil, err
		}
		if !c.Append {
			return nil, fmt.Errorf("topic %s has been written to, and no progress is stored for this selection of "+
				"records, so %w", c.To, ErrNotEmpty)
		}
	}
	p := &progress{Source: c.from.id, Began: time.Now()}
	if err := c.newProducer(ctx, p); err != nil {
		return nil, err
	}
	if c.Partitioner != "" || sources != targets {
		p.Spread = targets
	}
	for _, partition := range slices.Sorted(maps.Keys(c.Spans)) {
		s := c.Spans[partition]
		p.Spans = append(p.Spans, span{Partition: partition, From: s.Next, Next: s.Next, End: s.End})
	}
	return p, c.save(ctx, p)
}

// adjustToPartitions deals with partitions that were added after the first run.
func (c *copier) adjustToPartitions(ctx context.Context, p *progress) error {
	sources, targets := len(c.from.leaders), len(c.to.leaders)
	switch {
	case c.status.WasFinished:
		return nil
	case p.Spread != 0 && p.Spread != targets:
		return fmt.Errorf("topic %s had %s when this copy began and has %d now, so keys would change their "+
			"partition; %s", c.To, phrase.Quantity(p.Spread, "partition"), targets, howToBeginAgain(c.store.group))
	case !c.Follow || !c.AllPartitions || len(p.Spans) >= sources:
		return nil
	case p.Spread == 0 && sources > targets:
		return fmt.Errorf(`topic %s has gained partitions; run "ottla topic alter %s --partitions %d", and then `+
			"this command again", c.From, phrase.ShellName(c.To), sources)
	}
	// The added partitions wait until the others have reached their present end, which keeps a moved key's order.
	ends, err := c.from.offsets(ctx, c.from.admin.ListEndOffsets)
	if err != nil {
		return err
	}
	for i := range p.Spans {
		p.Spans[i].End = max(p.Spans[i].End, ends[p.Spans[i].Partition].Offset)
	}
	for partition := len(p.Spans); partition < sources; partition++ {
		p.Spans = append(p.Spans, span{Partition: int32(partition)})
	}
	return nil
}
