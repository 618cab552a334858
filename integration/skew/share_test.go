//go:build skew

package skew

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// An upgraded cluster refuses share groups, and writes nothing for them, until it is finalized. Then a
// share group reads what the first release has stored.
func TestShareGroupsComeWithFinalization(t *testing.T) {
	const topic, group = "jobs", "workers"
	old := past(t, firstRelease)
	now := present(t, old)
	n := newNode(t)
	n.start(old)
	n.fill(topic)
	n.stop()
	n.start(now)
	n.awaitClock()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cl := n.client()
	defer cl.Close()
	join := &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: "m", SubscribedTopicNames: []string{topic}}
	resp, err := join.RequestWith(ctx, cl.SeedBrokers()[0])
	if err != nil || resp.ErrorCode != kerr.UnsupportedVersion.Code {
		t.Fatalf("a join before finalization: %+v, %v", resp, err)
	}
	if topics, err := kadm.NewClient(cl).ListTopicsWithInternal(ctx); err != nil || topics.Has("__share_group_state") {
		t.Fatalf("topics before finalization: %v, %v", topics.Names(), err)
	}

	n.ottla(now, 0, "share.version", "cluster", "finalize")
	n.awaitLevel(now.level)
	n.ottla(now, 0, "", "config", "set", "group/"+group, "share.auto.offset.reset=earliest")
	consumer := n.client(kgo.ShareGroup(group), kgo.ConsumeTopics(topic))
	defer consumer.Close()
	for keys := map[string]bool{}; len(keys) < 30; {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("after %d records: %v", len(keys), err)
		}
		for r := range fetches.RecordsAll() {
			keys[string(r.Key)] = true
		}
	}
}
