package quorum

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	pb "go.etcd.io/raft/v3/raftpb"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/protocol"
)

const (
	fleetHeartbeat = 250 * time.Millisecond
	fleetSession   = 2 * time.Second
	fleetRacks     = 3
)

// fleet is a large cluster in virtual time, in which every node is a broker and a member of the quorum.
// The active controller and one follower are real machines. Scripts play the other members and all brokers.
// Messages take no time.
type fleet struct {
	*cluster
	active, follower *node
	brokers          []*scriptedBroker
	steps            int
	unanswered       int
	spent            cost
}

// scriptedBroker has no replicas. Its member of the quorum answers even while the broker is down.
type scriptedBroker struct {
	id             protocol.BrokerID
	epoch          protocol.BrokerEpoch
	process        byte
	down, stopping bool
}

// cost is what an event has cost. Messages are the Raft messages from and to the active controller.
type cost struct {
	active, follower       effort
	entries, logBytes      int
	messages, messageBytes int
	snapshotBytes          int64 // that the active controller has written
	mostTurnBytes          int
}

// effort is the work of one goroutine.
type effort struct {
	cpu, longest time.Duration
	allocated    uint64
}

var allocatedSample = []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}

func (f *fleet) usage() (cpu time.Duration, allocated uint64) {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now); err != nil {
		f.t.Fatal(err)
	}
	metrics.Read(allocatedSample)
	return time.Duration(now.Nano()), allocatedSample[0].Value.Uint64()
}

func (f *fleet) charge(e *effort, work func()) {
	cpuBefore, allocatedBefore := f.usage()
	work()
	cpu, allocated := f.usage()
	e.cpu += cpu - cpuBefore
	e.longest = max(e.longest, cpu-cpuBefore)
	e.allocated += allocated - allocatedBefore
}

func (f *fleet) measure(event func()) cost {
	f.spent = cost{}
	event()
	return f.spent
}

// newFleet returns a settled cluster whose partitions have three replicas.
func newFleet(t *testing.T, brokers, partitions, perTopic int) *fleet {
	runtime.LockOSThread() // for the thread's CPU clock
	t.Cleanup(runtime.UnlockOSThread)
	f := &fleet{cluster: newCluster(t, 1)}
	f.govern, f.session = true, fleetSession
	f.active, f.follower = f.add(false), f.add(true)
	for n := range brokers {
		b := &scriptedBroker{id: protocol.BrokerID(n + 1)}
		f.brokers = append(f.brokers, b)
		f.enroll(b)
		f.boot(b)
	}
	f.await("all nodes are members", func() bool { return len(f.active.conf.GetLearners()) == brokers-3 })
	f.pass(warmUp)
	f.createTopics(partitions/perTopic, perTopic)
	return f
}

// drive is one turn of a node's driver, which hands the input over first.
func (f *fleet) drive(n *node, input func()) {
	e := &f.spent.follower
	if n == f.active {
		e = &f.spent.active
	}
	var rd Ready
	var err error
	f.charge(e, func() {
		input()
		rd, err = n.Ready(f.now)
		n.Deadline()
	})
	if err != nil {
		f.t.Fatal(err)
	}
	f.spent.mostTurnBytes = max(f.spent.mostTurnBytes, n.Machine.budget.bytes)
	f.queue = append(f.queue, rd.Messages...)
	if rd.Snapshot == nil {
		return
	}
	rd.Snapshot.Write()
	if n == f.active {
		f.spent.snapshotBytes += rd.Snapshot.size
	}
	if err := n.Wrote(rd.Snapshot); err != nil {
		f.t.Fatal(err)
	}
}

// settle delivers messages and runs the turns that are due, until nothing is left for this moment.
func (f *fleet) settle() {
	for busy := true; busy; {
		sent := f.queue
		f.queue, busy = nil, len(sent) > 0
		inboxes := map[*node][]*Message{}
		for _, m := range sent {
			f.count(m)
			if to := f.find(m.GetTo()); to != nil {
				inboxes[to] = append(inboxes[to], m)
			} else {
				f.queue = append(f.queue, acknowledgement(m))
			}
		}
		for _, n := range f.nodes {
			at := n.Deadline()
			due := !at.IsZero() && !at.After(f.now)
			if !due && len(inboxes[n]) == 0 {
				continue
			}
			busy = true
			f.drive(n, func() {
				if due {
					n.Expire(f.now)
				}
				for _, m := range inboxes[n] {
					n.Step(m)
				}
			})
		}
	}
}

