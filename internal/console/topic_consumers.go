package console

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
)

// groupsPerRequest keeps a request for the offsets of many groups, and its response, small.
const groupsPerRequest = 500

// topicConsumer is a group that has offsets for a topic.
type topicConsumer struct {
	groupadmin.ListedGroup
	Partitions int
	Lag        int64 // records; -1 if that of a partition is not known
}

// add counts a partition. lag is negative if it is not known.
func (c *topicConsumer) add(lag int64) {
	c.Partitions++
	if c.Lag += lag; lag < 0 || c.Lag < lag {
		c.Lag = -1
	}
}

// showTopicConsumers has to read the offsets of all groups: Kafka has no request by topic.
func showTopicConsumers(r *request, t *topicLayout) error {
	r.readRemoteSizes(t.Partitions) // for the badge
	groups, err := groupadmin.ListGroups(r.ctx, r.client, nil, nil)
	if err = r.tolerate(err); err != nil {
		return err
	}
	r.readOffsets(t.Partitions, 0)
	consumers, byCoordinator := make([]*topicConsumer, len(groups)), map[int32][]*topicConsumer{}
	for i, g := range groups {
		consumers[i] = &topicConsumer{ListedGroup: g}
		byCoordinator[g.Coordinator] = append(byCoordinator[g.Coordinator], consumers[i])
	}
	var mu sync.Mutex
	askBrokers(r, byCoordinator, func(ctx context.Context, coordinator kmsg.Requestor, all []*topicConsumer) {
		for some := range slices.Chunk(all, groupsPerRequest) {
			failure := cmp.Or(t.readCommits(ctx, coordinator, some), t.readShareOffsets(ctx, coordinator, some))
			mu.Lock()
			err = cmp.Or(err, failure)
			mu.Unlock()
		}
	})
	consumers = slices.DeleteFunc(consumers, func(c *topicConsumer) bool { return c.Partitions == 0 })
	rows, pages := paginate(r, sorted(r, consumers, consumerColumns()))
	return r.render(topicPage(t, "topic_consumers", topicPath+"/consumers", struct {
		Topic  *topicLayout
		Rows   []*topicConsumer
		Pager  pager
		Unread *problem
	}{t, rows, pages, r.problemOf(admin.Cannot("read the offsets of all groups", err, ""))}))
}

// groupError ignores a group that the user may not describe, or that was deleted after the listing.
func groupError(code int16) error {
	if code == kerr.GroupAuthorizationFailed.Code || code == kerr.GroupIDNotFound.Code {
		return nil
	}
	return kerr.ErrorForCode(code)
}

func (t *topicLayout) readCommits(ctx context.Context, coordinator kmsg.Requestor, groups []*topicConsumer) error {
	req, byName := kmsg.NewPtrOffsetFetchRequest(), map[string]*topicConsumer{}
	for _, g := range groups {
		if g.Type != "share" {
			asked := kmsg.NewOffsetFetchRequestGroup()
			asked.Group, byName[g.Group] = g.Group, g
			req.Groups = append(req.Groups, asked)
		}
	}
	if len(req.Groups) == 0 {
		return nil
	}
	resp, err := req.RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	for _, g := range resp.Groups {
		err = cmp.Or(err, groupError(g.ErrorCode))
		for _, topic := range g.Topics {
			if topic.Topic != t.Name && topic.TopicID != t.ID || byName[g.Group] == nil {
				continue
			}
			for _, commit := range topic.Partitions {
				if commit.Offset >= 0 && int(commit.Partition) < len(t.Partitions) {
					byName[g.Group].add(t.Partitions[commit.Partition].lagAt(commit.Offset))
				}
			}
		}
	}
	return err
}

// lagAt is the lag of a group that has committed offset, or -1 if it is not known.
func (p *partitionLayout) lagAt(offset int64) int64 {
	if p.OffsetsErr != nil {
		return -1
	}
	return max(0, p.End-max(offset, p.Start))
}

func (t *topicLayout) readShareOffsets(ctx context.Context, coordinator kmsg.Requestor, groups []*topicConsumer) error {
	req, byName := kmsg.NewPtrDescribeShareGroupOffsetsRequest(), map[string]*topicConsumer{}
	for _, g := range groups {
		if g.Type == "share" {
			byName[g.Group] = g
			req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: g.Group})
		}
	}
	if len(req.Groups) == 0 {
		return nil
	}
	resp, err := req.RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	for _, g := range resp.Groups {
		err = cmp.Or(err, groupError(g.ErrorCode))
		for _, topic := range g.Topics {
			if topic.Topic != t.Name || byName[g.GroupID] == nil {
				continue
			}
			for _, p := range topic.Partitions {
				byName[g.GroupID].add(p.Lag)
			}
		}
	}
	return err
}
