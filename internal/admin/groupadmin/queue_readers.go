package groupadmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/tagged"
	"ottla/protocol"
)

// OtherReadersError refuses a redrive whose records would affect more than their queue.
type OtherReadersError struct{ Topic, Reason string }

func (e *OtherReadersError) Error() string {
	return fmt.Sprintf("cannot send the dead letters back to topic %s, because %s", e.Topic, e.Reason)
}

// checkOtherReaders fails if a topic has readers that cannot pass over the redrive of a queue, as share groups and
// tables do.
func checkOtherReaders(ctx context.Context, cl *kgo.Client, topic string) error {
	reason, err := retrying(ctx, func() (string, error) { return findOtherReaders(ctx, cl, topic) })
	if reason != "" {
		return &OtherReadersError{topic, reason}
	}
	return admin.Needs(admin.Cannot("find the groups that read topic "+topic, err, ""), "read", "topic", topic)
}

func findOtherReaders(ctx context.Context, cl *kgo.Client, topic string) (reason string, _ error) {
	req := kmsg.NewPtrListGroupsRequest()
	req.UnknownTags.Set(protocol.TopicReadersTag, []byte(topic))
	var groups []string
	for _, shard := range cl.RequestSharded(ctx, req) {
		if shard.Err != nil {
			return "", shard.Err
		}
		resp := shard.Resp.(*kmsg.ListGroupsResponse)
		switch policy, answered := tagged.Find(&resp.UnknownTags, protocol.TopicReadersTag); {
		case resp.ErrorCode != 0:
			return "", kerr.ErrorForCode(resp.ErrorCode)
		case !answered:
			return fmt.Sprintf("broker %d runs a release that gives them to every reader", shard.Meta.NodeID), nil
		case string(policy) == protocol.TopicIsCompacted:
			return "it is compacted, so they would replace newer records of their keys", nil
		}
		for _, g := range resp.Groups {
			groups = append(groups, cmp.Or(protocol.Printable(g.Group), "those that you may not describe"))
		}
	}
	if len(groups) == 0 {
		return "", nil
	}
	slices.Sort(groups)
	return "its consumer groups would get them again: " + admin.Abbreviate(slices.Compact(groups)), nil
}
