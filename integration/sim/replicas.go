package sim

import (
	"log/slog"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/log"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/replica"
)

// replicas is a node's part as a broker that holds records, from one start to the next crash: the product's manager on the node's log store, whose steps are events here.
type replicas struct {
	n       *node
	store   *log.Store
	manager *replica.Manager
	waits   *purgatory.Purgatory
	storage *storage // nil unless the run is tiered

	leaders []*node                 // of whom this broker follows something
	streams map[*node]*stream       // to them
	retry   map[*node]time.Duration // when one may be made again
	calls   []*parked               // of followers, which wait for news
	asked   []*produce              // of clients, which wait for replicas

	turnAt  time.Duration // of the next planned turn; 0: none
	flushAt time.Duration // the same of a flush
}

// newReplicas opens what the node has; the first image brings the partitions.
func newReplicas(n *node, c *controller) *replicas {
	d := n.s.data
	if d == nil {
		return nil
	}
	r := &replicas{n: n, store: c.store, waits: purgatory.New(), streams: map[*node]*stream{}, retry: map[*node]time.Duration{}}
	r.store.Serial()
	r.storage = newStorage(r)
	static := map[string]string{
		"replica.lag.time.max.ms": strconv.FormatInt(d.plan.lag.Milliseconds(), 10), "log.segment.bytes": strconv.FormatInt(d.plan.segmentBytes, 10), "log.index.interval.bytes": "512",
	}
	o := replica.Options{
		Store: r.store, Broker: n.id, Incarnation: n.incarnation(), Settings: func() config.Values { return config.Values{Static: static} }, Controller: r, Logger: n.s.logger().With("node", n.number), Metrics: d.metrics,
		Leaders: replica.Leaders{Epoch: func() protocol.BrokerEpoch { return n.broker.epoch }},
		Tier:    r.storage.attach(),
	}
	if n.s.diskless != nil {
		o.Resolver, o.ReadTiered = r.storage.diskless.shared, r.storage.diskless.reader.Read
	}
	r.manager = replica.New(o)
	n.s.after(n.s.about(d.plan.checkpoint), r.checkpoint)
	return r
}

func (r *replicas) ended() bool { return r.n.replicas != r || !r.n.up }

// apply follows the image. It runs inside the turn of the controller.
func (r *replicas) apply(img *image.Image, delta *image.Delta) {
	if r == nil {
		return
	}
	r.manager.Apply(img, delta)
	if len(delta.Topics) > 0 {
		r.leaders = r.leaders[:0]
		for t := range img.Topics() {
			for n := range t.Partitions {
				r.follow(&t.Partitions[n])
			}
		}
	}
	r.plan(r.n.s.now)
}

func (r *replicas) follow(p *image.Partition) {
	if p.Leader == protocol.NoBroker || p.Leader == r.n.id || !slices.Contains(p.Replicas, r.n.id) {
		return
	}
	if leader := r.n.s.nodes[p.Leader-1]; !slices.Contains(r.leaders, leader) {
		r.leaders = append(r.leaders, leader)
	}
}

// plan has a turn come at some time, if none comes before.
func (r *replicas) plan(at time.Duration) {
	if r.turnAt != 0 && r.turnAt <= at {
		return
	}
	r.turnAt = max(at, 1)
	r.n.s.at(r.turnAt, func() {
		if r.turnAt != 0 && r.turnAt <= r.n.s.now {
			r.turnAt = 0
			r.turn()
		}
	})
}

// do lets something happen to the manager, and then all that has become possible.
func (r *replicas) do(what func()) {
	r.n.protect(func() {
		what()
		r.turnAt = 0
		r.work()
	})
}

func (r *replicas) turn() {
	if !r.ended() && !r.n.busy(r.turn) {
		r.do(func() {})
	}
}

func (r *replicas) work() {
	s := r.n.s
	if next := r.manager.Step(time.Now()); !next.IsZero() {
		r.plan(s.data.when(next))
	}
	r.answerFollowers()
	r.callLeaders()
	r.answerClients()
	r.storage.step()
	r.planFlush()
	if err := r.n.controller.log.Err(); err != nil {
		r.n.ended(err)
	}
}

// planFlush has the disk do what is due; it takes its time.
func (r *replicas) planFlush() {
	s := r.n.s
	due, any := r.store.NextFlush()
	if !any {
		return
	}
	at := max(s.data.when(due), s.now)
	if r.flushAt != 0 && r.flushAt <= at {
		return
	}
	takes := r.n.syncTime()
	if r.flushAt != 0 && r.flushAt <= at+takes {
		return
	}
	at += takes + 1
	r.flushAt = at
	s.at(at, func() { r.flush(at) })
}