func (f *fleet) count(m *Message) {
	f.spent.messages++
	f.spent.messageBytes += proto.Size(m)
	if m.GetTo() != f.follower.raftID {
		return
	}
	for _, e := range m.GetEntries() {
		f.spent.entries++
		f.spent.logBytes += len(e.GetData())
	}
}

// acknowledgement is the response of a member that has all earlier entries.
func acknowledgement(m *Message) *Message {
	resp := &Message{From: m.To, To: m.From, Term: m.Term}
	if m.GetType() == pb.MsgHeartbeat {
		resp.Type, resp.Context = pb.MsgHeartbeatResp.Enum(), m.GetContext()
	} else {
		resp.Type, resp.Index = pb.MsgAppResp.Enum(), new(m.GetIndex()+uint64(len(m.GetEntries())))
	}
	return resp
}

// submit hands over requests that arrive together.
func (f *fleet) submit(answered func(kmsg.Response), requests ...kmsg.Request) {
	f.unanswered += len(requests)
	f.drive(f.active, func() {
		for _, req := range requests {
			f.active.Submit(protocol.Itself, req, func(resp kmsg.Response, err error) {
				if err != nil {
					f.t.Fatalf("%T: %v", req, err)
				}
				f.unanswered--
				answered(resp)
			})
		}
	})
	f.settle()
}

func (f *fleet) call(requests ...kmsg.Request) (last kmsg.Response) {
	f.submit(func(resp kmsg.Response) { last = resp }, requests...)
	f.await("all requests are answered", func() bool { return f.unanswered == 0 })
	return last
}

// step advances the time to the next broker's heartbeat. Heartbeats are spread evenly.
func (f *fleet) step() {
	f.now = f.now.Add(fleetHeartbeat / time.Duration(len(f.brokers)))
	f.settle()
	f.steps++
	if b := f.brokers[f.steps%len(f.brokers)]; !b.down {
		f.heartbeat(b)
	}
}

func (f *fleet) pass(d time.Duration) {
	for end := f.now.Add(d); f.now.Before(end); {
		f.step()
	}
}

func (f *fleet) await(what string, done func() bool) {
	for end := f.now.Add(time.Minute); !done(); f.step() {
		if f.now.After(end) {
			f.t.Fatalf("never: %s", what)
		}
	}
}

func (f *fleet) heartbeat(b *scriptedBroker) {
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch, req.WantShutdown = int32(b.id), int64(b.epoch), b.stopping
	req.CurrentMetadataOffset = int64(f.active.shown.Offset())
	f.submit(func(resp kmsg.Response) { b.down = resp.(*kmsg.BrokerHeartbeatResponse).ShouldShutdown }, req)
}

// enroll registers a broker's node as a controller.
func (f *fleet) enroll(b *scriptedBroker) {
	n := &node{id: b.id, raftID: uint64(b.id)}
	if int(b.id) <= len(f.nodes) {
		n = f.nodes[b.id-1]
	}
	f.call(controllerRegistration(n))
}

// boot registers a new process of a broker, and brings it into service.
func (f *fleet) boot(b *scriptedBroker) {
	b.process++
	req := brokerRegistration(b.id, b.process)
	req.Rack, req.PreviousBrokerEpoch = new(fmt.Sprint("rack-", b.id%fleetRacks)), int64(b.epoch)
	resp := f.call(req).(*kmsg.BrokerRegistrationResponse)
	if resp.ErrorCode != 0 {
		f.t.Fatalf("registration of broker %d: error %d", b.id, resp.ErrorCode)
	}
	b.epoch, b.down, b.stopping = protocol.BrokerEpoch(resp.BrokerEpoch), false, false
	f.heartbeat(b)
}

