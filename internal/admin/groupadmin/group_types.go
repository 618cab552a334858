package groupadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
)

// ListedGroup is a group with its type: classic, consumer, streams or share.
type ListedGroup struct {
	kadm.ListedGroup
	Type string
}

// ListGroups returns the groups in the given states and of the given types, sorted by name. An empty
// filter passes all. If a broker fails, the groups of the others are returned with the error.
func ListGroups(ctx context.Context, cl *kgo.Client, states, types []string) ([]ListedGroup, error) {
	req := kmsg.NewPtrListGroupsRequest()
	req.StatesFilter = states
	var groups []ListedGroup
	var failure error
	for _, shard := range cl.RequestSharded(ctx, req) {
		err := shard.Err
		if err == nil {
			err = kerr.ErrorForCode(shard.Resp.(*kmsg.ListGroupsResponse).ErrorCode)
		}
		if err != nil {
			failure = cmp.Or(failure, admin.Cannot(fmt.Sprint("list the groups of broker ", shard.Meta.NodeID), err, ""))
			continue
		}
		for _, listed := range shard.Resp.(*kmsg.ListGroupsResponse).Groups {
			g := listedGroup(shard.Meta.NodeID, listed)
			if len(types) == 0 || slices.ContainsFunc(types, func(t string) bool { return strings.EqualFold(t, g.Type) }) {
				groups = append(groups, g)
			}
		}
	}
	admin.Sort(groups, func(a, b ListedGroup) int { return strings.Compare(a.Group, b.Group) })
	return slices.CompactFunc(groups, func(a, b ListedGroup) bool { return a.Group == b.Group }), failure
}

// FindGroup returns the listing of one group. A group that does not exist is kerr.GroupIDNotFound.
func FindGroup(ctx context.Context, cl *kgo.Client, name string) (ListedGroup, error) {
	at := kadm.NewClient(cl).FindGroupCoordinators(ctx, name)[name]
	if at.Err != nil {
		return ListedGroup{}, at.Err
	}
	// A coordinator lists nothing while it loads any of its partitions.
	listed, err := retrying(ctx, func() (*kmsg.ListGroupsResponse, error) {
		resp, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, cl.Broker(int(at.NodeID)))
		if err != nil {
			return nil, err
		}
		return resp, kerr.ErrorForCode(resp.ErrorCode)
	})
	if err != nil {
		return ListedGroup{}, err
	}
	for _, g := range listed.Groups {
		if g.Group == name {
			return listedGroup(at.NodeID, g), nil
		}
	}
	return ListedGroup{}, kerr.GroupIDNotFound
}

func listedGroup(coordinator int32, g kmsg.ListGroupsResponseGroup) ListedGroup {
	return ListedGroup{
		Type: cmp.Or(strings.ToLower(g.GroupType), "classic"), // older brokers name no type
		ListedGroup: kadm.ListedGroup{
			Coordinator: coordinator, Group: g.Group, ProtocolType: g.ProtocolType, State: g.GroupState,
		},
	}
}

// Group is a group of any type, with its members and its lag in records. For a share group the
// committed offset is the start offset, and a partition names one of the members that share it.
type Group struct {
	kadm.DescribedGroupLag
	Type     string
	Assigned []kadm.TopicsSet // the partitions of each of Members

	subscribed []string // by the members of a group of the type "consumer"
}

// DescribeMembers returns a group without its lag. If that fails, DescribeErr is set.
func DescribeMembers(ctx context.Context, cl *kgo.Client, listed ListedGroup) *Group {
	g := &Group{Type: listed.Type, DescribedGroupLag: kadm.DescribedGroupLag{
		Group: listed.Group, State: listed.State, ProtocolType: listed.ProtocolType,
		Coordinator: kadm.BrokerDetail{NodeID: listed.Coordinator},
	}}
	switch coordinator := cl.Broker(int(listed.Coordinator)); g.Type {
	case "classic":
		g.DescribeErr = g.describeClassic(ctx, kadm.NewClient(cl))
	case "consumer":
		g.DescribeErr = g.describeConsumers(ctx, coordinator)
	case "streams":
		g.DescribeErr = g.describeStreams(ctx, coordinator)
	case "share":
		g.DescribeErr = g.describeShare(ctx, kadm.NewClient(cl))
	default:
		g.DescribeErr = fmt.Errorf("it is a %s group, which this version cannot show", g.Type)
	}
	return g
}

// notClassic reports whether DescribeGroups did not find a group. Before version 6 it calls it Dead.
func notClassic(state string, err error) bool {
	return errors.Is(err, kerr.GroupIDNotFound) || err == nil && state == "Dead"
}

func (g *Group) describeClassic(ctx context.Context, adm *kadm.Client) error {
	described, err := adm.DescribeGroups(ctx, g.Group)
	d := described[g.Group]
	if err = cmp.Or(err, d.Err); err != nil {
		return err
	}
	g.State, g.Protocol, g.Members = d.State, d.Protocol, d.Members
	for _, m := range d.Members {
		var partitions kadm.TopicsSet
		if assignment, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range assignment.Topics {
				partitions.Add(t.Topic, t.Partitions...)
			}
		}
		g.Assigned = append(g.Assigned, partitions)
	}
	return nil
}

func (g *Group) describeShare(ctx context.Context, adm *kadm.Client) error {
	described, err := adm.DescribeShareGroups(ctx, g.Group)
	d := described[g.Group]
	if err = cmp.Or(err, d.Err); err != nil {
		return err
	}
	g.State = d.GroupState
	for _, m := range d.Members {
		g.add(m.MemberID, nil, m.ClientID, m.ClientHost, m.Assignment)
	}
	return nil
}

var errOneGroupExpected = errors.New("the response does not describe exactly one group")

func (g *Group) describeConsumers(ctx context.Context, coordinator *kgo.Broker) error {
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
		g.subscribed = append(g.subscribed, m.SubscribedTopics...)
		for _, t := range m.TargetAssignment.TopicPartitions { // has the matches of a regular expression
			g.subscribed = append(g.subscribed, t.Topic)
		}
	}
	return kerr.ErrorForCode(d.ErrorCode)
}

// describeStreams gives each member the input partitions of its active tasks.
func (g *Group) describeStreams(ctx context.Context, coordinator *kgo.Broker) error {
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

func (g *Group) add(id string, instance *string, client, host string, partitions kadm.TopicsSet) {
	g.Members = append(g.Members,
		kadm.DescribedGroupMember{MemberID: id, InstanceID: instance, ClientID: client, ClientHost: host})
	g.Assigned = append(g.Assigned, partitions)
}

// GroupTypeOfConfig returns the type of the groups to which a group config applies.
func GroupTypeOfConfig(name string) string {
	if prefix, _, _ := strings.Cut(name, "."); prefix == "consumer" || prefix == "streams" {
		return prefix
	}
	return "share"
}

// HasOtherProtocol reports whether a group's members share work other than partitions, as Kafka
// Connect's workers and schema registries do.
func HasOtherProtocol(protocolType string) bool {
	return !slices.Contains([]string{"", "consumer", "streams", "share"}, protocolType)
}
