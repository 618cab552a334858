//go:build faults

package faults

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	sharestate "ottla/group/share/state"
	"ottla/integration/faults/history"
)

// messageLoad sends messages to a queue whose topic has its name, and records what SQS workers or a push endpoint
// do with them.
type messageLoad struct {
	queueTopic
	halt      func() // stops the senders
	responses atomic.Int64
	accepted  atomic.Int64

	mu      sync.Mutex
	history history.Messages
	byValue map[string]*history.Message
}

// onLoopback runs a case on three nodes that share the suite's network, so that they reach its servers.
func onLoopback(f func(c *cluster)) func(r *rig) {
	return func(r *rig) {
		r.loopback = true
		settings := append([]string{"num.partitions=3", "default.replication.factor=3", "min.insync.replicas=2"},
			shareSettings...)
		repeat(3, f, settings...)(r)
	}
}

func (c *cluster) messageLoad(queue string, rules history.Messages) *messageLoad {
	l := &messageLoad{
		queueTopic: queueTopic{cluster: c, topic: queue}, history: rules, byValue: map[string]*history.Message{},
	}
	l.client = c.nodes[0].client(kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)))
	c.Cleanup(l.client.Close)
	l.topicID = l.createTopic(queue, nil)
	return l
}

// inLoops calls step again and again on n goroutines. stop waits for the calls that are under way.
func (l *messageLoad) inLoops(n int, step func(loop int)) (stop func()) {
	ctx, cancel := context.WithCancel(l.Context())
	var loops sync.WaitGroup
	for loop := range n {
		loops.Go(func() {
			for ctx.Err() == nil {
				step(loop)
			}
		})
	}
	stop = func() { cancel(); loops.Wait() }
	l.Cleanup(stop)
	return stop
}

// startSenders sends at most 100 messages a second, a few of them of the odd kinds. Each key has one sender, which
// waits for each message. send sets Due and Confirmed.
func (l *messageLoad) startSenders(send func(*history.Message), oddKinds ...string) {
	l.halt = l.inLoops(4, func(sender int) {
		kind := plainJob
		if i := rand.N(50); i < len(oddKinds) {
			kind = oddKinds[i]
		}
		l.mu.Lock()
		m := &history.Message{Key: fmt.Sprint(sender, "-", rand.N(10)), Value: fmt.Sprint(kind, " ", len(l.byValue))}
		l.history.Sent, l.byValue[m.Value] = append(l.history.Sent, m), m
		l.mu.Unlock()
		send(m)
		elapse(40 * time.Millisecond)
	})
}

func (l *messageLoad) update(value string, change func(*history.Message)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if m := l.byValue[value]; m != nil {
		change(m)
	} else {
		l.Errorf("queue %s has the message %q, which was never sent", l.topic, value)
	}
}

func (l *messageLoad) record(r history.Reception) {
	l.update(r.Value, func(m *history.Message) { m.Receptions = append(m.Receptions, r) })
	if r.Ack == history.Accept {
		l.accepted.Add(1)
	}
}

func (l *messageLoad) stateCoordinator() *node { return l.shareCoordinator(l.topic) }

// killInTurn kills each victim, and starts it again when the queues have made progress without it.
func killInTurn(loads []*messageLoad, victims ...func() *node) {
	c := loads[0].cluster
	awaitProgress := func(when string) {
		for _, l := range loads {
			l.accepted.Store(0)
		}
		for _, l := range loads {
			c.must(poll("accepted messages", func() bool { return l.accepted.Load() >= 200 }), "%s, %s", l.topic, when)
		}
	}
	for _, victim := range victims {
		awaitProgress("before a kill")
		c.kill(victim())
		awaitProgress("after a kill")
		for _, l := range loads {
			l.awaitFullISRsOf(l.topic, sharestate.Topic, "__consumer_offsets")
		}
	}
	for _, l := range loads {
		l.halt()
	}
}

// judge lets the queue finish its messages, stops their receivers, and checks the history.
func (l *messageLoad) judge(stopReceiving func(), deadLetterTopics ...string) {
	l.Helper()
	l.must(l.awaitNoLag(l.topic), "queue %s", l.topic)
	stopReceiving()
	for _, r := range l.readAll(l.topic) {
		l.update(string(r.Value), func(m *history.Message) { m.Copies++ })
	}
	for _, topic := range deadLetterTopics {
		for _, r := range l.readAll(topic) {
			l.update(string(r.Value), func(m *history.Message) { m.DeadLetter = true })
			l.outcome.Figures["dead_letters"]++
		}
	}
	for _, m := range l.history.Sent {
		l.outcome.Figures["messages"] += float64(m.Copies)
		l.outcome.Figures["deliveries"] += float64(len(m.Receptions))
	}
	l.hear(l.history.Judge())
}