func (f *fleet) createTopics(topics, perTopic int) {
	req := &kmsg.CreateTopicsRequest{Version: 7}
	for n := range topics {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{
			Topic: fmt.Sprintf("topic-%07d", n), NumPartitions: int32(perTopic), ReplicationFactor: 3,
		})
		if (len(req.Topics)+1)*perTopic > 10_000 || n == topics-1 {
			f.call(req)
			req.Topics = nil
		}
	}
	if got := f.follower.shown.PartitionCount(); got != topics*perTopic {
		f.t.Fatalf("created %d partitions, want %d", got, topics*perTopic)
	}
}

// reportLoads has the controller learn a size and a write rate of every partition.
func (f *fleet) reportLoads() {
	var loads []decide.PartitionLoad
	f.eachPartition(func(t *image.Topic, n int32, _ *image.Partition) {
		id := protocol.TopicIDPartition{ID: t.ID, Partition: n}
		loads = append(loads, decide.PartitionLoad{TopicIDPartition: id, Load: decide.Load{Size: 50, Rate: 20}})
	})
	for some := range slices.Chunk(loads, decide.MostLoads) {
		req := &kmsg.BrokerHeartbeatRequest{BrokerID: 1, BrokerEpoch: int64(f.brokers[0].epoch)}
		decide.TellLoads(req, 1<<40, some)
		f.call(req)
	}
}

func (f *fleet) eachPartition(visit func(*image.Topic, int32, *image.Partition)) {
	for t := range f.follower.shown.Topics() { // the active controller must not find its topics sorted by this
		for n := range t.Partitions {
			visit(t, int32(n), &t.Partitions[n])
		}
	}
}

// checkPlacement runs the periodic placement check without waiting for it.
func (f *fleet) checkPlacement() {
	f.active.placement.reviewBy(f.now)
	f.settle()
}

// kill ends brokers at the same moment, and the controller finds their connections refused.
func (f *fleet) kill(brokers ...*scriptedBroker) {
	for _, b := range brokers {
		b.down = true
		f.active.Lost(f.now, b.id, b.epoch)
	}
	for _, b := range brokers {
		f.await("the broker is fenced", func() bool { return f.follower.shown.Broker(b.id).Fenced })
	}
}

// revive starts a broker. All leaders then add it to their ISRs at once.
func (f *fleet) revive(b *scriptedBroker) {
	f.boot(b)
	requests := make([]kmsg.Request, len(f.brokers))
	for n, leader := range f.brokers {
		requests[n] = &kmsg.AlterPartitionRequest{Version: 3, BrokerID: int32(leader.id), BrokerEpoch: int64(leader.epoch)}
	}
	f.eachPartition(func(t *image.Topic, n int32, p *image.Partition) {
		if slices.Contains(p.Replicas, b.id) {
			proposeFullISR(requests[p.Leader-1].(*kmsg.AlterPartitionRequest), t, n)
		}
	})
	f.call(requests...)
	f.eachPartition(func(t *image.Topic, n int32, p *image.Partition) {
		if slices.Contains(p.Replicas, b.id) && !slices.Contains(p.ISR, b.id) {
			f.t.Fatalf("broker %d is not in the ISR of %s-%d", b.id, t.Name, n)
		}
	})
}

func proposeFullISR(req *kmsg.AlterPartitionRequest, t *image.Topic, n int32) {
	p := &t.Partitions[n]
	change := kmsg.AlterPartitionRequestTopicPartition{
		Partition: n, LeaderEpoch: int32(p.LeaderEpoch), PartitionEpoch: int32(p.PartitionEpoch),
	}
	for _, id := range p.Replicas {
		member := kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: int32(id), BrokerEpoch: -1}
		change.NewEpochISR = append(change.NewEpochISR, member)
	}
	if len(req.Topics) == 0 || req.Topics[len(req.Topics)-1].TopicID != t.ID {
		req.Topics = append(req.Topics, kmsg.AlterPartitionRequestTopic{TopicID: t.ID})
	}
	last := &req.Topics[len(req.Topics)-1]
	last.Partitions = append(last.Partitions, change)
}

// restart is one step of a rolling restart: a controlled shutdown, the return, and the return of the leaderships.
func (f *fleet) restart(b *scriptedBroker) {
	b.stopping = true
	f.await("the broker may stop", func() bool { return b.down })
	f.revive(b)
	f.pass(warmUp)
	f.checkPlacement()
}
