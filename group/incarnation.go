package group

import (
	"fmt"
	"maps"
	"strings"
)

// incarnations tells a group from an earlier one with the same id, which Kafka's records do not. A group gets its
// number when it is first explained, and loses it when it is deleted. The numbers are only in memory.
type incarnations struct {
	byGroup map[string]int64
	last    int64
}

func (s *Shard) incarnation(group string) string {
	all := &s.incarnations
	if all.byGroup == nil {
		all.byGroup = map[string]int64{}
	}
	if all.byGroup[group] == 0 {
		all.last++
		all.byGroup[strings.Clone(group)] = all.last
	}
	return fmt.Sprintf("%x-%x", s.loadedAt.UnixNano(), all.byGroup[group])
}

// pruneIncarnations forgets the groups that have ended without a tombstone, such as those that never had a record.
func (s *Shard) pruneIncarnations() {
	maps.DeleteFunc(s.incarnations.byGroup, func(group string, _ int64) bool { return !s.typeOf(group).Has(group) })
}
