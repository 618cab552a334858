package txn

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

type noTrash struct{}

func (noTrash) Identify(string) protocol.TopicID      { return protocol.TopicID{} }
func (noTrash) MarkerName(id protocol.TopicID) string { return id.String() }
func (noTrash) Describe(name string) (string, bool)   { return name, false }
func (noTrash) Draining(string, time.Time) bool       { return false }

// brokers is a cluster in which partitions have leaders, and refuse markers for a while.
type brokers struct {
	noTrash
	mu      sync.Mutex                   // guards the fields: timers that fire together run in parallel
	leaders map[string]protocol.BrokerID // of partitions; those that are missing were deleted
	refuse  map[string][]*kerr.Error     // what a partition answers before it takes a marker
	silent  map[protocol.BrokerID]int    // how often a broker does not answer
	slow    map[protocol.BrokerID]bool
	asked   []string // the requests, in order
	written map[string]int
}

func (b *brokers) Partitions(string) int32                         { return 1 }
func (b *brokers) NextProducerID(func(protocol.ProducerID, error)) {}
func (b *brokers) Version() int16                                  { return 2 }

func (b *brokers) Leader(tp protocol.TopicPartition) (protocol.BrokerID, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	id, exists := b.leaders[tp.String()]
	return id, exists
}

func (b *brokers) elect(partition string, id protocol.BrokerID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.leaders[partition] = id
}

func (b *brokers) WriteMarkers(to protocol.BrokerID, req *kmsg.WriteTxnMarkersRequest, done func(*kmsg.WriteTxnMarkersResponse, error)) {
	b.mu.Lock()
	resp := req.ResponseKind().(*kmsg.WriteTxnMarkersResponse)
	var said []string
	for _, m := range req.Markers {
		answer := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, t := range m.Topics {
			topic := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				name := fmt.Sprintf("%s-%d", t.Topic, p)
				said = append(said, fmt.Sprintf("%s:%d/%d@%d", name, m.ProducerID, m.ProducerEpoch, m.CoordinatorEpoch))
				topic.Partitions = append(topic.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: p, ErrorCode: b.take(name)})
			}
			answer.Topics = append(answer.Topics, topic)
		}
		resp.Markers = append(resp.Markers, answer)
	}
	b.asked = append(b.asked, fmt.Sprintf("%d %s", to, strings.Join(said, " ")))
	silent := b.silent[to] > 0
	if silent {
		b.silent[to]--
	}
	b.mu.Unlock()
	switch {
	case silent:
		done(nil, errors.New("the connection ended"))
	case b.slow[to]:
		time.AfterFunc(time.Second, func() { done(resp, nil) })
	default:
		done(resp, nil)
	}
}

func (b *brokers) take(partition string) int16 {
	if r := b.refuse[partition]; len(r) > 0 {
		b.refuse[partition] = r[1:]
		return r[0].Code
	}
	b.written[partition]++
	return 0
}

func newBrokers(leaders map[string]protocol.BrokerID) *brokers {
	return &brokers{leaders: leaders, refuse: map[string][]*kerr.Error{}, silent: map[protocol.BrokerID]int{}, slow: map[protocol.BrokerID]bool{}, written: map[string]int{}}
}

// sender returns markers that call told for one transaction at a time, although responses arrive in parallel.
func sender(b *brokers, told func(*ending)) *markers {
	var mu sync.Mutex
	return &markers{
		cluster: b, logger: slog.New(slog.DiscardHandler), metrics: NewMetrics(nil),
		out: map[protocol.BrokerID]*outgoing{},
		told: func(e *ending) {
			mu.Lock()
			defer mu.Unlock()
			told(e)
		},
	}
}

func endingOf(producer protocol.ProducerID, partitions ...string) *ending {
	return &ending{epoch: 7, id: fmt.Sprint("id", producer), of: &transaction{producer: producer, epoch: 3, state: kmsg.TransactionStatePrepareCommit, partitions: ascending(partitionsOf(partitions))}}
}

