package storageadmin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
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
		if mode := config.TableMode(configs[topic]); mode != config.TableDisabled {
			modes[topic] = mode
		}
	}
	return modes, nil
}

// deleteTimeout includes the wait for the topics' tables.
const deleteTimeout = 20 * time.Second

// DeleteTopics returns an error, or nil, for each topic. skipTables gives up the records that their tables lack.
func DeleteTopics(ctx context.Context, cl *kgo.Client, skipTables bool, topics ...string) (map[string]error, error) {
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis, req.TopicNames = int32(deleteTimeout.Milliseconds()), topics
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &topic})
	}
	if skipTables {
		req.UnknownTags.Set(protocol.SkipTableTag, []byte{})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, admin.Cannot("delete topic "+strings.Join(topics, ", "), err, "")
	}
	results := map[string]error{}
	for _, t := range resp.Topics {
		if t.Topic != nil {
			results[*t.Topic] = admin.CannotCode("delete topic "+*t.Topic, t.ErrorCode, t.ErrorMessage)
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
	return admin.Cannot(operation, err, "")
}
