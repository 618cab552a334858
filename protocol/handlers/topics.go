package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/protocol"
)

// unknownTopic is what is wrong with a name that no topic has.
func unknownTopic(name string) error {
	if err := protocol.ValidateTopicName(name); err != nil {
		return protocol.Errorf(kerr.InvalidTopicException, "%s", err)
	}
	return kerr.UnknownTopicOrPartition
}

func brokerIDs(ids []protocol.BrokerID) []int32 {
	out := make([]int32, len(ids))
	for i, id := range ids {
		out[i] = int32(id)
	}
	return out
}

// offline is the replicas that cannot serve now: their broker is fenced or gone, or lacks their log
// directory or the caller's listener.
func (r *request) offline(img *image.Image, p *image.Partition) []int32 {
	out := []int32{}
	for _, id := range p.Replicas {
		if !r.reachable(img, id, r.call) || p.DirectoryGone(img, id) {
			out = append(out, int32(id))
		}
	}
	return out
}

// withDirectory leaves out the replicas of p whose log directory is gone. The metadata keeps the last
// of them as eligible in case the directory returns, but the broker that runs now has no such copy.
func withDirectory(img *image.Image, p *image.Partition, ids []protocol.BrokerID) []int32 {
	return slices.DeleteFunc(brokerIDs(ids), func(id int32) bool {
		return p.Leader == protocol.NoBroker && p.DirectoryGone(img, protocol.BrokerID(id))
	})
}

// online leaves out the replicas whose broker is fenced or gone, or lacks the caller's listener.
func (r *request) online(img *image.Image, replicas []protocol.BrokerID) []int32 {
	out := []int32{}
	for _, id := range replicas {
		if r.reachable(img, id, r.call) {
			out = append(out, int32(id))
		}
	}
	return out
}
