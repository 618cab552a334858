package console

import (
	"cmp"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
)

// groupsPerRequest keeps a request for the offsets of many groups, and its response, small.
const groupsPerRequest = 500

// topicConsumer is a group that has offsets or assigned partitions in a topic.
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

// showTopicConsumers has to describe all groups, because Kafka has no request by topic. So it shows the lag
// that each group's own page does.
func showTopicConsumers(r *request, t *topicLayout) error {
	r.readRemoteSizes(t.Partitions) // for the badge
	groups, err := groupadmin.ListGroups(r.ctx, r.client, nil, nil)
	if err = r.tolerate(err); err != nil {
		return err
	}
	var consumers []*topicConsumer
	for some := range slices.Chunk(groups, groupsPerRequest) {
		for i, g := range groupadmin.DescribeGroups(r.ctx, r.client, some...) {
			// A group may have been deleted since the listing, or be one that the user may list but not describe.
			if failure := g.Error(); !denied(failure) && !errors.Is(failure, kerr.GroupIDNotFound) {
				err = cmp.Or(err, failure)
			}
			c := &topicConsumer{ListedGroup: some[i]}
			for _, p := range g.Lag[t.Name] {
				c.add(p.Lag)
			}
			if c.Partitions > 0 {
				consumers = append(consumers, c)
			}
		}
	}
	refreshSeconds := 10
	if len(groups) > groupsPerRequest {
		refreshSeconds = 60
	}
	rows, pages := paginate(r, sorted(r, consumers, consumerColumns()))
	return r.render(topicPage(t, "topic_consumers", topicPath+"/consumers", struct {
		Topic          *topicLayout
		Rows           []*topicConsumer
		Pager          pager
		Unread         *problem
		RefreshSeconds int
	}{t, rows, pages, r.problemOf(admin.Cannot("read the offsets of all groups", err, "")), refreshSeconds}))
}
