package rest

// This file finds topics, and answers the requests for metadata.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/internal/feature"
	"ottla/internal/rest/kafka"
	"ottla/protocol"
)

// topic returns a topic on which the user has a permission. It also finds one that another node has just created.
func (r *request) topic(name string, op protocol.Operation) (*image.Topic, error) {
	if err := r.require(op, protocol.ResourceTopic, name); err != nil {
		return nil, err
	}
	if t := r.s.cluster.Image().Topic(name); t != nil {
		return t, nil
	}
	ctx, cancel := context.WithTimeout(r.ctx, 5*time.Second)
	defer cancel()
	if r.s.OutOfContact() > 0 || r.s.CatchUp(ctx) != nil {
		return nil, errorf(retriableError, "This node knows no topic %.255q, and %s.", name, feature.NoQuorumReason)
	}
	if t := r.s.cluster.Image().Topic(name); t != nil {
		return t, nil
	}
	return nil, errorf(topicNotFound, "Topic %.255s not found.", name)
}

// topicToWrite returns the path's topic, unless its team is at its limit of bytes.
func (r *request) topicToWrite() (*image.Topic, error) {
	t, err := r.findOrCreateTopic()
	if err != nil {
		return nil, err
	}
	img := r.s.cluster.Image()
	if err := img.CheckTeamHasSpace(img.TeamOf(t)); err != nil {
		return nil, errorf(teamIsFull, "%s", *protocol.ErrorMessage(err))
	}
	return t, nil
}

// findOrCreateTopic creates the path's topic if a Kafka producer's request would.
func (r *request) findOrCreateTopic() (*image.Topic, error) {
	name := r.PathValue("topic")
	t, err := r.topic(name, protocol.OpWrite)
	if err == nil || codeOf(err) != topicNotFound || !r.s.Settings().Bool("auto.create.topics.enable") {
		return t, err
	}
	req := admin.MetadataRequest(name)
	req.AllowAutoTopicCreation = true
	resp, refusal := req.RequestWith(r.ctx, r.client.Local())
	if refusal == nil {
		refusal = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	if errors.Is(refusal, kerr.TopicAuthorizationFailed) {
		return nil, fmt.Errorf("%w It cannot be created: %s needs the permission %s on the topic",
			err, r.user.Principal, protocol.OpCreate.Name())
	}
	if refusal != nil && !kerr.IsRetriable(refusal) {
		return nil, fmt.Errorf("%w It cannot be created: %v", err, refusal)
	}
	for range 20 { // the broker answers before it has created the topic
		t, err = r.topic(name, protocol.OpWrite)
		if err == nil || !retry.Sleep(r.ctx, 100*time.Millisecond) {
			break
		}
	}
	return t, err
}

func partitionOf(t *image.Topic, index int32) (kafka.Partition, error) {
	if index < 0 || int(index) >= len(t.Partitions) {
		return kafka.Partition{}, errorf(partitionNotFound, "Partition not found. Topic %s has %s, so none is number %d.",
			t.Name, admin.Quantity(len(t.Partitions), "partition"), index)
	}
	return kafka.PartitionOf(t, index), nil
}

// parsePartition returns nil for "".
func parsePartition(text string) (*int32, error) {
	if text == "" {
		return nil, nil
	}
	index, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return nil, errorf(notFound, "A partition is a number, not %.50q.", text)
	}
	return new(int32(index)), nil
}

func (r *request) partitionInPath() (*image.Topic, kafka.Partition, error) {
	index, err := parsePartition(r.PathValue("partition"))
	if err != nil {
		return nil, kafka.Partition{}, err
	}
	t, err := r.topic(r.PathValue("topic"), protocol.OpDescribe)
	if err != nil {
		return nil, kafka.Partition{}, err
	}
	p, err := partitionOf(t, *index)
	return t, p, err
}

type object = map[string]any

// listClusters is the one route of v3's administration, because a producer needs the id.
func listClusters(r *request) error {
	cluster := object{"kind": "KafkaCluster", "cluster_id": r.s.ClusterID}
	return r.ok(object{"kind": "KafkaClusterList", "data": []object{cluster}})
}

func listBrokers(r *request) error {
	if r.s.OutOfContact() > 0 {
		return errorf(retriableError, "This node cannot tell which brokers are up, because %s.", feature.NoQuorumReason)
	}
	ids := []protocol.BrokerID{}
	for _, b := range r.s.cluster.Image().Brokers() {
		if !b.Fenced {
			ids = append(ids, b.ID)
		}
	}
	return r.ok(object{"brokers": ids})
}

func (r *request) visibleTopics() []string {
	img, names := r.s.cluster.Image(), []string{}
	for t := range img.Topics() {
		if !img.IsInternal(t.Name) && r.allowed(protocol.OpDescribe, protocol.ResourceTopic, t.Name) {
			names = append(names, t.Name)
		}
	}
	slices.Sort(names)
	return names
}

func listTopics(r *request) error { return r.ok(r.visibleTopics()) }

// getTopic leaves out the configs if the user may not read them, because clients call it before they produce.
func getTopic(r *request) error {
	t, err := r.topic(r.PathValue("topic"), protocol.OpDescribe)
	if err != nil && codeOf(err) == topicNotFound {
		return errorf(unknownTopic, "%v", err)
	}
	if err != nil {
		return err
	}
	_, configs, err := admin.ReadConfigs(r.ctx, r.client.Client, kmsg.ConfigResourceTypeTopic, t.Name)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		configs = map[string]string{}
	} else if err != nil {
		return err
	}
	return r.ok(object{"name": t.Name, "configs": configs, "partitions": describePartitions(t)})
}

func listPartitions(r *request) error {
	t, err := r.topic(r.PathValue("topic"), protocol.OpDescribe)
	if err != nil {
		return err
	}
	return r.ok(describePartitions(t))
}

func getPartition(r *request) error {
	t, p, err := r.partitionInPath()
	if err != nil {
		return err
	}
	return r.ok(describePartitions(t)[p.Index])
}

func describePartitions(t *image.Topic) (all []object) {
	for index, p := range t.Partitions {
		var replicas []object
		for _, id := range p.Replicas {
			replicas = append(replicas, object{"broker": id, "leader": id == p.Leader, "in_sync": slices.Contains(p.ISR, id)})
		}
		all = append(all, object{"partition": index, "leader": p.Leader, "replicas": replicas})
	}
	return all
}

func getOffsets(r *request) error {
	_, p, err := r.partitionInPath()
	if err != nil {
		return err
	}
	starts, err := r.client.ListOffsets(r.ctx, kafka.Start, kafka.ReadUncommitted, p)
	if err != nil {
		return err
	}
	ends, err := r.client.ListOffsets(r.ctx, kafka.End, kafka.ReadUncommitted, p)
	if err != nil {
		return err
	}
	return r.ok(object{"beginning_offset": starts[p], "end_offset": ends[p]})
}
