package sim

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/replica"
)

// data is what a replicated run has beside the quorum: topics of several replicas, and clients that write and read them. The time of the bubble that it runs in follows the queue's, for the packages that read the clock.
type data struct {
	s         *simulation
	plan      *dataPlan
	began     time.Time
	metrics   *replica.Metrics
	topics    []*topic
	producers []*producer
	consumers []*consumer
	ids       protocol.ProducerID
	cuts      map[link]int                      // of connections between followers and leaders; those of the network are between controllers, and between brokers and controllers
	lost      map[protocol.BrokerID]protocol.ID // the last process of each broker that a power cut has ended
	moves     moves
	done      bool // producers write nothing new
}

// dataTopics begins the names of the topics that hold records.
const dataTopics = "d"

// topic is one that the simulation has created.
type topic struct {
	topicPlan
	name string
	id   protocol.TopicID // zero until it is in an image
	logs []*ledger        // by partition

	// In a tiered run, as of the newest image.
	isTiered, isDiskless, deleted bool
	offAt                         protocol.Offset // of the image in which tiering was last switched off; 0: never
}

func newData(s *simulation) *data {
	if s.plan.data.replicas == 0 {
		return nil
	}
	d := &data{s: s, plan: &s.plan.data, began: time.Now(), cuts: map[link]int{}, lost: map[protocol.BrokerID]protocol.ID{}, metrics: replica.NewMetrics(nil)}
	for n, p := range d.plan.topics {
		t := &topic{topicPlan: p, name: dataTopics + strconv.Itoa(n)}
		for k := range p.partitions {
			t.logs = append(t.logs, newLedger(s, t, int32(k)))
		}
		d.topics = append(d.topics, t)
	}
	return d
}

// clock brings the time of the bubble to that of the queue. A log that waits for space sleeps within an event. The
// brokers' clock has then jumped ahead, and must go on from there.
func (d *data) clock() {
	if d == nil {
		return
	}
	if behind := d.s.now - time.Since(d.began); behind > 0 {
		time.Sleep(behind)
	} else {
		d.began = d.began.Add(-behind)
	}
}

// when is the virtual time of a moment of the bubble's clock.
func (d *data) when(t time.Time) time.Duration { return t.Sub(d.began) }

// start creates the topics and has clients use them.
func (d *data) start() {
	d.s.fault(d.s.plan.cuts, d.split)
	d.s.often(d.plan.elections, d.elect)
	d.s.often(d.plan.reassigns, d.reassign)
	d.s.often(d.plan.drains, d.drain)
	d.s.often(d.plan.rots, d.rot)
	for _, t := range d.topics {
		d.create(t)
	}
	for _, t := range d.topics {
		for _, l := range t.logs {
			transactions := false
			for range d.plan.producers {
				p := newProducer(d, len(d.producers), l)
				d.producers = append(d.producers, p)
				transactions = transactions || p.txn != nil
			}
			d.consumers = append(d.consumers, newConsumer(d, l, 0))
			if transactions {
				d.consumers = append(d.consumers, newConsumer(d, l, 1))
			}
		}
	}
}

// create asks for a topic until it is there.
func (d *data) create(t *topic) {
	s := d.s
	img := s.judge.images[s.judge.end()]
	if found := img.Topic(t.name); found != nil {
		t.id = found.ID
		s.after(growsAfter, func() { d.grow(t) })
		return
	}
	if t.deleted {
		return
	}
	if n := s.client.leader(); n != nil && inService(img) >= d.plan.replicas {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Version = 7
		k := kmsg.NewCreateTopicsRequestTopic()
		k.Topic, k.NumPartitions, k.ReplicationFactor = t.name, d.initialPartitions(t), int16(d.plan.replicas)
		k.Configs = []kmsg.CreateTopicsRequestTopicConfig{property("ottla.durability", t.durability())}
		if t.minInSync != image.DefaultMinISR {
			k.Configs = append(k.Configs, property(image.MinISRConfig, strconv.Itoa(t.minInSync)))
		}
		k.Configs = append(k.Configs, t.tiered.configs()...)
		req.Topics = append(req.Topics, k)
		s.forward(n, req, func(resp kmsg.Response, err error) {
			if err == nil {
				s.say("%s is created: %v", t.name, kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode))
			}
		})
	}
	s.after(200*time.Millisecond, func() { d.create(t) })
}

