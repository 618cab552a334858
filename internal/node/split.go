package node

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/feature"
	"ottla/protocol/handlers"
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

// This file keeps clients from writing to a second cluster; see "Second clusters" in
// controller/membership/DESIGN.md.

// maxRefusedRequest bounds the requests that refuseWrite decodes, outside the budget for requests.
const maxRefusedRequest = 64 << 10

var errSameClusterID = errors.New("the caller is a node of another cluster with the same configured cluster id")

// holdFirstWrites makes the clients' writes wait for d, in which an existing cluster can claim the node.
func (g *gate) holdFirstWrites(d time.Duration) {
	if d > 0 {
		g.writesFrom.Store(new(time.Now().Add(d)))
	}
}

// checkWrite is feature.Setup.CheckWrite.
func (g *gate) checkWrite() error {
	switch open, from := g.open.Load(), g.writesFrom.Load(); {
	case g.superseded.Load():
		return feature.ErrReplaced
	case !open, g.stale.Load(), from != nil && time.Now().Before(*from):
		return feature.ErrWritesHeld
	case g.backend.Load().member.WriteRefusal() != "":
		return feature.ErrSecondCluster
	}
	return nil
}

// admitWrite reports whether a client's call may go on. If not, it has answered the call.
func (g *gate) admitWrite(c *server.Call) bool {
	member, from := g.backend.Load().member, g.writesFrom.Load()
	if from == nil && member.WriteRefusal() == "" || c.Raw || !isWrite(kmsg.Key(c.Key)) ||
		c.Conn.LoginRequired() && !c.Conn.ActsAsUser() && handlers.LoginOf(c.Conn) == nil { // the handlers refuse it
		return true
	}
	if from != nil {
		time.Sleep(time.Until(*from))
		g.writesFrom.Store(nil)
	}
	if member.WriteRefusal() == "" {
		return true
	}
	if !refuseWrite(c) {
		c.Close(fmt.Errorf("%s: %w", kmsg.NameForKey(c.Key), feature.ErrSecondCluster))
	}
	return false
}

// refuseWrite answers a Produce or CreateTopics request with POLICY_VIOLATION and the cause. It returns
// false for any other call, and for one that expects no response.
func refuseWrite(c *server.Call) bool {
	key := kmsg.Key(c.Key)
	if key != kmsg.Produce && key != kmsg.CreateTopics {
		return false
	}
	req := key.Request()
	req.SetVersion(c.Version)
	if c.Version < 0 || c.Version > req.MaxVersion() || len(c.Body) > maxRefusedRequest || req.ReadFrom(c.Body) != nil {
		return false
	}
	resp, code, cause := req.ResponseKind(), kerr.PolicyViolation.Code, new(feature.ErrSecondCluster.Error())
	switch req := req.(type) {
	case *kmsg.ProduceRequest:
		if req.Acks == 0 {
			return false
		}
		resp := resp.(*kmsg.ProduceResponse)
		for _, t := range req.Topics {
			topic := kmsg.ProduceResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
			for _, p := range t.Partitions {
				partition := kmsg.NewProduceResponseTopicPartition()
				partition.Partition, partition.BaseOffset = p.Partition, -1
				partition.ErrorCode, partition.ErrorMessage = code, cause
				topic.Partitions = append(topic.Partitions, partition)
			}
			resp.Topics = append(resp.Topics, topic)
		}
	case *kmsg.CreateTopicsRequest:
		resp := resp.(*kmsg.CreateTopicsResponse)
		for _, t := range req.Topics {
			topic := kmsg.NewCreateTopicsResponseTopic()
			topic.Topic, topic.ErrorCode, topic.ErrorMessage = t.Topic, code, cause
			resp.Topics = append(resp.Topics, topic)
		}
	}
	c.Reply.SetError(code)
	c.Reply.SetFlexible(resp.IsFlexible())
	c.Reply.SetBuf(resp.AppendTo(c.Reply.Buf()))
	c.Done()
	return true
}

// isWrite is false for what it takes to read records, to check health, to unset the config that refuses
// the writes, and to get as far as a Produce request, whose response can name the cause.
func isWrite(key kmsg.Key) bool {
	switch key {
	case kmsg.ApiVersions, kmsg.Metadata, kmsg.Fetch, kmsg.OffsetFetch, kmsg.OffsetForLeaderEpoch, kmsg.FindCoordinator,
		kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.GetTelemetrySubscriptions, kmsg.PushTelemetry,
		kmsg.IncrementalAlterConfigs, kmsg.InitProducerID:
		return false
	}
	name := key.Name()
	return int16(key) < peer.FirstKey && !strings.HasPrefix(name, "List") && !strings.Contains(name, "Describe")
}

// noteClaim must follow each step of a Hello.
func (g *gate) noteClaim(c *server.Conn, clientID string) {
	_, proved := c.Peer()
	if b := g.backend.Load(); b != nil {
		b.member.NoteClaim(clientID, c.IP(), c.LocalAddr(), proved, func() bool { return g.privileged(c) })
	} else if proved {
		g.self.NoteEarlyClaim(clientID, c.IP())
	}
}

// privilegedFunc returns gate.privileged.
func (n *Node) privilegedFunc() func(*server.Conn) bool {
	a := n.newAdmission()
	return func(c *server.Conn) bool {
		if !a.secured {
			return true
		}
		_, err := a.decide(c)
		return err == nil
	}
}
