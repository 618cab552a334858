package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/nullable"
	"ottla/internal/meta/mirror/position"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/link"
	"ottla/internal/mirror/source"
	"ottla/protocol"
)

// sourceCluster is what a follower asks of the source.
type sourceCluster interface {
	// probe checks the cluster id. If the source has no groups, it must not be asked for a coordinator, because it
	// would create __consumer_offsets.
	probe(ctx context.Context) (hasGroups bool, err error)
	// list may return some groups together with an error.
	list(ctx context.Context) (map[position.ID]listed, error)
	// positions has an answer for each group. If partitions is nil, it reads all.
	positions(
		ctx context.Context, ids []position.ID, partitions []protocol.TopicPartition, stable bool,
	) map[position.ID]fetched
	// ends returns the high watermarks that it can get, and the topics that the source has deleted or replaced.
	ends(ctx context.Context, topics []*state.Topic) (ends offsets, gone map[string]bool, err error)
	// configs has an answer for each group.
	configs(ctx context.Context, groups []string) map[string]described
}

type offsets = map[protocol.TopicPartition]protocol.Offset

// listed is a group in the source's ListGroups.
type listed struct {
	members    bool
	opaque     bool // its state does not show whether it consumes: it uses assign(), or the source is old
	hasConfigs bool // its type can have group configs
}

// described is the configs that a group sets. A secret has an empty value.
type described struct {
	configs map[string]string
	err     error
}

var errNoAnswer = errors.New("the source's response leaves the group out")

type kafkaSource struct {
	link      *link.Link
	hasGroups atomic.Bool
}

func (k *kafkaSource) metadata(ctx context.Context, topics ...string) ([]kmsg.MetadataResponseTopic, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation, req.Topics = false, make([]kmsg.MetadataRequestTopic, len(topics))
	for n := range topics {
		req.Topics[n].Topic = &topics[n]
	}
	resp, err := req.RequestWith(ctx, k.link.Client)
	if err != nil {
		return nil, source.Explain(err)
	}
	if id, want := nullable.OrEmpty(resp.ClusterID), k.link.Mirror.SourceClusterID; id != want {
		return nil, fmt.Errorf("the source has the cluster id %q instead of %q", id, want)
	}
	return resp.Topics, nil
}

func (k *kafkaSource) probe(ctx context.Context) (bool, error) {
	if k.hasGroups.Load() {
		_, err := k.metadata(ctx)
		return true, err
	}
	topics, err := k.metadata(ctx, offsetsTopic)
	if err != nil {
		return false, err
	}
	exists := len(topics) == 1 && topics[0].ErrorCode == 0
	if !exists { // some sources hide the topic
		groups, err := k.list(ctx)
		exists = len(groups) > 0
		if !exists && err != nil {
			return false, err
		}
	}
	k.hasGroups.CompareAndSwap(false, exists)
	return exists, nil
}

func (k *kafkaSource) list(ctx context.Context) (groups map[position.ID]listed, failure error) {
	groups = map[position.ID]listed{}
	for _, shard := range k.link.Client.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		if shard.Err != nil {
			failure = shard.Err
			continue
		}
		resp := shard.Resp.(*kmsg.ListGroupsResponse)
		failure = cmp.Or(failure, kerr.ErrorForCode(resp.ErrorCode))
		for _, g := range resp.Groups {
			groups[position.ID{Name: g.Group, Share: strings.EqualFold(g.GroupType, "share")}] = listed{
				members:    !slices.Contains([]string{"", "Empty", "Dead"}, g.GroupState),
				opaque:     g.GroupState == "" || g.ProtocolType == "",
				hasConfigs: g.GroupType != "" && !strings.EqualFold(g.GroupType, "classic"),
			}
		}
	}
	if failure != nil {
		return groups, fmt.Errorf("list the source's groups: %w", source.Explain(failure))
	}
	return groups, nil
}

func (k *kafkaSource) ends(ctx context.Context, topics []*state.Topic) (offsets, map[string]bool, error) {
	ends, failure := source.EndOffsets(ctx, k.link.Client, k.link.Mirror, topics)
	if failure == nil {
		return ends, nil, nil
	}
	// A partition without a leader still takes positions. One of another topic or cluster does not.
	names, ids := make([]string, len(topics)), map[string]protocol.TopicID{}
	for n, t := range topics {
		names[n], ids[t.Name] = t.Name, t.SourceID
	}
	found, err := k.metadata(ctx, names...)
	gone := map[string]bool{}
	for _, t := range found {
		name, id := nullable.OrEmpty(t.Topic), protocol.TopicID(t.TopicID)
		replaced := !ids[name].IsZero() && !id.IsZero() && id != ids[name]
		gone[name] = replaced || t.ErrorCode == kerr.UnknownTopicOrPartition.Code
	}
	return ends, gone, err
}

func (k *kafkaSource) configs(ctx context.Context, groups []string) map[string]described {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range groups {
		req.Resources = append(req.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name})
	}
	resp, err := req.RequestWith(ctx, k.link.Client)
	all := map[string]described{}
	for _, name := range groups {
		all[name] = described{err: cmp.Or(err, errNoAnswer)}
	}
	if err != nil {
		return all
	}
	for _, r := range resp.Resources {
		d := described{configs: map[string]string{}, err: kerr.ErrorForCode(r.ErrorCode)}
		for _, c := range r.Configs {
			if c.Source == kmsg.ConfigSourceGroupConfig {
				d.configs[c.Name] = nullable.OrEmpty(c.Value)
			}
		}
		all[r.ResourceName] = d
	}
	return all
}