// elect has preferred replicas lead again, without waiting for anything.
func (d *data) elect() {
	s := d.s
	if n := s.client.leader(); n != nil {
		req := kmsg.NewPtrElectLeadersRequest()
		req.Version = 2
		s.forward(n, req, func(kmsg.Response, error) {})
	}
}

func property(name, value string) kmsg.CreateTopicsRequestTopicConfig {
	c := kmsg.NewCreateTopicsRequestTopicConfig()
	c.Name, c.Value = name, &value
	return c
}

func inService(img *image.Image) (n int) {
	for _, b := range img.Brokers() {
		if b.Active() {
			n++
		}
	}
	return n
}

// newest is a partition as the quorum has decided last; nil before its topic is created.
func (l *ledger) newest() *image.Partition {
	return l.s.judge.images[l.s.judge.end()].Partition(l.topic.id, l.partition)
}

// changed counts what an entry has made of a replicated topic.
func (d *data) changed(img *image.Image, c image.TopicChange) {
	if d == nil || c.Old == nil || c.New == nil || d.ledger(c.New.ID, 0) == nil {
		return
	}
	cover := &d.s.cover
	for n := range c.Old.Partitions {
		was, is := &c.Old.Partitions[n], &c.New.Partitions[n]
		if l := d.ledger(c.New.ID, n); l != nil {
			l.vouched(img, is)
			l.mended(is)
		}
		if is.Leader != was.Leader && is.Leader != protocol.NoBroker {
			cover.LeaderChanges++
		}
		if len(is.ISR) < len(was.ISR) {
			cover.ISRShrinks++
		} else if len(is.ISR) > len(was.ISR) {
			cover.ISRGrows++
		}
		if l := d.ledger(c.New.ID, n); l != nil {
			for _, id := range is.ISR {
				if !slices.Contains(was.ISR, id) {
					l.whoJoinsHasWhatIsCommitted(img.Broker(id))
				}
			}
		}
		if is.LeaderEpoch != was.LeaderEpoch || len(is.ISR) != len(was.ISR) {
			shown := *is
			shown.Reassignment = nil // an address would differ between two runs of a seed
			d.s.say("%s-%d: %+v, %+v", c.Name(), n, shown, is.Reassignment)
		}
	}
}

// enough tells whether what belongs to every replicated run has happened.
func (d *data) enough() bool {
	return d == nil || d.s.cover.LeaderChanges > 0 && d.s.cover.ISRShrinks > 0 && d.s.cover.ISRGrows > 0 && d.s.cover.RecordsAcked > 0
}

// split cuts some followers off from their leaders, or the other way, for a while.
func (d *data) split() {
	s := d.s
	s.cover.ReplicaCuts++
	var links []link
	for a := range s.nodes {
		for b := range s.nodes {
			if a != b && s.dice.IntN(3) == 0 {
				links = append(links, link{a, b})
				d.cuts[link{a, b}]++
			}
		}
	}
	s.say("no replication along %v", links)
	s.after(s.about(s.plan.cutFor), func() {
		for _, l := range links {
			d.cuts[l] = max(0, d.cuts[l]-1)
		}
	})
}

// heal ends what is wrong between brokers.
func (d *data) heal() {
	if d == nil {
		return
	}
	clear(d.cuts)
	d.takePart()
	if !d.enough() {
		d.s.cover.Uneventful++
	}
}

// ledger is that of a partition; nil if the simulation has not created its topic.
func (d *data) ledger(id protocol.TopicID, partition int) *ledger {
	for _, t := range d.topics {
		if t.id == id {
			return t.logs[partition]
		}
	}
	return nil
}

// powerCut notes that a node may have lost what was not synced.
func (d *data) powerCut(n *node) {
	if d == nil {
		return
	}
	d.lost[n.id] = n.incarnation()
	for _, t := range d.topics {
		for _, l := range t.logs {
			if p := l.newest(); p != nil {
				l.vouched(d.s.judge.images[d.s.judge.end()], p)
			}
		}
	}
}

// forgot tells whether the power was cut of the process that the quorum knows, or since.
func (d *data) forgot(b *image.Broker) bool {
	lost := d.lost[b.ID]
	return bytes.Compare(b.Incarnation[:], lost[:]) <= 0 // later ones are greater
}
