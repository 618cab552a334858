package survey

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/mirror/source"
	"ottla/protocol"
)

func lacks(permission, topic string) error {
	return fmt.Errorf("the mirror's user lacks the permission %s on the source's topic %s", permission, topic)
}

// CheckForward returns what keeps the mirror from writing to the source's topics. It writes nothing, so a source
// that does not tell permissions, such as Kafka before 2.3, passes.
func CheckForward(ctx context.Context, cl *kgo.Client, topics []string) []api.Finding {
	var refused findings
	cluster, err := source.Describe(ctx, cl, "", source.Query{Topics: topics, Permissions: true})
	if err != nil {
		refused.add("", err)
		return refused
	}
	for _, name := range topics {
		t := cluster.Topics[name]
		refused.add(name, t.Err)
		if t.Denies(protocol.OpWrite) {
			refused.addf(name, "%v, which forwarding needs", lacks("Write", name))
		}
	}
	if len(refused) > 0 {
		return refused
	}
	return checkFormats(ctx, cl, topics)
}

// checkFormats refuses the topics that the source writes in format 0 or 1.
func checkFormats(ctx context.Context, cl *kgo.Client, topics []string) (refused findings) {
	remarks := map[string][]string{}
	for some := range slices.Chunk(topics, topicsPerRequest) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range some {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: []string{formatConfig},
			})
		}
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			refused.addf("", "cannot read topic configs: %v", source.Explain(err))
			return refused
		}
		for _, r := range resp.Resources { // the follower reports a topic whose configs cannot be read
			if writesOldFormat(settingsOf(r)) {
				remarks[r.ResourceName] = []string{oldFormatRemark}
			}
		}
	}
	refused.addRemarks(remarks)
	return refused
}

// unreadable returns the topics on which the mirror's user lacks Read. Not every source tells permissions, so it
// fetches from an offset that no log has. A broker checks the permission even if it is not the leader.
func unreadable(ctx context.Context, from kmsg.Requestor, topics []*source.Topic) (map[string]bool, error) {
	req, byID := kmsg.NewPtrFetchRequest(), map[protocol.TopicID]string{}
	req.ReplicaID, req.SessionEpoch, req.MaxBytes = -1, -1, 1
	first := kmsg.NewFetchRequestTopicPartition()
	first.FetchOffset, first.PartitionMaxBytes = 1<<62, 1
	for _, t := range topics {
		byID[t.ID] = t.Name
		req.Topics = append(req.Topics,
			kmsg.FetchRequestTopic{Topic: t.Name, TopicID: t.ID, Partitions: []kmsg.FetchRequestTopicPartition{first}})
	}
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return nil, fmt.Errorf("cannot fetch from the source: %w", source.Explain(err))
	}
	denied := map[string]bool{}
	for _, t := range resp.Topics {
		t.Topic = cmp.Or(t.Topic, byID[t.TopicID])
		denied[t.Topic] = len(t.Partitions) > 0 && t.Partitions[0].ErrorCode == kerr.TopicAuthorizationFailed.Code
	}
	return denied, nil
}