// syncTime draws how long the disk takes for a flush.
func (n *node) syncTime() time.Duration {
	s := n.s
	takes := s.about(s.data.plan.syncFor) + n.symptoms().syncDelay
	if s.now < n.slowUntil {
		takes += s.about(s.plan.slowFor)
	}
	return takes
}

func (r *replicas) flush(at time.Duration) {
	again := func() { r.flush(at) }
	if r.ended() || r.flushAt != at || r.n.busy(again) || r.n.stalls(again) {
		return
	}
	r.do(func() {
		r.flushAt = 0
		r.store.FlushDue()
	})
}

// checkpoint does what the store's housekeeper does now and then.
func (r *replicas) checkpoint() {
	if r.ended() || r.n.busy(r.checkpoint) || r.n.stalls(r.checkpoint) {
		return
	}
	r.do(func() {
		r.store.Checkpoint()
		r.store.Retire()
		r.store.RemoveDue()
	})
	r.n.s.after(r.n.s.about(r.n.s.data.plan.checkpoint), r.checkpoint)
}

// AlterISR has the quorum decide who is in sync (replica.Controller), as internal/node does.
func (r *replicas) AlterISR(proposals []replica.Proposal, done func([]error, error)) {
	req := kmsg.NewPtrAlterPartitionRequest()
	req.Version = req.MaxVersion()
	req.BrokerID, req.BrokerEpoch = int32(r.n.id), int64(r.n.broker.epoch)
	for _, p := range proposals {
		t := kmsg.NewAlterPartitionRequestTopic()
		t.TopicID = p.ID
		k := kmsg.NewAlterPartitionRequestTopicPartition()
		k.Partition, k.LeaderEpoch, k.PartitionEpoch = p.Partition, int32(p.LeaderEpoch), int32(p.PartitionEpoch)
		for _, m := range p.ISR {
			b := kmsg.NewAlterPartitionRequestTopicPartitionNewEpochISR()
			b.BrokerID, b.BrokerEpoch = int32(m.Broker), int64(m.Epoch)
			k.NewEpochISR = append(k.NewEpochISR, b)
		}
		t.Partitions = append(t.Partitions, k)
		req.Topics = append(req.Topics, t)
		r.n.s.sickness.proposed(p)
		r.n.s.say("%d wants %v-%d in sync: %v", r.n.number, p.ID[15], p.Partition, p.ISR)
	}
	r.n.s.cover.Proposals += len(proposals)
	r.n.s.after(r.outlived(proposals[0]), func() {
		r.n.s.forward(r.n, req, func(resp kmsg.Response, err error) {
			if r.ended() { // the node has restarted while the proposal was delayed
				return
			}
			r.do(func() {
				if err == nil {
					err = kerr.ErrorForCode(resp.(*kmsg.AlterPartitionResponse).ErrorCode)
				}
				if err != nil {
					done(nil, err)
					return
				}
				each := make([]error, len(proposals))
				for n, t := range resp.(*kmsg.AlterPartitionResponse).Topics {
					each[n] = kerr.ErrorForCode(t.Partitions[0].ErrorCode)
				}
				done(each, nil)
			})
		})
	})
}

// outlived is how long a proposal is under way before anybody hears of it. Now and then that is long enough for one of those whom it names to lose its power and to be back as another process.
func (r *replicas) outlived(p replica.Proposal) time.Duration {
	s := r.n.s
	if s.healed || !s.chance(s.data.plan.late) {
		return 0
	}
	if n := s.nodes[p.ISR[s.dice.IntN(len(p.ISR))].Broker-1]; n != r.n && n.up {
		n.crash(s.survival())
	}
	return s.about(2 * s.plan.downFor)
}

// Assign has the quorum take note of where replicas are (replica.Controller).
func (r *replicas) Assign(to protocol.DirectoryID, list []protocol.TopicIDPartition, done func([]error, error)) {
	req := decide.NewAssignDirsRequest(r.n.id, r.n.broker.epoch, to, list)
	r.n.s.forward(r.n, req, func(resp kmsg.Response, err error) {
		r.do(func() { done(decide.AssignDirsErrors(resp, err)) })
	})
}

// logger is what brokers say, for who watches.
func (s *simulation) logger() *slog.Logger {
	if s.trace.watch == nil {
		return quiet
	}
	return slog.New(slog.NewTextHandler(s.trace.watch, nil))
}
