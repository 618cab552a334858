package groupadmin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
)

// DescribeGroups returns the members and the lag of listed groups, in the same order. The error of
// one group is in its Error method. The groups share the requests for offsets.
func DescribeGroups(ctx context.Context, cl *kgo.Client, listed ...ListedGroup) []*Group {
	groups := make([]*Group, len(listed))
	shares := make([]kadm.ShareOffsets, len(listed))
	var committing []string
	var requests sync.WaitGroup
	for i, l := range listed {
		if l.Type != "share" {
			committing = append(committing, l.Group)
		}
		requests.Go(func() {
			if groups[i] = DescribeMembers(ctx, cl, l); l.Type == "share" && groups[i].DescribeErr == nil {
				shares[i], groups[i].FetchErr = shareOffsets(ctx, cl, l.Group)
			}
		})
	}
	fetched := kadm.NewClient(cl).FetchManyOffsets(ctx, committing...)
	requests.Wait()

	commits, topics := make([]kadm.OffsetResponses, len(listed)), map[string]bool{}
	for i, g := range groups {
		if commits[i] = asCommits(shares[i]); g.Type != "share" {
			commits[i], g.FetchErr = fetched[g.Group].Fetched, fetched[g.Group].Err
		}
		g.addUncommitted(&commits[i])
		for topic := range commits[i] {
			topics[topic] = true
		}
	}
	starts, ends, err := listBounds(ctx, cl, slices.Collect(maps.Keys(topics)))
	for i, g := range groups {
		if g.Error() == nil {
			g.FetchErr = err
			g.setLag(commits[i], shares[i], starts, ends)
			dropNotes(g.Lag)
		}
	}
	return groups
}

// asCommits presents the start offsets of a share group as committed offsets.
func asCommits(starts kadm.ShareOffsets) (commits kadm.OffsetResponses) {
	for topic, partitions := range starts {
		for p, s := range partitions {
			offset := kadm.Offset{Topic: topic, Partition: p, At: s.StartOffset, LeaderEpoch: -1}
			commits.Add(kadm.OffsetResponse{Offset: offset, Err: s.Err})
		}
	}
	return commits
}

// addUncommitted adds the assigned partitions that have no committed offset.
func (g *Group) addUncommitted(commits *kadm.OffsetResponses) {
	for _, partitions := range g.Assigned {
		partitions.Each(func(topic string, p int32) {
			if _, ok := commits.Lookup(topic, p); !ok {
				commits.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: topic, Partition: p, At: -1, LeaderEpoch: -1}})
			}
		})
	}
}

// listBounds lists the start and end offsets of topics. It leaves out the topics that the caller may
// not describe and the partitions whose leader does not answer, so their lag is unknown.
func listBounds(ctx context.Context, cl *kgo.Client, topics []string) (starts, ends kadm.ListedOffsets, _ error) {
	if len(topics) == 0 {
		return nil, nil, nil
	}
	resp, err := admin.MetadataRequest(topics...).RequestWith(ctx, cl)
	if err != nil {
		return nil, nil, err
	}
	var visible []string
	for _, t := range resp.Topics {
		if t.ErrorCode == 0 && t.Topic != nil {
			visible = append(visible, *t.Topic)
		}
	}
	if len(visible) == 0 {
		return nil, nil, nil
	}
	adm := kadm.NewClient(cl)
	starts, startErr := adm.ListStartOffsets(ctx, visible...)
	ends, endErr := adm.ListEndOffsets(ctx, visible...)
	for _, err := range []error{startErr, endErr} {
		if _, partial := errors.AsType[*kadm.ShardErrors](err); err != nil && !partial {
			return nil, nil, err
		}
	}
	return starts, ends, nil
}

func (g *Group) setLag(commits kadm.OffsetResponses, shares kadm.ShareOffsets, starts, ends kadm.ListedOffsets) {
	g.Lag = kadm.CalculateGroupLagWithStartOffsets(kadm.DescribedGroup{Group: g.Group}, commits, starts, ends)
	if g.Type == "share" {
		// Records after the start offset may be finished, so only the coordinator knows the lag.
		for topic, partitions := range g.Lag {
			for p, row := range partitions {
				if row.Lag = -1; row.Commit.At >= 0 {
					row.Lag = shares[topic][p].Lag
				}
				partitions[p] = row
			}
		}
	}
	for n, partitions := range g.Assigned {
		partitions.Each(func(topic string, p int32) {
			row := g.Lag[topic][p]
			row.Member = &g.Members[n]
			g.Lag[topic][p] = row
			// A task's number can exceed the partitions of one of its input topics.
			if _, exists := ends.Lookup(topic, p); !exists && row.Commit.At < 0 && len(ends[topic]) > 0 {
				delete(g.Lag[topic], p)
			}
		})
	}
}

// GroupConfigs returns the configs that a group sets, and those together with the defaults.
func GroupConfigs(ctx context.Context, cl *kgo.Client, group string) (set, all map[string]string, _ error) {
	set, all, err := admin.ReadConfigs(ctx, cl, kmsg.ConfigResourceTypeGroupConfig, group)
	return set, all, admin.ToDescribeConfigs.Group(group).Cannot("read the configs of group", err, "")
}
