package decide

// Recovered metadata may have missed that a topic became tiered or diskless, and brokers would take that for a switch
// off. So the first broker must bring what the old cluster's journal says about its topics before it can register.

import (
	"encoding/json"
	"maps"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/base/tagged"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	inheritPrincipal = "inherit"
	// inheritTag, in a refused BrokerRegistration, is the id of the store whose journal the broker must read.
	inheritTag = 10_021
)

type inheritance struct {
	Generation int32
	Offset     protocol.Offset   // of the journal's metadata
	Defaults   map[string]string // its retentionDefaults
	Topics     []inheritedTopic
	Trash      []protocol.TopicID
	Inventory  *inventory // nil without a journal
	Gaps       JournalGaps

	Broker protocol.BrokerID // that sends the request
	// WithoutStore says that the operator gives up what only the store has.
	WithoutStore bool
	// Relist makes it a RelistRequest, which has no other field.
	Relist bool
}

// inheritedTopic is a topic that the old cluster had tiered.
type inheritedTopic struct {
	ID         protocol.TopicID
	Activation int32
	Pointers   bool
	Configs    map[string]string

	Name              string
	ReplicationChosen bool
	Partitions        []inheritedPartition
}

type inheritedPartition struct {
	Replicas    []protocol.BrokerID
	LeaderEpoch protocol.LeaderEpoch
}

// storageConfigs returns those of a topic's configs that say where and how long its records are kept.
func storageConfigs(img *image.Image, topic string) map[string]string {
	configs := map[string]string{}
	for name, value := range img.Config(config.Topic, topic) {
		if name == config.DisklessEnable || name == "cleanup.policy" || strings.HasPrefix(name, "remote.") ||
			strings.Contains(name, "retention") || strings.Contains(name, "compaction.lag") {
			configs[name] = value
		}
	}
	return configs
}

// keepAll has the topic configs that delete tiered records, each with the value that deletes none.
var keepAll = map[string]string{"cleanup.policy": "", "retention.bytes": "-1", "retention.ms": "-1"}

// retentionDefaults returns the cluster-wide defaults of the configs in keepAll.
func retentionDefaults(img *image.Image) map[string]string {
	defaults := map[string]string{}
	for name := range keepAll {
		if value, set := img.Config(config.Broker, "")["log."+name]; set {
			defaults[name] = value
		}
	}
	return defaults
}

// InheritRequest returns the request with which a broker ends image.JournalUnread. old is the last metadata in that
// generation of the store, or nil if there is none. The response's data names the topics that have changed. As with
// MirrorRequest, a client cannot make a broker pass one on.
// The sender, from, can take the partitions that the recovery has missed.
func InheritRequest(
	from protocol.BrokerID, old *image.Image, generation int32, gaps JournalGaps,
) (kmsg.Request, error) {
	in := inheritance{Broker: from}
	if old == nil {
		return in.request()
	}
	in.Generation, in.Offset, in.Defaults = generation, old.Offset(), retentionDefaults(old)
	in.Inventory, in.Gaps = inventoryOf(old), gaps
	for _, t := range old.Trash() {
		in.Trash = append(in.Trash, t.ID)
	}
	for t := range old.Topics() {
		configs := storageConfigs(old, t.Name)
		if !config.Tiered(configs) {
			continue
		}
		topic := inheritedTopic{
			ID: t.ID, Activation: old.TieringActivations(t.Name), Pointers: old.HasPointers(t.Name), Configs: configs,
			Name: t.Name, ReplicationChosen: t.ReplicationChosen,
		}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, inheritedPartition{p.Replicas, p.LeaderEpoch})
		}
		in.Topics = append(in.Topics, topic)
	}
	return in.request()
}

// InheritNothingRequest is the InheritRequest of a broker that must not read the store. No leader will wait for it.
func InheritNothingRequest() (kmsg.Request, error) { return inheritance{WithoutStore: true}.request() }

// RelistRequest returns the request that has all leaders list their objects again: see image.CatalogLoss.
func RelistRequest() (kmsg.Request, error) { return inheritance{Relist: true}.request() }

func (in inheritance) request() (kmsg.Request, error) {
	data, err := json.Marshal(in)
	return &kmsg.EnvelopeRequest{RequestPrincipal: []byte(inheritPrincipal), RequestData: data}, err
}

