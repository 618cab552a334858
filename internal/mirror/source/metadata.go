package source

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/nullable"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

// Query says what Describe asks for.
type Query struct {
	Topics      []string // nil: all that the mirror's user may describe
	Permissions bool     // costs the source several ACL checks for each topic
	Create      bool     // lets the source create the named topics, if it does so automatically
}

// Cluster is the source's metadata.
type Cluster struct {
	ID      string
	Brokers []int32
	Topics  map[string]*Topic // has every topic that the query names
}

// Topic is a topic of the source. It has partitions unless Err is set.
type Topic struct {
	Name       string
	ID         protocol.TopicID // zero before Kafka 2.8
	Internal   bool
	Partitions []kmsg.MetadataResponseTopicPartition
	Err        error

	operations int32
}

// Replaces reports whether t is known to be another topic than the one that was mirrored under its name.
func (t *Topic) Replaces(mirrored *state.Topic) bool {
	return !t.ID.IsZero() && !mirrored.SourceID.IsZero() && t.ID != mirrored.SourceID
}

// Denies reports whether the source has said that the mirror's user lacks a permission. An answer without
// Describe, which the user evidently has, comes from a source that does not tell.
func (t *Topic) Denies(op protocol.Operation) bool {
	return t.operations&(1<<protocol.OpDescribe) != 0 && t.operations&(1<<op) == 0
}

// Describe reads fresh metadata, and creates no topic unless q says so. It fails if clusterID is set and the source
// has another.
func Describe(ctx context.Context, cl *kgo.Client, clusterID string, q Query) (*Cluster, error) {
	resp, err := q.request().RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, Explain(err)
	}
	c := &Cluster{Topics: make(map[string]*Topic, len(resp.Topics))}
	c.ID = nullable.OrEmpty(resp.ClusterID)
	if clusterID != "" && c.ID != clusterID {
		return nil, explainf(kerr.InconsistentClusterID,
			"the source's address leads to the cluster with id %.100s, but the mirror copies %s", c.ID, clusterID)
	}
	for _, b := range resp.Brokers {
		c.Brokers = append(c.Brokers, b.NodeID)
	}
	for _, t := range resp.Topics {
		if t.Topic != nil {
			c.Topics[*t.Topic] = newTopic(t)
		}
	}
	for _, name := range q.Topics {
		if c.Topics[name] == nil {
			c.Topics[name] = newTopic(kmsg.MetadataResponseTopic{Topic: &name})
		}
	}
	return c, nil
}

func (q Query) request() *kmsg.MetadataRequest {
	req := &kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: q.Permissions, AllowAutoTopicCreation: q.Create}
	if q.Topics != nil {
		req.Topics = make([]kmsg.MetadataRequestTopic, len(q.Topics))
	}
	for i := range q.Topics {
		req.Topics[i].Topic = &q.Topics[i]
	}
	return req
}

func newTopic(from kmsg.MetadataResponseTopic) *Topic {
	t := &Topic{Name: *from.Topic, ID: from.TopicID, Internal: from.IsInternal, operations: from.AuthorizedOperations}
	switch err := kerr.ErrorForCode(from.ErrorCode); {
	case err == kerr.UnknownTopicOrPartition:
		t.Err = explainf(err, "topic %s does not exist on the source", t.Name)
	case err == kerr.TopicAuthorizationFailed:
		t.Err = explainf(err, "the mirror's user lacks the permission Describe on the source's topic %s", t.Name)
	case err != nil:
		t.Err = explainf(err, "the source cannot describe topic %s: %v", t.Name, err)
	case len(from.Partitions) == 0:
		t.Err = explainf(kerr.LeaderNotAvailable, "the source lists no partition of topic %s", t.Name)
	default:
		t.Partitions = from.Partitions
	}
	return t
}
