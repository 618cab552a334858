package storageadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/tagged"
	"ottla/internal/storage/status"
	"ottla/protocol"
	"ottla/protocol/config"
)

// PartitionTrim is the deletion of a partition's oldest records: Start <= NewStart <= End.
type PartitionTrim struct {
	Partition            int32
	Start, NewStart, End int64
}

// Deleted counts offsets, which include transaction markers and compacted records.
func (p PartitionTrim) Deleted() int64 { return p.NewStart - p.Start }

// Kept counts the offsets that remain.
func (p PartitionTrim) Kept() int64 { return p.End - p.NewStart }

// TrimLoss is the error of a trim that loses more than old records. Trim with AcceptLoss carries its plan out.
type TrimLoss struct {
	Plan            []PartitionTrim
	reasons, losses []string
}

func (e *TrimLoss) add(reason, loss string) {
	e.reasons, e.losses = append(e.reasons, reason), append(e.losses, loss)
}

func (e *TrimLoss) Error() string {
	var deleted int64
	for _, p := range e.Plan {
		deleted += p.Deleted()
	}
	return fmt.Sprintf("%s: the trim would delete up to %d records, and %s",
		strings.Join(e.reasons, "; "), deleted, strings.Join(e.losses, ", and "))
}

// PlanTrim returns what deleting the records before a position would do to the given partitions, or
// to all if none is given. It changes nothing. Its error may be a *TrimLoss.
func PlanTrim(ctx context.Context, cl *kgo.Client, topic string, partitions []int32,
	before admin.Position) ([]PartitionTrim, error) {
	_, configs, configsErr := admin.ReadConfigs(ctx, cl, kmsg.ConfigResourceTypeTopic, topic)
	var brokers trimSurvey
	if config.Tiered(configs) {
		// Deleting does not need the permission to describe the cluster, so an error only leaves these checks out.
		if layout, err := readStorageLayout(ctx, cl, topic); err == nil {
			answers := AskBrokers(ctx, cl, layout.live, status.Request{Op: status.Describe, Topic: topic, Look: true})
			brokers = trimSurvey{topic, answers, layout.down}
			if err := checkHeld(layout, brokers, partitions, before); err != nil {
				return nil, err
			}
		}
	}
	if err := admin.CheckNotRestoring(ctx, cl, topic); err != nil {
		return nil, err
	}
	adm := kadm.NewClient(cl)
	starts, err := admin.Position{Text: "start"}.Resolve(ctx, adm, topic, partitions)
	switch {
	case err != nil:
		return nil, err
	case protocol.IsInternal(topic):
		return nil, fmt.Errorf("cannot delete records of topic %s: it is internal", topic)
	case configsErr != nil && !errors.Is(configsErr, kerr.TopicAuthorizationFailed): // deleting needs no DescribeConfigs
		return nil, admin.ToDescribeConfigs.Topic(topic).Cannot("read the configs of topic", configsErr, "")
	}
	partitions = slices.Sorted(maps.Keys(starts))
	kept, err := before.Resolve(ctx, adm, topic, partitions)
	if err != nil {
		return nil, err
	}
	var plan []PartitionTrim
	for _, p := range partitions {
		// A time after the last record resolves to the end in a second request. Records that have
		// arrived since the first may be newer than that time.
		newStart := min(kept[p].Next, starts[p].End)
		plan = append(plan, PartitionTrim{p, starts[p].Next, newStart, kept[p].End})
	}
	loss := &TrimLoss{Plan: plan}
	if policy := configs["cleanup.policy"]; policy != "" && !strings.Contains(policy, "delete") {
		loss.add(fmt.Sprintf("the cleanup.policy of topic %s is %s, and must include delete", topic, policy),
			"lose each key that has no later record")
	}
	loss.addOtherCopies(brokers)
	if len(loss.reasons) > 0 {
		return nil, loss
	}
	return plan, nil
}

// Trim moves the start of each partition to NewStart. It returns the partitions that have succeeded,
// also with an error. The overrides switch off some of the leaders' checks, and AcceptLoss needs the permission
// AlterConfigs on the topic.
func Trim(ctx context.Context, cl *kgo.Client, topic string, plan []PartitionTrim,
	o protocol.DeleteOverrides) ([]PartitionTrim, error) {
	done, err := trim(ctx, cl, topic, plan, o)
	if o.AcceptLoss {
		err = admin.Needs(err, "delete,alter-configs", "topic", topic)
	}
	return done, err
}

// trimTimeout is how long a leader waits for the table, and for its followers to move their starts.
const trimTimeout = 15 * time.Second

// unconfirmedTrim explains a timeout, by which the leader has usually deleted the records.
const unconfirmedTrim = "a replica that can lead has not confirmed it. The records may be gone, but could come back " +
	`after an election. Repeat the trim once "ottla cluster health" shows the replicas in sync`

func trim(ctx context.Context, cl *kgo.Client, topic string, plan []PartitionTrim,
	o protocol.DeleteOverrides) (done []PartitionTrim, _ error) {
	if len(plan) == 0 {
		return nil, nil
	}
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.TimeoutMillis = int32(trimTimeout.Milliseconds())
	req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: topic}}
	for _, p := range plan {
		wanted := kmsg.DeleteRecordsRequestTopicPartition{Partition: p.Partition, Offset: p.NewStart}
		if o.AcceptLoss {
			wanted.UnknownTags.Set(protocol.DeleteCompactedTag, []byte{})
		}
		if o.SkipTable {
			wanted.UnknownTags.Set(protocol.SkipTableTag, []byte{})
		}
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, wanted)
	}
	var requestErr error
	results, refusals := map[int32]error{}, map[int32]string{}
	for _, shard := range cl.RequestSharded(ctx, req) {
		if shard.Err != nil {
			requestErr = shard.Err
			continue
		}
		for _, t := range shard.Resp.(*kmsg.DeleteRecordsResponse).Topics {
			for _, p := range t.Partitions {
				results[p.Partition] = kerr.ErrorForCode(p.ErrorCode)
				if text, found := tagged.Find(&p.UnknownTags, protocol.DeleteRefusalTag); found {
					refusals[p.Partition] = protocol.Printable(string(text))
				}
			}
		}
	}
	var failure error
	for _, p := range plan {
		err, answered := results[p.Partition]
		if !answered {
			err = cmp.Or(requestErr, errors.New("the leader's response leaves the partition out"))
		}
		switch {
		case err == nil:
			done = append(done, p)
		case failure != nil:
		case answered && errors.Is(err, kerr.RequestTimedOut):
			failure = admin.ToAlter.Cannot("confirm the trim of partition "+admin.PartitionName(topic, p.Partition), err,
				unconfirmedTrim)
		default:
			failure = admin.ToDelete.CannotInPartition("delete records of partition", topic, p.Partition, err,
				refusals[p.Partition])
		}
	}
	if failure != nil && len(done) > 0 {
		failure = fmt.Errorf("%w; records were deleted in %d of %d partitions", failure, len(done), len(plan))
	}
	return done, failure
}
