package replica

import (
	"sync"

	"ottla/protocol"
	"ottla/protocol/peer"
)

// A truncation waits for a checkpoint of all logs in its directory, and concurrent truncations share one.
// So a link runs more of them at a time the more partitions it follows. A broker that has stepped aside runs the most:
// it has just lost its leaderships, each truncation may take it seconds, and the cluster may need it back.
const (
	followsPerTruncator = 100
	maxTruncators       = 16
)

// truncations are those of one response that run in the background.
type truncations struct {
	isLive bool // the session has a real connection; a simulated one cannot replay goroutines

	started map[protocol.TopicIDPartition]bool
	running sync.WaitGroup
}

// apply applies one partition's response, but may leave a truncation running. A partition's responses keep their order.
func (t *truncations) apply(l *leaderLink, o *peer.PartitionResponse) {
	if t.started[o.TopicIDPartition] {
		t.wait()
	}
	limit := min(int(l.partitions.Load())/followsPerTruncator, maxTruncators)
	onlyTruncates := o.DivergingEpoch >= 0 && o.ErrorCode == 0 && o.Restart == nil && len(o.Records) == 0
	if onlyTruncates && t.isLive && l.manager.newest.Load().Unfit(l.manager.o.Broker) != nil {
		limit = maxTruncators
	}
	if !onlyTruncates || limit < 2 {
		l.apply(o)
		return
	}
	if t.started == nil {
		t.started = map[protocol.TopicIDPartition]bool{}
	}
	t.started[o.TopicIDPartition] = true
	own := *o
	t.running.Go(func() { l.apply(&own) })
	if len(t.started) >= limit {
		t.wait()
	}
}

func (t *truncations) wait() {
	t.running.Wait()
	t.started = nil
}
