package ottla

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/placement"
	"ottla/protocol"
)

// loads tells the leader of the quorum how large the partitions are that this broker leads, and how much is written to them: it balances by that. It looks now and then, and tells in heartbeats what has changed by a step.
type loads struct {
	n *Node

	mu     sync.Mutex
	at     time.Time // of the last look
	known  map[protocol.TopicIDPartition]*load
	untold map[protocol.TopicIDPartition]*load
	sent   []decide.PartitionLoad // in the heartbeat under way
	to     loadReceiver
}

// load is one partition's.
type load struct {
	decide.PartitionLoad
	size int64
	rate float64 // bytes a second, lately
}

// loadReceiver is the process that has received the reported loads: one leader of the quorum.
type loadReceiver struct {
	node  protocol.BrokerID
	epoch protocol.BrokerEpoch
}

// loadsEvery is how often it looks: often enough for who waits a minute before it moves anything.
const loadsEvery = 30 * time.Second

func newLoads(n *Node) *loads {
	return &loads{n: n, known: map[protocol.TopicIDPartition]*load{}, untold: map[protocol.TopicIDPartition]*load{}}
}

func (l *loads) run(ctx context.Context) error {
	for sleep(ctx, loadsEvery) {
		if len(l.n.metadata.Image().Brokers()) > 1 && l.look(time.Now()) && l.n.leads() {
			l.n.broker.wake() // which gives no heartbeats without a reason
		}
	}
	return nil
}

// look notes the loads of now, and whether there is anything to tell.
func (l *loads) look(now time.Time) (news bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	elapsed := now.Sub(l.at).Seconds()
	l.at = now
	next := make(map[protocol.TopicIDPartition]*load, len(l.known))
	for tp, size := range l.n.replicas.Sizes() {
		k := l.known[tp]
		if k == nil {
			k = &load{size: size}
			k.TopicIDPartition = tp
		}
		k.rate += (float64(max(0, size-k.size))/elapsed - k.rate) / 2 // what retention takes is not seen: the next looks make good for it
		k.size = size
		if is := (decide.Load{Size: steady(k.Size, size), Rate: steady(k.Rate, int64(k.rate))}); is != k.Load {
			k.Load = is
			l.untold[tp] = k
		}
		next[tp] = k
	}
	l.known = next
	return len(l.untold) > 0
}

// steady is the step of an amount, or the one so far if that is the next one: what lies between two steps would be told again and again.
func steady(was byte, amount int64) byte {
	if is := placement.Step(amount); was == 0 || is == 0 || is > was+1 || is+1 < was {
		return is
	}
	return was
}

// tell adds to a heartbeat what the leader of the quorum does not know.
func (l *loads) tell(img *image.Image, req *kmsg.BrokerHeartbeatRequest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if to := leaderIn(img); to != l.to {
		l.to = to
		for tp, k := range l.known {
			l.untold[tp] = k
		}
	}
	l.sent = nil
	for _, k := range l.untold {
		if l.sent = append(l.sent, k.PartitionLoad); len(l.sent) == decide.MostLoads {
			break
		}
	}
	if len(l.sent) > 0 {
		decide.TellLoads(req, l.n.store.Free(), l.sent)
	}
}

func leaderIn(img *image.Image) loadReceiver {
	to := loadReceiver{node: img.ControllerID()}
	if b := img.Broker(to.node); b != nil {
		to.epoch = b.Epoch
	}
	return to
}

// told says that the heartbeat was answered; more that there is something left to tell.
func (l *loads) told() (more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, sent := range l.sent {
		if k := l.untold[sent.TopicIDPartition]; k != nil && k.PartitionLoad == sent {
			delete(l.untold, sent.TopicIDPartition)
		}
	}
	l.sent = nil
	return len(l.untold) > 0
}

// news tells whether there is anything to tell.
func (l *loads) news(img *image.Image) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.untold) > 0 || len(l.known) > 0 && l.to != leaderIn(img)
}

// steps are the loads as they were told, or will be, by the names of the partitions.
func (l *loads) steps(img *image.Image) map[protocol.TopicPartition][]byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := make(map[protocol.TopicPartition][]byte, len(l.known))
	for tp, k := range l.known {
		if t := img.TopicByID(tp.ID); t != nil {
			all[protocol.TopicPartition{Topic: t.Name, Partition: tp.Partition}] = []byte{k.Size, k.Rate}
		}
	}
	return all
}
