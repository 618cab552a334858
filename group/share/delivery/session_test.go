package delivery

import (
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
	"ottla/protocol/sharefetch"
)

func newSessions(maxPartitions int) *sessions {
	return &sessions{maxSessions: 10, maxPartitions: maxPartitions, byMember: map[sessionKey]*session{}}
}

func fetchRequest(user string, epoch int32, added, forgotten []int32) *sharefetch.Request {
	partitions := func(indexes []int32) (all []protocol.TopicIDPartition) {
		for _, i := range indexes {
			all = append(all, protocol.TopicIDPartition{Partition: i})
		}
		return all
	}
	return &sharefetch.Request{
		Group: "g", Member: "m", Epoch: epoch, Principal: protocol.Principal{Type: "User", Name: user},
		Fetch: &sharefetch.Fetch{Added: partitions(added), Forgotten: partitions(forgotten)},
	}
}

func mustEnter(t *testing.T, c *sessions, req *sharefetch.Request) entered {
	t.Helper()
	e, err := c.enter(req, nil, 1)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func TestAnotherPrincipalCannotUseReplaceOrCloseASession(t *testing.T) {
	c := newSessions(10)
	mustEnter(t, c, fetchRequest("alice", 0, nil, nil))
	for _, epoch := range []int32{1, sharefetch.OpenEpoch, sharefetch.CloseEpoch} {
		_, err := c.enter(fetchRequest("mallory", epoch, nil, nil), nil, 1)
		if !errors.Is(err, kerr.ShareSessionNotFound) {
			t.Errorf("epoch %d: %v", epoch, err)
		}
	}
	mustEnter(t, c, fetchRequest("alice", 1, nil, nil))
}

func TestSessionsHoldALimitedNumberOfPartitions(t *testing.T) {
	c := newSessions(3)
	mustEnter(t, c, fetchRequest("u", 0, []int32{0, 1, 1}, nil))
	_, err := c.enter(fetchRequest("u", 1, []int32{2, 3}, nil), nil, 1)
	if !errors.Is(err, kerr.ShareSessionLimitReached) {
		t.Fatal(err)
	}
	e := mustEnter(t, c, fetchRequest("u", 1, []int32{2}, []int32{0})) // the refusal changed nothing
	if len(e.partitions) != 2 || e.partitions[0].Partition != 1 || e.partitions[1].Partition != 2 {
		t.Fatalf("%+v", e.partitions)
	}
	if _, removed := c.remove(e.session); !removed || c.partitions != 0 {
		t.Fatalf("%d partitions are still counted", c.partitions)
	}
}

func TestSessionEpochWrapsToOne(t *testing.T) {
	c := newSessions(1)
	mustEnter(t, c, fetchRequest("u", 0, nil, nil)).epoch = math.MaxInt32
	mustEnter(t, c, fetchRequest("u", math.MaxInt32, nil, nil))
	mustEnter(t, c, fetchRequest("u", 1, nil, nil))
}

func TestReplacedSessionIsNotClosedByItsOldConnection(t *testing.T) {
	c := newSessions(10)
	old := mustEnter(t, c, fetchRequest("u", 0, []int32{0}, nil))
	mustEnter(t, c, fetchRequest("u", 0, []int32{0}, nil))
	if _, removed := c.remove(old.session); removed || c.count() != 1 || c.partitions != 1 {
		t.Fatalf("removed: %t; %d sessions with %d partitions", removed, c.count(), c.partitions)
	}
}

func TestGroupsThatFillTheCacheLeaveSpaceForOthers(t *testing.T) {
	for name, limits := range map[string][2]int{"sessions": {320, 1000}, "partitions": {1000, 320}} {
		c := newSessions(limits[1])
		c.maxSessions = limits[0]
		open := func(group string) error {
			req := fetchRequest("u", 0, []int32{0}, nil)
			req.Group = group
			_, err := c.enter(req, nil, 1)
			return err
		}
		leaked := 0
		for open(fmt.Sprint("leak-", leaked)) == nil {
			leaked++
		}
		if err := open("jobs"); leaked != 310 || err != nil {
			t.Errorf("%s: after %d leaked ones, another group gets %v", name, leaked, err)
		}
	}
}

func TestThePartitionLimitStopsTheGroupThatHoldsThePartitions(t *testing.T) {
	c := newSessions(320)
	c.maxSessions = 1000
	open := func(group, member string, partitions int) error {
		indexes := make([]int32, partitions)
		for i := range indexes {
			indexes[i] = int32(i)
		}
		req := fetchRequest("u", 0, indexes, nil)
		req.Group, req.Member = group, member
		_, err := c.enter(req, nil, 1)
		return err
	}
	err := open("wide", "a", 290)
	for i := range 25 {
		err = errors.Join(err, open("narrow", fmt.Sprint(i), 1))
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := open("wide", "b", 1); !errors.Is(err, kerr.ShareSessionLimitReached) {
		t.Errorf("the group with most partitions gets %v", err)
	}
}
