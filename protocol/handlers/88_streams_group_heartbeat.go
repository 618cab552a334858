package handlers

// StreamsGroupHeartbeat (key 88), versions 0 and 1: a member of a streams group joins, stays or
// leaves, and learns its tasks (KIP-1071).
//
//	v0  as above
//	v1  64-bit recovery lag, the status MISSING_CLIENT_TAGS, and a flag that asks for a description
//	    of the topology (KIP-1331), which stays false as on a Kafka broker without that plug-in
//
// The sender needs Read on the group, and Describe on every topic of the topology that it sends.
// Missing internal topics are created on its behalf if it has Create on the cluster or on all of them.
// Differs from Apache Kafka: see group/streams/DESIGN.md.

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/streamsreply"
)

func streamsParts(decided kmsg.Response) (*kmsg.StreamsGroupHeartbeatResponse, []kmsg.CreateTopicsRequestTopic) {
	if with, ok := decided.(*streamsreply.Response); ok {
		return &with.StreamsGroupHeartbeatResponse, with.Missing
	}
	return decided.(*kmsg.StreamsGroupHeartbeatResponse), nil
}

// streamsGroupHeartbeat returns the handler, which keeps the topic creations of one broker.
func streamsGroupHeartbeat() func(*request, *kmsg.StreamsGroupHeartbeatRequest) kmsg.Response {
	creations := &streamsTopics{}
	return func(r *request, req *kmsg.StreamsGroupHeartbeatRequest) kmsg.Response {
		fail := func(err error) kmsg.Response {
			resp := kmsg.NewPtrStreamsGroupHeartbeatResponse()
			resp.ErrorCode, resp.ErrorMessage = r.code(err), protocol.ErrorMessage(err)
			resp.Status = []kmsg.StreamsGroupHeartbeatResponseStatus{}
			return resp
		}
		if err := r.admitStreamsHeartbeat(req); err != nil {
			return fail(err)
		}
		return coordinateWrite(r, req, fail, func(decided kmsg.Response) kmsg.Response {
			resp, missing := streamsParts(decided)
			r.call.Reply.SetError(resp.ErrorCode)
			if len(missing) > 0 {
				creations.create(r, resp, missing)
			}
			return resp
		})
	}
}

// streamsEnabled returns UNSUPPORTED_VERSION if this broker does not serve streams groups.
func (r *request) streamsEnabled() error {
	switch img := r.Controller.Image(); {
	case img.Feature(protocol.StreamsFeature) < 1:
		return protocol.Errorf(kerr.UnsupportedVersion, "Streams groups need level 1 of %s. After an upgrade, "+
			"run `ottla cluster finalize`.", protocol.StreamsFeature)
	case !r.limitsOf(img).streamsGroups:
		return protocol.Errorf(kerr.UnsupportedVersion, "group.coordinator.rebalance.protocols does not include streams.")
	}
	return nil
}

func (r *request) admitStreamsHeartbeat(req *kmsg.StreamsGroupHeartbeatRequest) error {
	if err := r.streamsEnabled(); err != nil {
		return err
	}
	if !r.mayGroup(protocol.OpRead, req.Group) {
		return kerr.GroupAuthorizationFailed
	}
	if req.Topology == nil {
		return nil
	}
	var topics topicSet
	for _, s := range req.Topology.Subtopologies {
		topics.addSubtopology(s.SourceTopics, s.RepartitionSinkTopics, s.RepartitionSourceTopics, s.StateChangelogTopics)
	}
	if names := topics.where(protocol.IsInternal); len(names) > 0 {
		return protocol.Errorf(kerr.StreamsInvalidTopology,
			"Use of Kafka internal topics %s in a Kafka Streams topology is prohibited.", strings.Join(names, ","))
	}
	if names := topics.where(func(name string) bool { return protocol.ValidateTopicName(name) != nil }); len(names) > 0 {
		return protocol.Errorf(kerr.StreamsInvalidTopology,
			"Topic names %.1000s are not valid topic names.", strings.Join(names, ","))
	}
	if !r.mayDescribeAll(topics) {
		return kerr.TopicAuthorizationFailed
	}
	return nil
}

// topicSet holds distinct topic names, in the order in which they were first added.
type topicSet struct {
	names []string
	seen  map[string]bool
}

func (s *topicSet) addSubtopology(sources, sinks []string, repartitions, changelogs []kmsg.TopicInfo) {
	names := slices.Concat(sources, sinks)
	for _, t := range slices.Concat(repartitions, changelogs) {
		names = append(names, t.Topic)
	}
	s.add(names...)
}

func (s *topicSet) add(names ...string) {
	if s.seen == nil {
		s.seen = map[string]bool{}
	}
	for _, name := range names {
		if !s.seen[name] {
			s.seen[name], s.names = true, append(s.names, name)
		}
	}
}

func (s *topicSet) where(test func(string) bool) []string {
	return slices.DeleteFunc(slices.Clone(s.names), func(name string) bool { return !test(name) })
}

func (r *request) mayDescribeAll(topics topicSet) bool {
	return !slices.ContainsFunc(topics.names, func(name string) bool { return !r.mayTopic(protocol.OpDescribe, name) })
}
