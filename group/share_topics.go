package group

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/runtime"
)

// ShareGroupsOf finds the share groups in one partition of Topic that consume each of the sorted topic
// names. It calls done once, from any goroutine, when all that the answer rests on is committed. It fails
// unless this broker leads the partition and has loaded it.
func (c *Coordinator) ShareGroupsOf(shard int32, topics []string, done func(map[string][]string, error)) {
	risk := c.restoreRisk(slices.ContainsFunc(topics, c.isUnknown))
	if risk == (restoreRisk{}) {
		c.readShareGroups(shard, topics, done)
		return
	}
	fail := func(err error) { done(nil, err) }
	c.afterRestores(shard, risk, func(s *Shard) bool { return s.shares.HasTrashed() }, func(stale bool) {
		if stale {
			fail(kerr.CoordinatorNotAvailable)
			return
		}
		c.readShareGroups(shard, topics, done)
	}, fail)
}

func (c *Coordinator) readShareGroups(shard int32, topics []string, done func(map[string][]string, error)) {
	fail := func(err error) { done(nil, err) }
	c.shards.Write(shard, func(s *Shard, _ time.Time) runtime.Effects {
		if len(s.shadowed) > 0 {
			fail(kerr.CoordinatorLoadInProgress)
			return runtime.Effects{}
		}
		groups := s.shares.Consuming(topics)
		return runtime.Effects{Ordered: true, Failed: fail, Committed: func() { done(groups, nil) }}
	}, fail)
}
