package session

import (
	"testing"
	"time"

	"ottla/protocol"
)

func TestAnAbandonedSessionLetsGoOfItsPartitionsSources(t *testing.T) {
	c, now := NewCache(Options{Slots: 3, MaxPartitions: 3}), time.Now()
	open := func(at time.Time) *session {
		s := c.create(protocol.Principal{}, []Partition{{Topic: "t"}}, false, false, at)
		s.partitions.slots[0].Idle.Source = t
		return s
	}
	abandoned, waiting := open(now), open(now)
	c.release(abandoned)
	open(now.Add(sweepInterval))
	if abandoned.partitions.slots[0].Idle.Source != nil {
		t.Error("the abandoned session keeps its note")
	}
	if waiting.partitions.slots[0].Idle.Source == nil {
		t.Error("the cache has changed a session that a request owns")
	}
}
