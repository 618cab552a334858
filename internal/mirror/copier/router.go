package copier

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/source"
	"ottla/protocol"
)

const (
	// metadataAge is how often all routes are looked up: a deposed leader may go on answering without an error.
	metadataAge         = 10 * time.Second
	metadataTimeout     = 5 * time.Second
	metadataGap         = 20 * time.Millisecond // between two requests
	partitionsPerChange = 200
	// startTime is how long a controller with ZooKeeper may take to tell restarted brokers of the topics.
	startTime = 10 * time.Minute
)

var errOtherCluster = errors.New("another cluster answers at the source's address")

// broker is a broker of the source, with the partitions that are routed to it.
type broker struct {
	address    string
	partitions atomic.Pointer[[]*partition]
	lanes      [laneKinds]*lane
	stop       context.CancelFunc
}

func (b *broker) wake() {
	for _, l := range b.lanes {
		l.woken.raise()
	}
}

// router finds the partitions' leaders at the source, and runs the lanes to them.
type router struct {
	*Copier
	lanes              sync.WaitGroup
	askedAll, askedAny time.Time
	failed             time.Time // the latest lookup that the source did not answer
}

func (r *router) run(ctx context.Context) {
	defer r.lanes.Wait()
	for ctx.Err() == nil {
		due, idle := r.due(time.Now())
		if len(due) > 0 {
			r.submit(ctx, r.locate(ctx, due))
		}
		r.assign(ctx)
		if len(due) > 0 {
			retry.Sleep(ctx, metadataGap)
		} else {
			retry.SleepOrWake(ctx, idle, r.reroute)
		}
	}
}

// lookup is a partition as it was before the metadata was asked for.
type lookup struct {
	p        *partition
	unrouted bool
}

// due returns the partitions to look up, or else how long to sleep. Those without a route share one request.
func (r *router) due(now time.Time) (due []lookup, idle time.Duration) {
	idle = metadataAge - now.Sub(r.askedAll)
	all := idle <= 0
	if all {
		r.askedAll = now
	}
	for _, p := range r.all() {
		p.mu.Lock()
		lost, silent := p.cursor.stage == unrouted, now.Sub(p.meter.contact) > 2*silence
		if !p.ended() && (all || lost || silent) {
			due = append(due, lookup{p, lost})
			if lost {
				idle = min(idle, p.retryAt.Sub(now))
			} else {
				idle = min(idle, silence-now.Sub(r.askedAny))
			}
		}
		p.mu.Unlock()
	}
	if idle > 0 {
		return nil, min(idle, silence)
	}
	r.askedAny = now
	return due, 0
}

// locate gives partitions their routes. It returns the stops that were decided before, now that the cluster is
// known to be the right one.
func (r *router) locate(ctx context.Context, due []lookup) (stops []state.Stop) {
	listings, err := r.list(ctx, due)
	now := time.Now()
	if err != nil {
		r.failed = now
	}
	for _, d := range due {
		p := d.p
		p.mu.Lock()
		switch {
		case errors.Is(err, errOtherCluster):
			p.cursor.stage, p.cursor.short, p.health.stop = unrouted, suspicion{}, ""
			p.fail(err, now)
		case !d.unrouted && (err != nil || p.cursor.stage == unrouted): // the answer may be older than its failure
		case err != nil:
			p.fail(err, now)
		case p.health.stop != "":
			stops = append(stops, state.Stop{Partition: p.id, Reason: string(p.health.stop)})
			p.retryAt = now.Add(maxBackoff)
		default:
			l := listings.of(p.name, p.id.Partition)
			l.partial = now.Sub(r.failed) < startTime
			p.locate(l, time.UnixMilli(r.link.Mirror.CreatedMs), now)
		}
		p.mu.Unlock()
	}
	return stops
}

func (r *router) submit(ctx context.Context, stops []state.Stop) {
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	for some := range slices.Chunk(stops, partitionsPerChange) {
		logger := r.link.Logger.With("partitions", len(some), "reason", some[0].Reason)
		if p := r.partition(some[0].Partition); p != nil {
			logger = logger.With("topic", p.name, "partition", p.id.Partition)
		}
		if err := r.link.Submit(ctx, state.Change{Stops: some}); err != nil {
			logger.Debug("mirror cannot record stopped partitions yet", "error", err) // Progress shows the reason
			return
		}
		logger.Warn("mirror has stopped copying partitions")
	}
}