func TestMarkersAreWrittenUntilAllPartitionsHaveThem(t *testing.T) {
	for name, spoil := range map[string]func(*brokers){
		"at once": func(*brokers) {},
		"a leader that has moved": func(b *brokers) {
			b.refuse["t-0"] = []*kerr.Error{kerr.NotLeaderForPartition, kerr.NotLeaderForPartition}
		},
		"too few replicas":        func(b *brokers) { b.refuse["t-2"] = []*kerr.Error{kerr.NotEnoughReplicas} },
		"a broker that is silent": func(b *brokers) { b.silent[2] = 3 },
		"a partition of no leader": func(b *brokers) {
			b.elect("t-1", protocol.NoBroker)
			time.AfterFunc(time.Second, func() { b.elect("t-1", 1) })
		},
		"a partition that is gone": func(b *brokers) { delete(b.leaders, "t-1"); b.written["t-1"] = 1 },
		"a later transaction":      func(b *brokers) { b.refuse["t-0"] = []*kerr.Error{kerr.InvalidProducerEpoch}; b.written["t-0"] = 1 },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBrokers(map[string]protocol.BrokerID{"t-0": 1, "t-1": 1, "t-2": 2})
				spoil(b)
				told := 0
				m := sender(b, func(*ending) { told++ })
				m.write(endingOf(5, "t-0", "t-1", "t-2"))
				time.Sleep(10 * time.Second)
				synctest.Wait()
				for _, tp := range []string{"t-0", "t-1", "t-2"} {
					if b.written[tp] == 0 {
						t.Errorf("%s has no marker; asked %q", tp, b.asked)
					}
				}
				if told != 1 {
					t.Errorf("told %d times", told)
				}
				m.close()
			})
		})
	}
}

// A coordinator that has a successor leaves the rest to that one.
func TestMarkersOfALostShardAreGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBrokers(map[string]protocol.BrokerID{"t-0": protocol.NoBroker})
		m := sender(b, func(*ending) { t.Error("told") })
		e := endingOf(5, "t-0")
		m.write(e)
		e.stopped.Store(true)
		b.leaders["t-0"] = 1
		time.Sleep(time.Second)
		synctest.Wait()
		if len(b.asked) > 0 {
			t.Errorf("asked %q", b.asked)
		}
		m.close()
	})
}

// While a broker has enough to do, what comes for it is gathered into one request.
func TestMarkersForABusyBrokerAreGathered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBrokers(map[string]protocol.BrokerID{"t-0": 1})
		b.slow[1] = true
		told := map[protocol.ProducerID]bool{}
		m := sender(b, func(e *ending) { told[e.of.producer] = true })
		for n := range protocol.ProducerID(maxUnderWay + 3) {
			m.write(endingOf(n, "t-0"))
		}
		time.Sleep(3 * time.Second)
		synctest.Wait()
		if len(b.asked) != maxUnderWay+1 || b.asked[maxUnderWay] != "1 t-0:4/3@7 t-0:5/3@7 t-0:6/3@7" {
			t.Errorf("asked %q", b.asked)
		}
		if len(told) != maxUnderWay+3 {
			t.Errorf("told of %v", slices.Sorted(maps.Keys(told)))
		}
		m.close()
	})
}

// What waits for a busy broker when the shard moves is not sent any more: the next coordinator has ended that transaction, and the producer may be in another one.
func TestWaitingMarkersOfALostShardAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBrokers(map[string]protocol.BrokerID{"t-0": 1})
		b.slow[1] = true
		m := sender(b, func(*ending) {})
		for n := range protocol.ProducerID(maxUnderWay) {
			m.write(endingOf(n, "t-0"))
		}
		lost := endingOf(100, "t-0")
		m.write(lost)
		lost.stopped.Store(true)
		time.Sleep(3 * time.Second)
		synctest.Wait()
		if len(b.asked) != maxUnderWay {
			t.Errorf("asked %q", b.asked)
		}
		m.close()
	})
}

// However much has gathered, a request stays small enough for its broker.
func TestMarkersAreSentInPieces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leaders := map[string]protocol.BrokerID{}
		var all []string
		for n := range maxTold + 1 {
			all = append(all, fmt.Sprint("t-", n))
			leaders[all[n]] = 1
		}
		b := newBrokers(leaders)
		told := 0
		m := sender(b, func(*ending) { told++ })
		m.write(endingOf(5, all...))
		synctest.Wait()
		if len(b.asked) != 2 || len(b.written) != len(all) || told != 1 {
			t.Errorf("%d requests, %d partitions written, told %d times", len(b.asked), len(b.written), told)
		}
		m.close()
	})
}
