package groupadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/protocol"
	"ottla/protocol/sharestatus"
)

// Queue is a share group with its configs and the state of its partitions.
type Queue struct {
	Name       string            `json:"name"`
	State      string            `json:"state"`
	Topics     []string          `json:"topics"`
	Members    []QueueMember     `json:"members"`
	Configs    map[string]string `json:"configs"` // those that the group sets
	Partitions []QueuePartition  `json:"partitions"`

	DeadLetterTopic string `json:"dead_letter_topic,omitempty"`
	// DeadLetters is the number of offsets in the dead-letter topic that this queue has neither redriven nor
	// discarded. It is nil without such a topic, or if the caller may not describe it.
	DeadLetters *int64 `json:"dead_letters"`
	// Warnings say which parts could not be read.
	Warnings []string `json:"warnings,omitempty"`

	effective   map[string]string // all configs, with the defaults
	uncommitted int64             // offsets behind open transactions; only ExplainQueue counts them
}

// QueueMember is a consumer of a queue.
type QueueMember struct {
	ID         string   `json:"id"`
	ClientID   string   `json:"client_id"`
	Host       string   `json:"host"`
	Partitions []string `json:"partitions"` // as TOPIC-PARTITION
}

// QueuePartition is one partition of a queue. Status is valid if Error is empty.
type QueuePartition struct {
	Topic     string                `json:"topic"`
	Partition int32                 `json:"partition"`
	Leader    int32                 `json:"leader"`
	Status    sharestatus.Partition `json:"status"`
	Error     string                `json:"error,omitempty"`
}

func (p *QueuePartition) name() string { return admin.PartitionName(p.Topic, p.Partition) }

// Total adds up the counts of the partitions that have answered.
func (q *Queue) Total() (sum sharestatus.Partition) {
	for _, p := range q.Partitions {
		sum.Ready += p.Status.Ready
		sum.Delayed += p.Status.Delayed
		sum.Blocked += p.Status.Blocked
		sum.Failed += p.Status.Failed
		sum.InFlight += p.Status.InFlight
		sum.DeadLettering += p.Status.DeadLettering
		sum.Unscanned += p.Status.Unscanned
		sum.DeadLettered += p.Status.DeadLettered
		sum.MalformedHeaders += p.Status.MalformedHeaders
		sum.Leased += p.Status.Leased
		sum.LostToRetention += p.Status.LostToRetention
	}
	return sum
}

// ListQueues returns the share groups, sorted by name, except those that hold a redrive's position.
func ListQueues(ctx context.Context, cl *kgo.Client) ([]ListedGroup, error) {
	groups, err := ListGroups(ctx, cl, nil, []string{"share"})
	return slices.DeleteFunc(groups, func(g ListedGroup) bool { return IsRedriveGroup(g.Group) }), err
}

// DescribeQueue asks the coordinator and the leaders about a queue. A queue that does not exist is
// kerr.GroupIDNotFound.
func DescribeQueue(ctx context.Context, cl *kgo.Client, name string) (*Queue, error) {
	q, err := describeShareGroup(ctx, cl, name)
	if err != nil {
		return nil, err
	}
	if q.Partitions, err = askLeaders(ctx, cl, name, q.Topics, nil, sharestatus.Query{}); err != nil {
		return nil, err
	}
	if err := q.fillConfigs(ctx, cl); err != nil {
		q.Warnings = append(q.Warnings, err.Error())
	}
	if q.DeadLetterTopic == "" {
		return q, ctx.Err()
	}
	pending, err := pendingLetters(ctx, cl, q)
	if err != nil {
		q.Warnings = append(q.Warnings, err.Error())
		return q, ctx.Err()
	}
	q.DeadLetters = new(int64)
	for _, s := range pending {
		*q.DeadLetters += s.count()
	}
	return q, nil
}

// describeShareGroup returns a queue with its state, members and topics.
func describeShareGroup(ctx context.Context, cl *kgo.Client, name string) (*Queue, error) {
	g, err := retrying(ctx, func() (kadm.DescribedShareGroup, error) {
		described, err := kadm.NewClient(cl).DescribeShareGroups(ctx, name)
		return described[name], cmp.Or(err, described[name].Err)
	})
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = &admin.BrokerError{Code: kerr.GroupIDNotFound,
			Text: `no share group has this name; "ottla queue list" shows the queues`}
	}
	if err != nil {
		return nil, admin.ToDescribe.Group(name).Cannot("describe queue", err, "")
	}
	offsets, err := shareOffsets(ctx, cl, name)
	if err != nil {
		return nil, err
	}
	q := &Queue{Name: name, State: g.GroupState, Members: []QueueMember{}}
	q.Topics = slices.AppendSeq(append([]string{}, g.SubscribedTopics()...), maps.Keys(offsets))
	slices.Sort(q.Topics)
	q.Topics = slices.Compact(q.Topics)
	for _, m := range g.Members {
		member := QueueMember{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost, Partitions: []string{}}
		for _, t := range m.Assignment.Sorted() {
			for _, p := range t.Partitions {
				member.Partitions = append(member.Partitions, admin.PartitionName(t.Topic, p))
			}
		}
		q.Members = append(q.Members, member)
	}
	return q, nil
}

