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

// InheritRequest returns the request that ends image.JournalUnread. old is the last metadata in that generation of the
// store, or nil to go on without it. The response's data names the topics that have changed. As with MirrorRequest,
// a client cannot make a broker pass one on.
func InheritRequest(old *image.Image, generation int32) (kmsg.Request, error) {
	var in inheritance
	if old != nil {
		in.Generation = generation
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
	var changed []string
	for _, old := range in.Topics {
		if t := d.view.TopicByID(old.ID); t != nil && d.inheritTopic(t.Name, old) {
			changed = append(changed, t.Name)
		}
	}
	d.records = append(d.records, d.view.InheritedGenerationRecords(in.Generation)...)
	resp.ResponseData = []byte(strings.Join(changed, ","))
	return d.divisible(resp)
}

// inheritTopic repeats a switch that the metadata has missed, and reports whether there was one. Switching off leaves
// the count of activations as it is, so a journal that is older than the metadata undoes nothing.
func (d *decision) inheritTopic(topic string, old inheritedTopic) bool {
	if old.Activation <= d.view.TieringActivations(topic) && (!old.Pointers || d.view.HasPointers(topic)) {
		return false
	}
	names := storageConfigs(d.view, topic)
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
	d.records = append(d.records, d.view.PointerRecords(topic, old.Pointers)...)
	return true
}

// StoreToInherit returns the id of the object store if a registration was refused until an InheritRequest, or "".
func StoreToInherit(resp *kmsg.BrokerRegistrationResponse) string {
	return tagValue(&resp.UnknownTags, inheritTag)
}
