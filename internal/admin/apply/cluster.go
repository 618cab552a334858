package apply

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/accessadmin"
	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/meta/standing"
	"ottla/internal/meta/team"
	"ottla/protocol"
)

// cluster is what a plan and an export both begin with.
type cluster struct {
	client   *kgo.Client
	brokers  []kmsg.MetadataResponseBroker
	topics   map[string]liveTopic // without the internal ones
	mirrored map[string]string    // the mirror of each topic that is still being copied

	// These are read only for an administrator or an owner.
	caller    standing.Answer
	aclMirror string // a mirror that still copies ACLs
	teams     *team.Directory
	owned     []string   // the teams of a caller who may not alter the cluster
	team      *team.Team // see readTeams
}

type liveTopic struct {
	partitions int32
	replicas   int16 // of the partition with the fewest, after its reassignment
	mayDelete  bool
	mayRead    bool
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// isInternal includes the topics of tools that follow Kafka's naming of its own.
func isInternal(topic string) bool { return strings.HasPrefix(topic, "__") }

// readCluster needs Describe on the cluster, or a team, only if the caller administers more than its own topics.
func readCluster(ctx context.Context, cl *kgo.Client, administers bool, teamName string) (*cluster, error) {
	c := &cluster{client: cl, topics: map[string]liveTopic{}, mirrored: map[string]string{}}
	if err := c.readTopics(ctx); err != nil {
		return nil, admin.Cannot("list topics", err, "")
	}
	if administers {
		var err error
		if c.caller, err = accessadmin.StandingCall.Send(ctx, cl, standing.Question{}); err != nil {
			return nil, admin.Cannot("describe the cluster", err, "")
		}
		if err := c.readTeams(ctx, teamName); err != nil {
			return nil, err
		}
	}
	if !administers || c.caller.OnlyOwner {
		for _, t := range mirroradmin.MirroredAmong(ctx, cl, sortedKeys(c.topics)) {
			c.mirrored[t.Topic] = t.Mirror
			c.aclMirror = t.Mirror // an owner cannot learn whether it copies ACLs
		}
		return c, nil
	}
	described, err := mirroradmin.AskMirror(ctx, cl, api.Request{Op: api.Describe})
	for _, m := range described.Mirrors {
		if m.State != state.Promoted && !m.Settings.SkipACLs {
			c.aclMirror = m.Name
		}
		for _, t := range m.Topics {
			if t.State != state.Promoted {
				c.mirrored[t.Name] = m.Name
			}
		}
	}
	return c, err
}

func (c *cluster) readTopics(ctx context.Context) error {
	req := admin.MetadataRequest()
	req.IncludeTopicAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	targets, err := c.reassignedReplicas(ctx)
	if err != nil {
		return err
	}
	c.brokers = resp.Brokers
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return err
		}
		if t.Topic == nil || isInternal(*t.Topic) {
			continue
		}
		fewest := math.MaxInt16
		for _, p := range t.Partitions {
			replicas, moving := targets[protocol.TopicPartition{Topic: *t.Topic, Partition: p.Partition}]
			if !moving {
				replicas = len(p.Replicas)
			}
			fewest = min(fewest, replicas)
		}
		may := func(op kmsg.ACLOperation) bool { return t.AuthorizedOperations&(1<<op) != 0 }
		c.topics[*t.Topic] = liveTopic{
			int32(len(t.Partitions)), int16(fewest), may(kmsg.ACLOperationDelete), may(kmsg.ACLOperationRead),
		}
	}
	return nil
}

// reassignedReplicas returns how many replicas each moving partition will have. It is empty for a caller who may not
// list reassignments, and who cannot start one either.
func (c *cluster) reassignedReplicas(ctx context.Context) (map[protocol.TopicPartition]int, error) {
	targets := map[protocol.TopicPartition]int{}
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, c.client)
	if err != nil || resp.ErrorCode == kerr.ClusterAuthorizationFailed.Code {
		return targets, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			partition := protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			targets[partition] = len(p.Replicas) - len(p.RemovingReplicas)
		}
	}
	return targets, kerr.ErrorForCode(resp.ErrorCode)
}
