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
}

// inheritedTopic is a topic that the old cluster had tiered.
type inheritedTopic struct {
	ID         protocol.TopicID
	Activation int32
	Pointers   bool
	Configs    map[string]string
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

// InheritRequest returns the request that ends image.JournalUnread. old is the last metadata in that generation of the
// store, or nil to go on without it. The response's data names the topics that have changed. As with MirrorRequest,
// a client cannot make a broker pass one on.
func InheritRequest(old *image.Image, generation int32) (kmsg.Request, error) {
	var in inheritance
	if old != nil {
		in.Generation, in.Offset, in.Defaults = generation, old.Offset(), retentionDefaults(old)
		for t := range old.Topics() {
			if configs := storageConfigs(old, t.Name); config.Tiered(configs) {
				in.Topics = append(in.Topics,
					inheritedTopic{t.ID, old.TieringActivations(t.Name), old.HasPointers(t.Name), configs})
			}
		}
	}
	data, err := json.Marshal(in)
	return &kmsg.EnvelopeRequest{RequestPrincipal: []byte(inheritPrincipal), RequestData: data}, err
}

func (d *decision) inherit(req *kmsg.EnvelopeRequest) (Outcome, error) {
	var in inheritance
	if err := json.Unmarshal(req.RequestData, &in); err != nil {
		return Outcome{}, protocol.Errorf(kerr.InvalidRequest, "The old cluster's topics are malformed: %v", err)
	}
	resp := req.ResponseKind().(*kmsg.EnvelopeResponse)
	if d.view.InheritedGeneration() != image.JournalUnread { // another broker was first
		return d.outcome(resp, false)
	}
	if in.Offset < d.view.SurvivorOffset()-image.OffsetGap/2 {
		in.Topics = nil // an earlier recovery has taken them, or has given them up and used their offsets again
	}
	in.Defaults = missedDefaults(retentionDefaults(d.view), in.Defaults)
	var changed []string
	for _, old := range in.Topics {
		if t := d.view.TopicByID(old.ID); t != nil && config.Tiered(old.Configs) && d.inheritTopic(t.Name, old, &in) {
			changed = append(changed, t.Name)
		}
	}
	d.records = append(d.records, d.view.InheritedGenerationRecords(in.Generation)...)
	resp.ResponseData = []byte(strings.Join(changed, ","))
	return d.divisible(resp)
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
	// leaves the count of activations as it is, so an older journal undoes nothing.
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
	return tagValue(&resp.UnknownTags, inheritTag)
}
