package groups

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/nullable"
	"ottla/internal/meta/mirror/position"
	"ottla/protocol"
)

// fetched is a group's positions at the source, without topic ids.
type fetched struct {
	positions position.Set
	pending   []protocol.TopicPartition // in a transaction
	err       error
}

func newFetched(code int16) fetched {
	f := fetched{positions: position.Set{}}
	if code != kerr.GroupIDNotFound.Code && code != kerr.InvalidGroupID.Code {
		f.err = kerr.ErrorForCode(code)
	}
	return f
}

func (f *fetched) add(tp protocol.TopicPartition, p position.Position, code int16) {
	switch code {
	case 0:
		f.positions[tp] = p
	case kerr.UnstableOffsetCommit.Code:
		f.pending = append(f.pending, tp)
	case kerr.UnknownTopicOrPartition.Code, kerr.UnknownTopicID.Code, kerr.TopicAuthorizationFailed.Code:
		// If the topic is the mirror's, the copier reports this.
	default:
		f.err = kerr.ErrorForCode(code)
	}
}

func (k *kafkaSource) positions(
	ctx context.Context, ids []position.ID, partitions []protocol.TopicPartition, stable bool,
) map[position.ID]fetched {
	all := map[position.ID]fetched{}
	commits, starts := kmsg.NewPtrOffsetFetchRequest(), kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	commits.RequireStable = stable
	for _, id := range ids {
		if all[id] = (fetched{err: errNoAnswer}); id.Share {
			starts.Groups = append(starts.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: id.Name})
		} else {
			g := kmsg.OffsetFetchRequestGroup{Group: id.Name, MemberEpoch: -1, Topics: byTopic(partitions)}
			g.UnknownTags.Set(position.StoredTag, nil)
			commits.Groups = append(commits.Groups, g)
		}
	}
	if len(commits.Groups) > 0 {
		k.fetchCommits(ctx, commits, all)
	}
	if len(starts.Groups) > 0 {
		k.fetchStarts(ctx, starts, all)
	}
	return all
}

func byTopic(partitions []protocol.TopicPartition) (topics []kmsg.OffsetFetchRequestGroupTopic) {
	indexes := map[string][]int32{}
	for _, tp := range partitions {
		indexes[tp.Topic] = append(indexes[tp.Topic], tp.Partition)
	}
	for name, list := range indexes {
		slices.Sort(list)
		topics = append(topics, kmsg.OffsetFetchRequestGroupTopic{Topic: name, Partitions: slices.Compact(list)})
	}
	return topics
}

func (k *kafkaSource) fetchCommits(ctx context.Context, req *kmsg.OffsetFetchRequest, into map[position.ID]fetched) {
	for _, shard := range k.link.Client.RequestSharded(ctx, req) {
		if shard.Err != nil {
			asked := shard.Req.(*kmsg.OffsetFetchRequest)
			for _, g := range asked.Groups {
				into[position.ID{Name: g.Group}] = fetched{err: shard.Err}
			}
			if len(asked.Groups) == 0 { // before version 8
				into[position.ID{Name: asked.Group}] = fetched{err: shard.Err}
			}
			continue
		}
		for _, g := range shard.Resp.(*kmsg.OffsetFetchResponse).Groups {
			into[position.ID{Name: g.Group}] = commitsOf(g)
		}
	}
}

func commitsOf(g kmsg.OffsetFetchResponseGroup) fetched {
	f := newFetched(g.ErrorCode)
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			if p.Offset >= 0 || p.ErrorCode != 0 {
				f.add(protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition},
					position.Position{Offset: protocol.Offset(p.Offset), Metadata: nullable.OrEmpty(p.Metadata)}, p.ErrorCode)
			}
		}
	}
	return f
}

func (k *kafkaSource) fetchStarts(
	ctx context.Context, req *kmsg.DescribeShareGroupOffsetsRequest, into map[position.ID]fetched,
) {
	for _, shard := range k.link.Client.RequestSharded(ctx, req) {
		if err := shard.Err; err != nil {
			if k.lacks(ctx, req.Key()) {
				err = kerr.UnsupportedVersion
			}
			for _, g := range shard.Req.(*kmsg.DescribeShareGroupOffsetsRequest).Groups {
				into[position.ID{Name: g.GroupID, Share: true}] = fetched{err: err}
			}
			continue
		}
		for _, g := range shard.Resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
			f := newFetched(g.ErrorCode)
			for _, t := range g.Topics {
				for _, p := range t.Partitions {
					f.add(protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition},
						position.Position{Offset: max(protocol.Offset(p.StartOffset), protocol.NoOffset)}, p.ErrorCode)
				}
			}
			into[position.ID{Name: g.GroupID, Share: true}] = f
		}
	}
}

// lacks reports whether the source says that it does not have an API.
func (k *kafkaSource) lacks(ctx context.Context, key int16) bool {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "ottla", "mirror"
	resp, err := req.RequestWith(ctx, k.link.Client)
	return err == nil && resp.ErrorCode == 0 &&
		!slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key })
}

// isFinal reports whether an error is an answer that a retry would not change.
func isFinal(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	return ok && !code.Retriable && code != kerr.UnknownServerError
}
