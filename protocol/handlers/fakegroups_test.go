package handlers

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/twmb/franz-go/pkg/kerr"
	"ottla/log"

	"ottla/protocol"
)

// fakeGroups are coordinators that answer as they are told.
type fakeGroups struct {
	clients []protocol.Client
	asked   []kmsg.Request
	// decide answers at once, on another goroutine; nil never answers.
	decide func(kmsg.Request) kmsg.Response
	late   []func(kmsg.Response) // the callbacks of what was not answered
	ended  []log.TransactionEnd  // transactions, all of them at once
}

func (g *fakeGroups) Submit(c protocol.Client, req kmsg.Request, done func(kmsg.Response)) {
	fakes.Lock()
	g.clients, g.asked = append(g.clients, c), append(g.asked, req)
	decide := g.decide
	if decide == nil {
		g.late = append(g.late, done)
	}
	fakes.Unlock()
	if decide != nil {
		go func() { done(decide(req)) }()
	}
}

func (g *fakeGroups) ConsumerHeartbeat(
	c protocol.Client, req *kmsg.ConsumerGroupHeartbeatRequest, _ func(string) bool, done func(kmsg.Response),
) {
	g.Submit(c, req, done)
}

func (g *fakeGroups) EndTransaction(_ int32, e log.TransactionEnd, done func(error)) {
	with(func() { g.ended = append(g.ended, e) })
	done(nil)
}

func (g *fakeGroups) requests() (asked []kmsg.Request) {
	with(func() { asked = g.asked })
	return asked
}

// unanswered is the callbacks of the calls that hang.
func (g *fakeGroups) unanswered() (late []func(kmsg.Response)) {
	with(func() { late = g.late })
	return late
}

// fakeDisks is the log directories of a node.
type fakeDisks struct{}

func (fakeDisks) Move(tp protocol.TopicPartition, dir string) error {
	switch {
	case dir != "/a":
		return kerr.LogDirNotFound
	case tp.Topic != "t":
		return kerr.ReplicaNotAvailable
	}
	return nil
}

func (fakeDisks) Repairs() []Repair {
	return []Repair{{Topic: "t", Partition: 1, Alone: true, Why: "moth"}}
}

func (fakeDisks) LogDirs() []LogDir {
	at := func(topic string, partition int32, size int64) LogDirPartition {
		return LogDirPartition{TopicPartition: protocol.TopicPartition{Topic: topic, Partition: partition}, Size: size, Load: []byte{byte(size), 1}}
	}
	return []LogDir{
		{Path: "/a", Total: 1000, Free: 600, Partitions: []LogDirPartition{at("t", 1, 20), at("s", 0, 5), at("t", 0, 10), at("__cluster_metadata", 0, 99)}},
		{Path: "/b", Err: errors.New("secret"), Total: 1, Free: 1},
	}
}
