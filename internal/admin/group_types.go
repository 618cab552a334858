package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ListedGroup is a group with its type: classic, consumer, streams or share.
type ListedGroup struct {
	kadm.ListedGroup
	Type string
}

// ListGroups returns the groups in the given states and of the given types, sorted by name. An empty
// filter passes all.
func ListGroups(ctx context.Context, cl *kgo.Client, states, types []string) ([]ListedGroup, error) {
	req := kmsg.NewPtrListGroupsRequest()
	req.StatesFilter = states
	var groups []ListedGroup
	for _, shard := range cl.RequestSharded(ctx, req) {
		err := shard.Err
		if err == nil {
			err = kerr.ErrorForCode(shard.Resp.(*kmsg.ListGroupsResponse).ErrorCode)
		}
		if err != nil {
			return nil, fmt.Errorf("listing the groups of broker %d: %w", shard.Meta.NodeID, err)
		}
		for _, g := range shard.Resp.(*kmsg.ListGroupsResponse).Groups {
			if g.GroupType == "" { // a broker from before there were types
				g.GroupType = "classic"
			}
			isType := func(t string) bool { return strings.EqualFold(t, g.GroupType) }
			if len(types) == 0 || slices.ContainsFunc(types, isType) {
				groups = append(groups, ListedGroup{Type: strings.ToLower(g.GroupType), ListedGroup: kadm.ListedGroup{
					Coordinator: shard.Meta.NodeID, Group: g.Group, ProtocolType: g.ProtocolType, State: g.GroupState,
				}})
			}
		}
	}
	slices.SortFunc(groups, func(a, b ListedGroup) int { return strings.Compare(a.Group, b.Group) })
	return slices.CompactFunc(groups, func(a, b ListedGroup) bool { return a.Group == b.Group }), nil
}

// assignedGroup is a consumer or streams group, with the partitions of each member in the same order.
type assignedGroup struct {
	kadm.DescribedGroup
	partitions []kadm.TopicsSet
}

// DescribeGroup describes a group of any type. A group that does not exist is kerr.GroupIDNotFound.
func DescribeGroup(ctx context.Context, cl *kgo.Client, name string) (kadm.DescribedGroup, error) {
	described, err := kadm.NewClient(cl).DescribeGroups(ctx, name)
	if err != nil {
		return kadm.DescribedGroup{}, err
	}
	g := described[name]
	if !notClassic(g.State, g.Err) {
		return g, g.Err
	}
	assigned, err := describeAssigned(ctx, cl, g.Coordinator, name)
	return assigned.DescribedGroup, err
}

// notClassic reports whether DescribeGroups did not find a group. Before version 6 it calls it Dead.
func notClassic(state string, err error) bool {
	return errors.Is(err, kerr.GroupIDNotFound) || err == nil && state == "Dead"
}

// describeAssigned describes a group that is not a classic group.
func describeAssigned(ctx context.Context, cl *kgo.Client, at kadm.BrokerDetail, name string) (assignedGroup, error) {
	g := assignedGroup{DescribedGroup: kadm.DescribedGroup{Group: name, Coordinator: at}}
	coordinator := cl.Broker(int(at.NodeID))
	listed, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, coordinator)
	if err == nil {
		err = kerr.ErrorForCode(listed.ErrorCode)
	}
	if err != nil {
		return g, err
	}
	n := slices.IndexFunc(listed.Groups, func(l kmsg.ListGroupsResponseGroup) bool { return l.Group == name })
	if n < 0 {
		return g, kerr.GroupIDNotFound
	}
	g.State, g.ProtocolType = listed.Groups[n].GroupState, listed.Groups[n].ProtocolType
	switch groupType := strings.ToLower(listed.Groups[n].GroupType); groupType {
	case "consumer":
		err = g.describeConsumers(ctx, coordinator)
	case "streams":
		err = g.describeStreams(ctx, coordinator)
	case "share":
		err = g.describeShares(ctx, coordinator)
	case "classic", "": // created a moment ago
		err = kerr.GroupIDNotFound
	default:
		err = fmt.Errorf("it is a %s group, which this command cannot show", groupType)
	}
	return g, err
}

var errOneGroupExpected = errors.New("the response does not describe exactly one group")

