package sim

import (
	"fmt"
	"iter"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/storage/object"
	"ottla/protocol"
	"ottla/protocol/config"
)

// tiers is what a tiered run has besides a replicated one: the store, the catalog, and an operator.
type tiers struct {
	s       *simulation
	plan    *tierPlan
	store   objectStore
	catalog catalogLog
	jobs    []*job // that have begun and not ended

	isolated bool // no replica can reach another
}

// storeID is ottla.storage.id.
var storeID = protocol.ID{15: 1}.String()

func newTiers(s *simulation) *tiers {
	if s.plan.tiers.length == 0 {
		return nil
	}
	t := &tiers{s: s, plan: &s.plan.tiers}
	t.store = objectStore{objects: map[string][]byte{}, written: map[string][]byte{}}
	t.catalog.committed = replayCatalog(s, nil)
	for l := range t.ledgers() {
		l.archive = newArchive(l)
	}
	return t
}

func (t *tiers) ledgers() iter.Seq[*ledger] {
	return func(yield func(*ledger) bool) {
		for _, topic := range t.s.data.topics {
			for _, l := range topic.logs {
				if !yield(l) {
					return
				}
			}
		}
	}
}

// parseKey returns an object's partition and id, and its name in the trace.
func (t *tiers) parseKey(key string) (*ledger, object.ID, string) {
	p, id, _, ok := object.ParseKey(key)
	if !ok {
		panic("no object has the key " + key)
	}
	l := t.s.data.ledger(p.ID, int(p.Partition))
	return l, id, fmt.Sprintf("%s/%s", l, path.Base(key))
}

func (t *tiers) start() {
	if t == nil {
		return
	}
	s := t.s
	t.adoptStore()
	t.watchCatalog()
	s.fault(t.plan.outages, t.storeOutage)
	s.fault(t.plan.failovers, t.deposeCatalog)
	s.fault(t.plan.isolations, t.isolate)
	s.often(t.plan.unclean, t.electUncleanly)
	s.often(t.plan.deleteRecords, t.deleteRecords)
	s.often(t.plan.rewinds, func() { s.data.consumers[s.dice.IntN(len(s.data.consumers))].rewind() })
	s.often(t.plan.switches, func() {
		topic := t.anyLedger().topic
		t.switchTiering(topic, !topic.isTiered)
		if topic.isTiered && s.dice.IntN(3) > 0 { // and on again, perhaps before every node has heard of it
			s.after(s.about(t.plan.offFor), func() { t.switchTiering(topic, true) })
		}
	})
	for _, topic := range s.data.topics {
		if topic.tiered.deletedAt > 0 {
			s.after(topic.tiered.deletedAt, func() { t.deleteTopic(topic) })
		}
	}
	s.often(time.Second, func() {
		// Every run has uploads, also if its topics began without tiering.
		topic := t.anyLedger().topic
		if !topic.isTiered && (topic.offAt == 0 && s.now > t.plan.length/3 || s.now > t.plan.length) {
			t.switchTiering(topic, true)
		}
	})
}

// enough tells whether what belongs to every tiered run has happened.
func (t *tiers) enough() bool {
	return t == nil || t.s.now >= t.plan.length && !t.isolated && t.s.cover.ObjectsAdded > 0 && t.s.diskless.enough()
}

func (t *tiers) anyLedger() *ledger {
	topic := t.s.data.topics[t.s.dice.IntN(len(t.s.data.topics))]
	return topic.logs[t.s.dice.IntN(len(topic.logs))]
}

// adoptStore sets ottla.storage.id, without which no topic can be tiered.
func (t *tiers) adoptStore() {
	if t.s.judge.images[t.s.judge.end()].StorageID() == "" {
		t.s.data.want(config.StorageID, storeID)
		t.s.after(200*time.Millisecond, t.adoptStore)
	}
}

