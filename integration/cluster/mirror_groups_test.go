package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
)

// newGroupsRig has 20 records in the source's topic t. The target has further properties KEY, VALUE, ...
func newGroupsRig(t *testing.T, targetNodes int, properties ...string) *mirrorRig {
	r := newMirrorRig(t, 1, targetNodes, func(r *mirrorRig) {
		r.source.configure = func(c *ottla.Config) {
			c.Properties = map[string]string{
				"offsets.topic.num.partitions": "3", "share.coordinator.state.topic.num.partitions": "1",
				"transaction.state.log.num.partitions": "1", "group.initial.rebalance.delay.ms": "0",
			}
		}
		r.target.configure = func(c *ottla.Config) {
			r.source.configure(c)
			for pair := range slices.Chunk(properties, 2) {
				c.Properties[pair[0]] = pair[1]
			}
		}
	})
	r.source.createTopic("t", 1)
	r.source.fill(r.source.all, "t", 0, 20)
	return r
}

// consumeNext has a group start at an offset of t, commit that record, and leave.
func (s *mirrorSide) consumeNext(group string, want int64, opts ...kgo.Opt) {
	s.t.Helper()
	cl := s.all.client(s.t, append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())...)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	fetches := cl.PollRecords(ctx, 1)
	if err := errors.Join(fetches.Err(), cl.CommitRecords(ctx, fetches.Records()...)); err != nil {
		s.t.Fatal(err)
	}
	if got := fetches.Records()[0].Offset; got != want {
		s.t.Fatalf("group %s starts at offset %d, want %d", group, got, want)
	}
}

func (s *mirrorSide) resetGroup(group string, offset int64) {
	s.t.Helper()
	offsets := kadm.Offsets{"t": {0: {Topic: "t", At: offset, Metadata: "note"}}}
	if err := s.all.admin(s.t).CommitAllOffsets(s.t.Context(), group, offsets); err != nil {
		s.t.Fatal(err)
	}
}

// askOffset asks the first node as a consumer with assign() does.
func (s *mirrorSide) askOffset(group string) kmsg.OffsetFetchResponseTopicPartition {
	s.t.Helper()
	resp := s.nodes[0].ask(s.t, &kmsg.OffsetFetchRequest{
		Group: group, RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}},
	}, 7).(*kmsg.OffsetFetchResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		s.t.Fatal(err)
	}
	return resp.Topics[0].Partitions[0]
}

func (r *mirrorRig) awaitGroupWarning(text string) {
	r.t.Helper()
	r.await(text, func(m api.Mirror) bool {
		return slices.ContainsFunc(m.Warnings, func(f api.Finding) bool { return strings.Contains(f.Text, text) })
	})
}

func TestMirroredGroupsMoveWithoutAPauseAndStayMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newGroupsRig(t, 3)
		r.create()
		r.target.consumeNext("local", 0)
		topics, err := r.source.all.admin(t).ListTopicsWithInternal(t.Context())
		if err != nil || topics.Has("__consumer_offsets") {
			t.Fatalf("the source has the topics %v: %v", topics.Names(), err)
		}
		protocols := map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}}
		for group, opts := range protocols {
			r.source.resetGroup(group, 3)
			r.source.consumeNext(group, 3, opts...)
			r.target.consumeNext(group, 4, opts...)
			r.source.resetGroup(group, 15)
		}
		r.source.resetGroup("standby", 12)
		r.target.restart(0, 1, 2)
		r.await("two groups have moved", func(m api.Mirror) bool {
			return slices.EqualFunc(m.Groups, []api.GroupState{api.GroupMoved, api.GroupMoved, api.GroupCopied},
				func(g api.Group, want api.GroupState) bool { return g.State == want })
		})
		for group, opts := range protocols {
			r.target.consumeNext(group, 5, opts...)
		}
		r.source.resetGroup("standby", 8)
		time.Sleep(5 * time.Second)
		r.setReachable(false)
		began := time.Now()
		if r.target.consumeNext("standby", 8); time.Since(began) > 10*time.Second {
			t.Errorf("without the source the group took %v to start", time.Since(began))
		}
	})
}