func (g *assignedGroup) describeConsumers(ctx context.Context, coordinator *kgo.Broker) error {
	resp, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: []string{g.Group}}).RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	if len(resp.Groups) != 1 {
		return errOneGroupExpected
	}
	d := resp.Groups[0]
	g.State, g.Protocol = d.State, d.AssignorName
	for _, m := range d.Members {
		var partitions kadm.TopicsSet
		for _, t := range m.Assignment.TopicPartitions {
			partitions.Add(t.Topic, t.Partitions...)
		}
		g.add(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, partitions)
	}
	return kerr.ErrorForCode(d.ErrorCode)
}

// describeStreams gives each member the input partitions of its active tasks.
func (g *assignedGroup) describeStreams(ctx context.Context, coordinator *kgo.Broker) error {
	resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{g.Group}}).RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	if len(resp.Groups) != 1 {
		return errOneGroupExpected
	}
	d, inputs := resp.Groups[0], map[string][]string{}
	if g.State = d.State; d.Topology != nil {
		for _, s := range d.Topology.Subtopologies {
			inputs[s.SubtopologyID] = s.SourceTopics
			for _, t := range s.RepartitionSourceTopics {
				inputs[s.SubtopologyID] = append(inputs[s.SubtopologyID], t.Topic)
			}
		}
	}
	for _, m := range d.Members {
		var partitions kadm.TopicsSet
		for _, tasks := range m.Assignment.ActiveTasks {
			for _, topic := range inputs[tasks.SubtopologyID] {
				partitions.Add(topic, tasks.Partitions...)
			}
		}
		g.add(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, partitions)
	}
	return kerr.ErrorForCode(d.ErrorCode)
}

func (g *assignedGroup) add(id string, instance *string, client, host string, partitions kadm.TopicsSet) {
	g.Members = append(g.Members,
		kadm.DescribedGroupMember{MemberID: id, InstanceID: instance, ClientID: client, ClientHost: host})
	g.partitions = append(g.partitions, partitions)
}

// assignedLag is kadm's Lag for a consumer or streams group.
func assignedLag(ctx context.Context, cl *kgo.Client, at kadm.BrokerDetail, name string) kadm.DescribedGroupLag {
	g, err := describeAssigned(ctx, cl, at, name)
	l := kadm.DescribedGroupLag{
		Group: name, Coordinator: at, State: g.State, ProtocolType: g.ProtocolType, Protocol: g.Protocol,
		Members: g.Members, DescribeErr: err,
	}
	if err == nil && g.ProtocolType == "share" {
		l.Lag, l.FetchErr = g.shareLag(ctx, cl)
	} else if err == nil {
		l.Lag, l.FetchErr = g.lag(ctx, kadm.NewClient(cl))
	}
	return l
}

func (g *assignedGroup) lag(ctx context.Context, adm *kadm.Client) (kadm.GroupLag, error) {
	commits, err := adm.FetchOffsets(ctx, g.Group)
	if err != nil {
		return nil, err
	}
	return g.lagFrom(ctx, adm, commits)
}

func (g *assignedGroup) lagFrom(
	ctx context.Context, adm *kadm.Client, commits kadm.OffsetResponses,
) (kadm.GroupLag, error) {
	for _, partitions := range g.partitions {
		partitions.Each(func(topic string, p int32) {
			if _, ok := commits.Lookup(topic, p); !ok {
				commits.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: topic, Partition: p, At: -1, LeaderEpoch: -1}})
			}
		})
	}
	var starts, ends kadm.ListedOffsets
	if topics := commits.Partitions().Topics(); len(topics) > 0 {
		var startErr, endErr error
		starts, startErr = adm.ListStartOffsets(ctx, topics...)
		ends, endErr = adm.ListEndOffsets(ctx, topics...)
		for _, err := range []error{startErr, endErr} {
			// The partitions of a leader that does not answer are shown with an unknown lag.
			if _, partial := errors.AsType[*kadm.ShardErrors](err); err != nil && !partial {
				return nil, err
			}
		}
	}
	lag := kadm.CalculateGroupLagWithStartOffsets(g.DescribedGroup, commits, starts, ends)
	for n, partitions := range g.partitions {
		partitions.Each(func(topic string, p int32) {
			row := lag[topic][p]
			row.Member = &g.Members[n]
			lag[topic][p] = row
			// A task's number can exceed the partitions of one of its input topics.
			if _, exists := ends.Lookup(topic, p); !exists && row.Commit.At < 0 && len(ends[topic]) > 0 {
				delete(lag[topic], p)
			}
		})
	}
	return lag, nil
}