// listings is a metadata response. The entry of partition -1 stands for those that a topic does not list.
type listings map[protocol.TopicPartition]listing

func (ls listings) of(topic string, partition int32) listing {
	for _, p := range []int32{partition, -1} {
		if l, ok := ls[protocol.TopicPartition{Topic: topic, Partition: p}]; ok {
			return l
		}
	}
	return listing{err: errOmitted}
}

func (r *router) list(ctx context.Context, due []lookup) (listings, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = false
	for i, d := range due {
		if i == 0 || due[i-1].p.name != d.p.name {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &d.p.name})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, r.link.Client)
	switch want := r.link.Mirror.SourceClusterID; {
	case err != nil:
		return nil, fmt.Errorf("cannot read the source's metadata: %w", source.Explain(err))
	case resp.ClusterID != nil && want != "" && *resp.ClusterID != want:
		return nil, fmt.Errorf("%w: its cluster id is %s, not %s", errOtherCluster, *resp.ClusterID, want)
	case len(resp.Brokers) == 0: // a broker that has not heard from its controller knows no topics either
		return nil, sourceError(kerr.BrokerNotAvailable.Code)
	}
	return listingsOf(resp), nil
}

func listingsOf(resp *kmsg.MetadataResponse) listings {
	addresses := map[int32]string{}
	for _, b := range resp.Brokers {
		addresses[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	ls := listings{}
	for _, t := range resp.Topics {
		if t.Topic == nil {
			continue
		}
		unlisted := listing{route: route{topicID: t.TopicID}, err: sourceError(t.ErrorCode)}
		if unlisted.err == nil {
			unlisted.err = kerr.UnknownTopicOrPartition
		}
		ls[protocol.TopicPartition{Topic: *t.Topic, Partition: -1}] = unlisted
		for _, p := range t.Partitions {
			l := listing{route: route{addresses[p.Leader], t.TopicID, protocol.LeaderEpoch(p.LeaderEpoch)}}
			if resp.Version < 9 { // before Kafka 2.4, the epoch in the metadata can be stale during a reassignment
				l.epoch = protocol.NoLeaderEpoch
			}
			if l.address == "" {
				l.err = sourceError(kerr.LeaderNotAvailable.Code)
			}
			ls[protocol.TopicPartition{Topic: *t.Topic, Partition: p.Partition}] = l
		}
	}
	return ls
}

// assign hands each broker its partitions, and starts and stops lanes accordingly.
func (r *router) assign(ctx context.Context) {
	routed := map[string][]*partition{}
	for _, p := range r.all() {
		p.mu.Lock()
		if address := p.cursor.route.address; address != "" && !p.ended() {
			routed[address] = append(routed[address], p)
		}
		p.mu.Unlock()
	}
	img, _ := r.link.Image()
	r.fetchBytes.Store(fetchSize(r.link.MemoryLimit, len(img.Mirrors()), len(routed)))
	r.mu.Lock()
	defer r.mu.Unlock()
	for address, b := range r.brokers {
		if routed[address] == nil {
			b.stop()
			delete(r.brokers, address)
		}
	}
	for address, partitions := range routed {
		if b := r.brokers[address]; b != nil {
			b.partitions.Store(&partitions)
			b.wake()
		} else {
			r.brokers[address] = r.startBroker(ctx, address, partitions)
		}
	}
}

func (r *router) startBroker(ctx context.Context, address string, partitions []*partition) *broker {
	b := &broker{address: address}
	b.partitions.Store(&partitions)
	ctx, b.stop = context.WithCancel(ctx)
	for kind := range laneKinds {
		b.lanes[kind] = &lane{
			kind: kind, copier: r.Copier, broker: b, woken: make(signal, 1), session: session{incremental: kind == tail},
		}
	}
	for _, l := range b.lanes {
		r.lanes.Go(func() { l.run(ctx) })
	}
	return b
}