// shareOffsets returns the start offsets of a share group, and none if it does not exist.
func shareOffsets(ctx context.Context, cl *kgo.Client, group string) (kadm.ShareOffsets, error) {
	offsets, err := retrying(ctx, func() (kadm.ShareOffsets, error) {
		described, err := kadm.NewClient(cl).DescribeShareGroupOffsets(ctx, group)
		return described[group].Offsets, cmp.Or(err, described[group].Err)
	})
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil, nil
	}
	return offsets, admin.ToDescribe.Group(group).Cannot("read the offsets of share group", err, "")
}

// setShareOffsets sets the start offsets of a share group without members, and creates it if necessary.
func setShareOffsets(ctx context.Context, cl *kgo.Client, group string, offsets kadm.Offsets) error {
	_, err := retrying(ctx, func() (kadm.AlterShareGroupOffsetsResponses, error) {
		altered, err := kadm.NewClient(cl).AlterShareGroupOffsets(ctx, group, offsets)
		return altered, cmp.Or(err, altered.Error())
	})
	return admin.ToRead.Group(group).Cannot("set the offsets of share group", err, "")
}

// askLeaders sends a query about the partitions of some topics to their leaders; only, if not nil, is
// the one partition index to ask about. A partition that still fails on the third try has an Error.
func askLeaders(ctx context.Context, cl *kgo.Client, group string, topics []string, only *int32,
	query sharestatus.Query) ([]QueuePartition, error) {
	partitions := []QueuePartition{}
	for try := 1; len(topics) > 0; try++ {
		leaders, err := topicLeaders(ctx, cl, topics...)
		if err != nil {
			return nil, err
		}
		leaders = slices.DeleteFunc(leaders, func(l partitionLeader) bool { return only != nil && l.index != *only })
		results := askEachLeader(ctx, cl, group, leaders, query)
		again := false
		partitions = partitions[:0]
		for _, l := range leaders {
			r := results[l.partitionID]
			p := QueuePartition{Topic: l.topic, Partition: l.index, Leader: l.leader, Status: r.Status}
			if r.Err != nil {
				p.Error, again = r.Err.Error(), again || kerr.IsRetriable(r.Err)
			}
			partitions = append(partitions, p)
		}
		if !again || try == 3 || !retry.Sleep(ctx, retryPause) {
			break
		}
	}
	return partitions, ctx.Err()
}

func askEachLeader(ctx context.Context, cl *kgo.Client, group string, leaders []partitionLeader,
	query sharestatus.Query) map[partitionID]sharestatus.Result {
	byBroker := map[int32]map[protocol.TopicID][]int32{}
	for _, l := range leaders {
		if byBroker[l.leader] == nil {
			byBroker[l.leader] = map[protocol.TopicID][]int32{}
		}
		byBroker[l.leader][l.topicID] = append(byBroker[l.leader][l.topicID], l.index)
	}
	all := map[partitionID]sharestatus.Result{}
	for broker, asked := range byBroker {
		results, err := askLeader(ctx, cl, broker, sharestatus.NewRequest(group, asked, query))
		if err == nil {
			err = errors.New("the leader's response leaves the partition out")
		}
		for id, indexes := range asked {
			for _, index := range indexes {
				all[partitionID{id, index}] = sharestatus.Result{Err: err}
			}
		}
		for _, r := range results {
			all[partitionID{r.Topic, r.Index}] = r
		}
	}
	return all
}

func askLeader(ctx context.Context, cl *kgo.Client, broker int32, req kmsg.Request) ([]sharestatus.Result, error) {
	if broker < 0 {
		return nil, kerr.LeaderNotAvailable
	}
	ctx, cancel := context.WithTimeout(ctx, admin.LeaderWait(ctx, retryTimeout))
	defer cancel()
	resp, err := cl.Broker(int(broker)).Request(ctx, req)
	if silent, ok := errors.AsType[*admin.NoAnswerError](err); ok {
		return nil, silent
	} else if errors.Is(err, context.DeadlineExceeded) {
		return nil, fmt.Errorf("broker %d does not answer, or waits for the share coordinator: %w", broker, admin.Plain(err))
	} else if err != nil {
		return nil, fmt.Errorf("broker %d does not answer: %w", broker, admin.Plain(err))
	}
	return sharestatus.ParseResponse(resp.(*kmsg.ShareAcknowledgeResponse))
}
