package handlers

// A client with diskless_az=RACK in its client id gets an in-sync replica in that rack, its zone replica, as the
// leader of each diskless partition. This file decides which broker that is.

import (
	"log/slog"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/server"
)

const (
	zoneTag = "diskless_az="
	// zoneWarningSeconds is the least time between two warnings about clients' tags.
	zoneWarningSeconds = 60
)

// clientRack returns the rack that a client id names, or "" if no broker has it. Frameworks append suffixes such
// as -StreamThread-1-consumer and racks contain hyphens too, so it is the longest rack that ends with a word.
func clientRack(brokers []*image.Broker, clientID string) (rack string, tagged bool) {
	_, value, tagged := strings.Cut(clientID, zoneTag)
	if !tagged {
		return "", false
	}
	for _, b := range brokers {
		if b.Rack == nil || len(*b.Rack) <= len(rack) {
			continue
		}
		if rest, ok := strings.CutPrefix(value, *b.Rack); ok && (rest == "" || !isAlphanumeric(rest[0])) {
			rack = *b.Rack
		}
	}
	return rack, true
}

func isAlphanumeric(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
}

// zoneOf returns the rack within which a call's client uses a topic, or "" if it uses the real leaders.
func zoneOf(c *server.Call, img *image.Image, topic *image.Topic) string {
	rack, _ := clientRack(img.Brokers(), c.ClientID)
	if rack == "" || topic == nil || !img.HasZoneLeaders(topic) {
		return ""
	}
	return rack
}

// leaderIn returns the broker that a call's client is to take for a partition's leader. zone is from zoneOf.
func (h *Handlers) leaderIn(zone string, c *server.Call, img *image.Image, p *image.Partition) protocol.BrokerID {
	if id := img.ZoneLeader(p, zone); id != p.Leader && h.reachable(img, id, c) {
		return id
	}
	return p.Leader
}

// zoneReplica returns the local follower of a partition if the call's client is to take it for the leader.
func (h *Handlers) zoneReplica(c *server.Call, img *image.Image, topic *image.Topic, index int32) (Partition, bool) {
	zone := zoneOf(c, img, topic)
	if zone == "" {
		return nil, false
	}
	if p := img.Partition(topic.ID, index); p == nil || p.Leader == h.Broker || h.leaderIn(zone, c, img, p) != h.Broker {
		return nil, false
	}
	part, err := h.Partitions.Readable(topic.ID, index)
	return part, err == nil
}

// checkShareZone refuses a share consumer that would be sent to zone replicas, which have no state of share groups.
func (r *request) checkShareZone(img *image.Image, topic *image.Topic) error {
	if zoneOf(r.call, img, topic) == "" {
		return nil
	}
	r.warnOfTag("refused a share consumer of a diskless topic: remove diskless_az from its client.id")
	return protocol.Errorf(kerr.InvalidRequest, "A share consumer must read the diskless topic %s from its leaders. "+
		"Remove diskless_az from this consumer's client.id.", topic.Name)
}

func (r *request) warnOfUnknownRack(img *image.Image) {
	if rack, tagged := clientRack(img.Brokers(), r.call.ClientID); tagged && rack == "" {
		r.warnOfTag("diskless_az in a client.id matches no broker.rack, so the client's traffic may cross zones")
	}
}

func (r *request) warnOfTag(message string) {
	now, last, id := time.Now().Unix(), r.zoneWarnedAt.Load(), r.call.ClientID
	if now-last >= zoneWarningSeconds && r.zoneWarnedAt.CompareAndSwap(last, now) {
		r.Logger.Warn(message, slog.String("client_id", id[:min(len(id), 200)]),
			slog.Any("address", r.call.Conn.RemoteAddr()))
	}
}
