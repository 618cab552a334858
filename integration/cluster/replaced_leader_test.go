package cluster

// A leader that has not heard of its successor lacks the newest records. If it told a consumer that these do not exist,
// the consumer would reset its position and process records twice.

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/vfs"
	"ottla/protocol"
)

// fetchError fetches from topic t. An epoch of -1 is none.
func (n *node) fetchError(t *testing.T, offset int64, currentEpoch, lastEpoch int32) error {
	t.Helper()
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.CurrentLeaderEpoch, p.LastFetchedEpoch = offset, currentEpoch, lastEpoch
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return kerr.ErrorForCode(n.ask(t, req, 12).(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode)
}

// askAhead asks about positions that a log of under 20 records lacks. It returns the errors for a fetch offset, for a
// last fetched epoch, and for an epoch's end.
func (n *node) askAhead(t *testing.T) (offset, lastEpoch, epochEnd error) {
	t.Helper()
	p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	p.LeaderEpoch = 100
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{
		{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{p}},
	}
	return n.fetchError(t, 20, -1, -1), n.fetchError(t, 5, -1, 100),
		kerr.ErrorForCode(n.ask(t, req, 4).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0].ErrorCode)
}

func (n *node) expectOutOfRange(t *testing.T) {
	t.Helper()
	offset, lastEpoch, epochEnd := n.askAhead(t)
	if !errors.Is(offset, kerr.OffsetOutOfRange) || !errors.Is(lastEpoch, kerr.OffsetOutOfRange) || epochEnd != nil {
		t.Errorf("for records that no replica has: %v, %v, %v", offset, lastEpoch, epochEnd)
	}
}

func (n *node) expectNotLeader(t *testing.T) {
	t.Helper()
	offset, lastEpoch, epochEnd := n.askAhead(t)
	for _, err := range []error{offset, lastEpoch, epochEnd} {
		if !errors.Is(err, kerr.NotLeaderForPartition) {
			t.Errorf("for records that the successor may have: %v, %v, %v", offset, lastEpoch, epochEnd)
			return
		}
	}
}

func TestACutOffLeaderResetsNoConsumer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.form()
		n := c.nodes[0]
		if _, err := n.admin(t).CreateTopic(t.Context(), 1, 3, nil, "t"); err != nil {
			t.Fatal(err)
		}
		c.fill(n, "t", 0, 10)
		time.Sleep(5 * time.Second) // all three vote
		at := int(c.partition(n, "t").Leader) - 1
		old, other := c.nodes[at], c.nodes[(at+1)%3]
		old.expectOutOfRange(t)
		c.isolate(at)
		time.Sleep(5 * time.Second)
		c.fill(other, "t", 10, 30)
		old.expectNotLeader(t)
		c.heal()
		time.Sleep(10 * time.Second)
		c.expect(n, "t", 30)
	})
}

// A slow disk delays a node's metadata but not its heartbeats, so its session says nothing about its leaderships.
func TestALeaderWithLateMetadataResetsNoConsumer(t *testing.T) {
	for name, delay := range map[string]time.Duration{
		"it catches up during the request": 500 * time.Millisecond,
		"it stays behind":                  5 * time.Second,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				disk := vfs.NewFaulty(c.disks[2])
				c.disks[2] = disk
				c.form()
				time.Sleep(5 * time.Second) // all three vote
				n, old := c.nodes[0], c.nodes[2]
				c.placedTopic("t", 3, 1, 2)
				c.fill(n, "t", 0, 10)
				old.expectOutOfRange(t)

				healed := time.Now().Add(delay)
				disk.Set(vfs.Rule{
					Ops: vfs.OpSync, Path: protocol.MetadataTopic, Before: func() { time.Sleep(time.Until(healed)) },
				})
				c.reassign(n, "t", 1, 2)
				old.expectNotLeader(t)

				time.Sleep(10 * time.Second)
				c.fill(n, "t", 10, 15)
				n.expectOutOfRange(t)
				c.expect(n, "t", 15)
			})
		})
	}
}

// A client that sends no leader epoch may take a follower for the leader.
func TestAFormerLeaderResetsNoConsumerWithoutAnEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.form()
		n := c.nodes[0]
		c.placedTopic("t", 3, 1, 2)
		c.fill(n, "t", 0, 10)
		c.reassign(n, "t", 1, 2, 3)
		if _, err := n.admin(t).ElectLeaders(t.Context(), kadm.ElectPreferredReplica, nil); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		c.nodes[2].expectNotLeader(t)
		epoch := c.partition(n, "t").LeaderEpoch
		if err := c.nodes[2].fetchError(t, 20, epoch, -1); !errors.Is(err, kerr.OffsetOutOfRange) {
			t.Errorf("with the current epoch: %v", err)
		}
		n.expectOutOfRange(t)
	})
}