func TestMirroredGroupsWaitForTheSourcesTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newGroupsRig(t, 1)
		r.source.resetGroup("g-assign", 2)
		r.source.resetGroup("unselected", 2)
		r.must(r.creation(state.Settings{Groups: "g.*"}))
		r.awaitCaughtUp()
		r.source.fill(r.source.all, "t", 20, 22)
		r.source.resetGroup("g-assign", 22)
		if got := r.target.askOffset("g-assign"); got.Offset != 22 || got.LeaderEpoch != -1 || *got.Metadata != "note" {
			t.Errorf("got %+v", got)
		}
		same(t, "offset of an unselected group", r.target.askOffset("unselected").Offset, int64(-1))

		id, epoch, err := r.source.all.client(t, kgo.TransactionalID("x")).ProducerID(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		r.source.nodes[0].ask(t, &kmsg.TxnOffsetCommitRequest{
			TransactionalID: "x", Group: "g", ProducerID: id, ProducerEpoch: epoch, Generation: -1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{
				{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 7}}},
			},
		}, 5)
		same(t, "error while pending", r.target.askOffset("g").ErrorCode, kerr.UnstableOffsetCommit.Code)
		end := &kmsg.EndTxnRequest{TransactionalID: "x", ProducerID: id, ProducerEpoch: epoch, Commit: true}
		r.source.nodes[0].ask(t, end, 5)
		r.target.consumeNext("g", 7)

		r.must(api.Request{Op: api.Promote})
		r.source.resetGroup("g-assign", 9)
		same(t, "offset after the promotion", r.target.askOffset("g-assign").Offset, int64(9))
	})
}

func (s *mirrorSide) expectQueueAt(queue string, want int64) {
	s.t.Helper()
	described, err := s.all.admin(s.t).DescribeShareGroupOffsets(s.t.Context(), queue)
	if got := described[queue].Offsets["t"][0]; err != nil || got.StartOffset != want {
		s.t.Fatalf("queue %s is at %+v, want %d: %v", queue, got, want, err)
	}
}

func TestMirroredGroupsIncludeQueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newGroupsRig(t, 1)
		r.source.all.createQueue(t, groupadmin.QueueSpec{Name: "standby", Topic: "t"}, "ottla.share.ttl.ms=3600000",
			"ottla.sqs.move.cancel=x")
		r.create()
		r.source.all.finishJobs(t, "standby", 5, kgo.AckAccept)
		r.awaitGroupWarning("not copied: ottla.sqs.move.cancel.")

		r.source.all.createQueue(t, groupadmin.QueueSpec{Name: "moving", Topic: "t"})
		r.source.all.finishJobs(t, "moving", 3, kgo.AckAccept)
		r.target.all.finishJobs(t, "moving", 1, kgo.AckAccept)
		r.source.all.finishJobs(t, "moving", 9, kgo.AckAccept)
		time.Sleep(5 * time.Second)
		r.target.expectQueueAt("moving", 4)

		r.source.stopAll(0)
		r.must(api.Request{Op: api.Promote, Force: true})
		r.target.all.finishJobs(t, "standby", 1, kgo.AckReject)
		time.Sleep(5 * time.Second)
		r.awaitGroupWarning("not copied: ottla.sqs.move.cancel.")
		r.target.expectQueueAt("standby", 6)
		r.target.all.expectEndOffset(t, "dlq.standby", 1)
	})
}

func TestMirroredGroupsGetNoRightsOfTheBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newGroupsRig(t, 1, "super.users", "User:ANONYMOUS",
			"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
		queue := groupadmin.QueueSpec{Name: "q", Topic: "t"}
		r.source.all.createQueue(t, queue)
		r.create()
		r.awaitGroupWarning("without its owner's rights")
		r.must(api.Request{Op: api.Promote})
		r.target.all.finishJobs(t, "q", 1, kgo.AckReject)
		time.Sleep(5 * time.Second)
		r.target.all.expectEndOffset(t, "dlq.q", 0)
		r.target.all.createQueue(t, queue)
		time.Sleep(35 * time.Second)
		r.target.all.expectEndOffset(t, "dlq.q", 1)
	})
}

func TestMirroredQueuesMoveWithTheirFirstSQSReceive(t *testing.T) {
	t.Parallel()
	source, target := startProcesses(t, bothRoles).nodes[0], startProcesses(t, bothRoles, bothRoles).nodes[0]
	finish := func(p *process, want string) {
		t.Helper()
		handles := p.pollJobs(t, 1, func() {})
		if handles[want] == "" {
			t.Fatalf("received %v, want %s", handles, want)
		}
		p.callJobs(t, "DeleteMessage", handles[want])
	}
	source.mustRun(t, "queue", "create", "jobs", "--partitions", "1")
	for _, body := range []string{"a", "b", "c"} {
		source.callJobs(t, "SendMessage", `"MessageBody":"`+body+`"`)
	}
	target.mustRun(t, "cluster", "health", "--wait", "1m")
	target.mustRun(t, "mirror", "create", "old", "--from", source.kafka)
	target.mustRun(t, "mirror", "status", "old", "--wait", "1m")
	finish(source, "a")
	finish(target, "b")
	source.callJobs(t, "PurgeQueue", `"QueueUrl":"jobs"`)
	target.mustRun(t, "mirror", "status", "old", "--wait", "1m")
	finish(target, "c")
}