// imageChanged follows the topics through a committed entry of the metadata log.
func (t *tiers) imageChanged(img *image.Image) {
	if t == nil {
		return
	}
	for _, topic := range t.s.data.topics {
		found := img.Topic(topic.name)
		if found != nil {
			topic.id = found.ID // brokers begin their work before data.create looks again
		}
		_, tiered := metadata{img}.Topic(topic.id)
		switch {
		case found == nil && !topic.id.IsZero() && !topic.deleted:
			t.s.cover.TopicsDeleted++
			t.s.say("%s is deleted", topic.name)
			topic.deleted = true
		case tiered && !topic.isTiered:
			t.s.cover.SwitchedOn++
			t.s.say("%s is tiered from offset %d on", topic.name, img.Offset())
		case !tiered && topic.isTiered:
			t.s.cover.SwitchedOff++
			t.s.say("%s is not tiered from offset %d on", topic.name, img.Offset())
			topic.offAt = img.Offset()
			for _, l := range topic.logs {
				l.archive.discardable = l.archive.highestEnd
			}
		}
		topic.isTiered = tiered
	}
}

// ask sends an operator's request, whose outcome shows in the metadata.
func (t *tiers) ask(req kmsg.Request) {
	if n := t.s.client.leader(); n != nil {
		t.s.forward(n, req, func(kmsg.Response, error) {})
	}
}

// switchTiering switches tiering on or off. A compacted topic can only be switched off under the policy
// delete, and gets its own policy back in the same request.
func (t *tiers) switchTiering(topic *topic, on bool) {
	change := []string{"remote.storage.enable", strconv.FormatBool(on)}
	if topic.tiered.keys > 0 {
		change = append(change, "cleanup.policy", "compact")
	}
	if on || topic.tiered.keys == 0 {
		t.ask(setConfigs(topic, change...))
	} else if n := t.s.client.leader(); n != nil {
		t.s.forward(n, setConfigs(topic, "cleanup.policy", "delete"), func(kmsg.Response, error) {
			if !t.s.healed {
				t.ask(setConfigs(topic, change...))
			}
		})
	}
}

// setConfigs returns a request that sets a topic's configs, given as names and values in turn.
func setConfigs(topic *topic, pairs ...string) kmsg.Request {
	resource := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic.name,
	}
	for pair := range slices.Chunk(pairs, 2) {
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: pair[0], Value: &pair[1]})
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version, req.Resources = 1, []kmsg.IncrementalAlterConfigsRequestResource{resource}
	return req
}

// deleteTopic asks until the topic is gone, or the faults have ended.
func (t *tiers) deleteTopic(topic *topic) {
	if topic.deleted || t.s.healed {
		return
	}
	if !topic.id.IsZero() {
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.Version, req.Topics = 6, []kmsg.DeleteTopicsRequestTopic{{TopicID: topic.id}}
		t.ask(req)
	}
	t.s.after(time.Second, func() { t.deleteTopic(topic) })
}

// deleteRecords moves the log start offset of a partition to anywhere up to its high watermark.
func (t *tiers) deleteRecords() {
	s, l := t.s, t.anyLedger()
	n, _ := s.data.locate(l)
	if n == nil || !n.up || s.now < n.busyUntil {
		return
	}
	n.replicas.do(func() {
		part, err := n.replicas.manager.Leader(l.topic.id, l.partition)
		if err != nil {
			return
		}
		o := part.Offsets()
		before := o.LogStart + protocol.Offset(s.dice.Int64N(int64(o.HighWatermark-o.LogStart)+1))
		if _, err := part.DeleteRecords(before); err == nil {
			s.cover.DeleteRecords++
			s.say("%d deletes the records of %s before %d", n.number, l, before)
			l.archive.requested = max(l.archive.requested, before)
		}
	})
}

// electUncleanly gives each partition without a leader any replica that is up, and accepts the loss.
func (t *tiers) electUncleanly() {
	for l := range t.ledgers() {
		if p := l.newest(); p == nil || p.Leader != protocol.NoBroker {
			continue
		}
		t.s.judge.copies.accepted[protocol.TopicIDPartition{ID: l.topic.id, Partition: l.partition}] = true
		req := kmsg.NewPtrElectLeadersRequest()
		req.Version, req.ElectionType = 2, 1
		req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: l.topic.name, Partitions: []int32{l.partition}}}
		t.ask(req)
	}
}
