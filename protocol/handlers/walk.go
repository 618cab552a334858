package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/ingest"
	"ottla/protocol"
	"ottla/protocol/server"
)

// The walkers below answer calls that carry many topics or partitions. Whatever goes wrong with one of them is an error of that one: its answer is made by fail, in one place per key,
// and the others go on.

// leader resolves one partition for a caller who may, or may not, know about its topic. topic is nil if there is none of the name asked for.
func (h *Handlers) leader(topic *image.Topic, allowed bool, partition int32) (Partition, error) {
	if err := checkVisible(topic, allowed, partition); err != nil {
		return nil, err
	}
	p, err := h.Partitions.Leader(topic.ID, partition)
	return p, ingest.DeletedMeanwhile(err)
}

// checkVisible fails unless the caller may know about the topic and the partition exists.
func checkVisible(topic *image.Topic, allowed bool, partition int32) error {
	switch {
	case !allowed:
		return kerr.TopicAuthorizationFailed
	case topic == nil || partition < 0 || int(partition) >= len(topic.Partitions):
		return kerr.UnknownTopicOrPartition
	}
	return nil
}

// split takes out what check refuses, answered by fail, and leaves the rest for somebody else to answer. rest is in itself if nothing is refused, else a copy.
func split[In, Out any](in []In, check func(*In) error, fail func(*In, error) Out) (rest []In, failed []Out) {
	for i := range in {
		err := check(&in[i])
		switch {
		case err == nil && failed != nil:
			rest = append(rest, in[i])
		case err != nil:
			if failed == nil {
				rest = append(in[:0:0], in[:i]...)
			}
			failed = append(failed, fail(&in[i], err))
		}
	}
	if failed == nil {
		return in, nil
	}
	return rest, failed
}

// failAll answers everything with one error.
func failAll[In, Out any](in []In, err error, fail func(*In, error) Out) []Out {
	out := make([]Out, 0, len(in))
	for i := range in {
		out = append(out, fail(&in[i], err))
	}
	return out
}

// repeated tells, for each key, whether it comes more than once.
func repeated[In any, K comparable](in []In, key func(*In) K) map[K]bool {
	seen := make(map[K]bool, len(in))
	for i := range in {
		k := key(&in[i])
		_, again := seen[k]
		seen[k] = again
	}
	return seen
}

// mayUseReplicaID reports whether a request may carry this replica id. Anyone may send a consumer's, which is negative,
// and a node may send its own.
func mayUseReplicaID(c *server.Call, id protocol.BrokerID) bool {
	n, proved := c.Conn.Peer()
	return id < 0 || proved && n.ID == id
}

// checkReplica refuses requests that only another broker may send.
func checkReplica(c *server.Call, id int32) error {
	if !mayUseReplicaID(c, protocol.BrokerID(id)) {
		return kerr.ClusterAuthorizationFailed
	}
	return nil
}

// checkEpoch is KIP-320's: a client that knows an older leader epoch must refresh its metadata, one that knows a newer one must wait for this broker.
func checkEpoch(current int32, now protocol.LeaderEpoch) error {
	switch epoch := protocol.LeaderEpoch(current); {
	case epoch == protocol.NoLeaderEpoch || epoch == now:
		return nil
	case epoch < now:
		return kerr.FencedLeaderEpoch
	default:
		return kerr.UnknownLeaderEpoch
	}
}