func (d *decision) inherit(req *kmsg.EnvelopeRequest) (Outcome, error) {
	var in inheritance
	if err := json.Unmarshal(req.RequestData, &in); err != nil {
		return Outcome{}, protocol.Errorf(kerr.InvalidRequest, "The old cluster's topics are malformed: %v", err)
	}
	resp := req.ResponseKind().(*kmsg.EnvelopeResponse)
	unread, loss := d.view.InheritedGeneration() == image.JournalUnread, d.view.Offset()+1
	if in.Relist && !unread {
		d.records = append(d.records, d.view.CatalogLossRecords(loss)...)
	}
	if in.Relist || !unread { // or another broker was first
		return d.outcome(resp, false)
	}
	if in.Offset < d.view.SurvivorOffset()-image.OffsetGap/2 {
		in.Topics = nil // an earlier recovery has taken them, or has given them up and used their offsets again
	}
	in.Defaults = missedDefaults(retentionDefaults(d.view), in.Defaults)
	d.deleteReplaced(&in)
	d.noteUndone(&in)
	var changed []string
	for _, old := range in.Topics {
		if !config.Tiered(old.Configs) {
			continue
		}
		// Older metadata may have a topic that the survivor knows to be deleted.
		added := in.Offset > d.view.SurvivorOffset() && d.inheritPartitions(old, in.Broker)
		if t := d.view.TopicByID(old.ID); t != nil {
			old.Name = t.Name
		} else if !added {
			continue
		}
		if d.inheritTopic(old.Name, old, &in) || added {
			changed = append(changed, old.Name)
		}
	}
	if in.WithoutStore {
		loss = 0
	}
	d.records = append(d.records, d.view.InheritedGenerationRecords(in.Generation)...)
	d.records = append(d.records, d.view.CatalogLossRecords(loss)...)
	resp.ResponseData = []byte(strings.Join(changed, ","))
	return d.divisible(resp)
}

// inheritPartitions creates the topic and the partitions that the metadata has missed, and reports whether there
// were any. The broker leads them once it has registered, and continues them at their tiered ends. A topic whose
// name another one has stays away.
func (d *decision) inheritPartitions(old inheritedTopic, broker protocol.BrokerID) bool {
	known := 0
	switch t := d.view.TopicByID(old.ID); {
	case broker == protocol.NoBroker:
		return false
	case t != nil:
		known = len(t.Partitions)
	case len(old.Partitions) == 0 || d.view.Topic(old.Name) != nil || trash.IsHiddenName(old.Name):
		return false
	default:
		k := &record.Topic{Name: old.Name, Id: old.ID[:], ReplicationChosen: old.ReplicationChosen}
		d.records = append(d.records, record.Of(k))
	}
	for n := known; n < len(old.Partitions); n++ {
		p := old.Partitions[n]
		k := &record.Partition{
			TopicId: old.ID[:], Partition: int32(n), Leader: int32(protocol.NoBroker),
			Replicas: []int32{int32(broker)}, Elr: []int32{int32(broker)},
			Directories: make([]byte, len(protocol.DirectoryID{})),
			LeaderEpoch: int32(p.LeaderEpoch) + image.EpochGap, PartitionEpoch: image.EpochGap,
		}
		for _, id := range p.Replicas { // ReplaceLost gives these to the brokers that join
			if id != broker && IsLost(d.view, id) && len(k.Replicas) < len(p.Replicas) {
				k.Replicas, k.Directories = append(k.Replicas, int32(id)), append(k.Directories, image.Copying[:]...)
			}
		}
		d.records = append(d.records, record.Of(k))
	}
	return known < len(old.Partitions)
}

// missedDefaults returns the defaults that the old cluster had set, changed or removed. A removed one keeps all
// records, because the properties that each broker used instead are unknown.
func missedDefaults(known, journaled map[string]string) map[string]string {
	missed := map[string]string{}
	for name := range known {
		missed[name] = keepAll[name]
	}
	maps.Copy(missed, journaled)
	maps.DeleteFunc(missed, func(name, value string) bool {
		was, set := known[name]
		return set && value == was
	})
	return missed
}

// inheritTopic repeats the changes that the metadata has missed, and reports whether there were any. An outdated
// retention would delete the objects that the topic inherits.
func (d *decision) inheritTopic(topic string, old inheritedTopic, in *inheritance) bool {
	for name, value := range in.Defaults { // as defaults they would also apply to topics whose configs are outdated
		if _, set := old.Configs[name]; !set && !config.UntilFinished(old.Configs) {
			old.Configs[name] = value
		}
	}
	// A switch counts at any offset, because the survivor's last entries may never have been committed. Switching off
	// never lowers the count of activations, so an older journal undoes nothing.
	switched := old.Activation > d.view.TieringActivations(topic) || old.Pointers && !d.view.HasPointers(topic)
	names := storageConfigs(d.view, topic)
	if !switched && (in.Offset <= d.view.SurvivorOffset() || maps.Equal(names, old.Configs)) {
		return false
	}
	maps.Copy(names, old.Configs)
	for _, name := range sortedKeys(names) {
		k := &record.Config{ResourceType: int32(config.Topic), ResourceName: topic, Name: name}
		if value, set := old.Configs[name]; set {
			k.Value = &value
		}
		d.records = append(d.records, record.Of(k))
	}
	// These are last, so that the next request completes a decision that was cut short.
	d.records = append(d.records, d.view.TieringActivationRecords(topic, old.Activation)...)
	d.records = append(d.records, d.view.PointerRecords(topic, old.Pointers || d.view.HasPointers(topic))...)
	return true
}

// StoreToInherit returns the id of the object store if a registration was refused until an InheritRequest, or "".
func StoreToInherit(resp *kmsg.BrokerRegistrationResponse) string {
	return string(tagged.Value(&resp.UnknownTags, inheritTag))
}
