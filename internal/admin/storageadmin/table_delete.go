package storageadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/internal/admin"
	"ottla/internal/base/tagged"
	"ottla/internal/meta/trash"
	"ottla/internal/storage/status"
	"ottla/protocol"
	"ottla/protocol/config"
)

// TableModes returns the modes of those among topics that are written to a table. It leaves out topics whose
// configs the caller may not read, because deleting does not need that permission.
func TableModes(ctx context.Context, cl *kgo.Client, topics ...string) (map[string]string, error) {
	modes := map[string]string{}
	for _, topic := range topics {
		configs, err := readStorageConfigs(ctx, cl, []string{topic}, false)
		if err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) && !errors.Is(err, kerr.InvalidTopicException) {
			return nil, err
		}
		if mode := config.TableModeAsSet(configs[topic]); mode != config.TableDisabled {
			modes[topic] = mode
		}
	}
	return modes, nil
}

// CheckBrokersSaveTables refuses a cluster with a broker that would delete records without waiting for their table.
func CheckBrokersSaveTables(ctx context.Context, cl *kgo.Client) error {
	features, err := admin.DescribeFeatures(ctx, cl)
	allWait := func(f admin.Feature) bool { return f.Name == record.Feature && f.Level >= record.LevelOfCustody }
	if err != nil || slices.ContainsFunc(features, allWait) {
		return err
	}
	described, err := admin.DescribeEndpoints(ctx, cl, admin.BrokerEndpoints)
	if err != nil {
		return err
	}
	for _, b := range described.Brokers {
		if b.IsFenced {
			continue
		}
		isOld, err := admin.PredatesLevel(ctx, cl.Broker(int(b.NodeID)), record.LevelOfCustody)
		if err != nil {
			return err
		}
		if isOld {
			return errors.New("a broker runs ottla 0.3 or earlier, which deletes records that their Iceberg table " +
				"lacks; upgrade all brokers")
		}
	}
	return nil
}

// deleteTimeout includes the wait for the topics' tables.
const deleteTimeout = 20 * time.Second

// DeleteOptions say what the deletion of a topic gives up.
type DeleteOptions struct {
	SkipTables bool // the records that its table lacks
	Purge      bool // its time in the trash
}

// Deletion is the outcome for one topic.
type Deletion struct {
	Err     error
	InTrash bool
	ID      protocol.TopicID
}

// DeleteTopics returns the outcome for each topic.
func DeleteTopics(ctx context.Context, cl *kgo.Client, o DeleteOptions, topics ...string) (map[string]Deletion, error) {
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis, req.TopicNames = int32(deleteTimeout.Milliseconds()), topics
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &topic})
	}
	req.UnknownTags.Set(trash.KeptTag, []byte{})
	if o.Purge {
		req.UnknownTags.Set(trash.PurgeTag, []byte{})
	}
	if o.SkipTables {
		req.UnknownTags.Set(protocol.SkipTableTag, []byte{})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, admin.ToDelete.Topic(topics...).Cannot("delete topic", err, "")
	}
	results := map[string]Deletion{}
	for _, t := range resp.Topics {
		if t.Topic != nil {
			results[*t.Topic] = Deletion{
				Err:     admin.ToDelete.Topic(*t.Topic).CannotCode("delete topic", t.ErrorCode, t.ErrorMessage),
				ID:      t.TopicID,
				InTrash: tagged.Has(&t.UnknownTags, trash.KeptTag),
			}
		}
	}
	return results, nil
}

// DropTable takes a table out of the catalog. The cluster then deletes its files, and those of its side table.
func DropTable(ctx context.Context, cl *kgo.Client, name string) error {
	_, err := AskStorage(ctx, cl, status.Request{Op: status.DropTable, Topic: name})
	operation := "drop table " + protocol.Printable(name)
	if refusal, ok := errors.AsType[*admin.TaggedRefusal](err); ok {
		return fmt.Errorf("cannot %s: %w", operation, refusal)
	}
	return admin.ToAlter.Cannot(operation, err, "")
}
