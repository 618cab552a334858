package admin

import (
	"cmp"
	"context"
	"maps"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/marker"
	"ottla/internal/base/nullable"
	"ottla/internal/base/tagged"
	"ottla/protocol"
	"ottla/protocol/config"
)

// LiveConfigs are the configs of a topic, of a broker, or of the cluster.
type LiveConfigs struct {
	Layers    config.Values
	Effective map[string]string
	// Defaulted is the answer to protocol.DefaultedTag. It is nil if the broker is of an earlier release.
	Defaulted *bool
}

// ConfigTarget returns topic/NAME, broker/ID, or cluster for the empty name.
func ConfigTarget(scope config.Scope, name string) string {
	if name == "" {
		return "cluster"
	}
	return map[config.Scope]string{config.Topic: "topic/", config.Broker: "broker/"}[scope] + name
}

// CannotConfigure is Cannot for the configs of a target such as topic/NAME or group/NAME.
func (n Need) CannotConfigure(verb, target string, err error, message string) error {
	resourceType, name, _ := strings.Cut(target, "/")
	return Need{n.operation, resourceType, []string{name}}.cannot(verb+" the configs of "+target, err, message)
}

// ReadLiveConfigs returns the configs that it can read, by the name of their resource, and the first error.
func ReadLiveConfigs(ctx context.Context, broker kmsg.Requestor, scope config.Scope,
	names ...string) (map[string]LiveConfigs, error) {
	live := map[string]LiveConfigs{}
	if len(names) == 0 {
		return live, nil
	}
	req := &kmsg.DescribeConfigsRequest{IncludeSynonyms: true}
	for _, name := range names {
		r := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceType(scope), ResourceName: name}
		r.UnknownTags.Set(protocol.DefaultedTag, nil)
		req.Resources = append(req.Resources, r)
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, ToDescribeConfigs.CannotConfigure("describe", ConfigTarget(scope, names[0]), err, "")
	}
	for _, r := range resp.Resources {
		err = cmp.Or(err, ToDescribeConfigs.CannotConfigure("describe", ConfigTarget(scope, r.ResourceName),
			kerr.ErrorForCode(r.ErrorCode), nullable.OrEmpty(r.ErrorMessage)))
		if r.ErrorCode == 0 {
			live[r.ResourceName] = splitIntoLayers(scope, r)
		}
	}
	return live, err
}

func splitIntoLayers(scope config.Scope, r kmsg.DescribeConfigsResponseResource) LiveConfigs {
	effective := map[string]string{}
	layers := map[config.Source]map[string]string{
		config.TopicOverride: {}, config.DynamicBroker: {}, config.DynamicDefault: {}, config.StaticBroker: {},
	}
	put := func(source kmsg.ConfigSource, name string, value *string) {
		if layer := layers[config.Source(source)]; layer != nil {
			layer[name] = nullable.OrEmpty(value)
		}
	}
	for _, entry := range r.Configs {
		effective[entry.Name] = nullable.OrEmpty(entry.Value)
		if scope == config.Topic || r.ResourceName == "" { // a broker's entry may have the source of a synonym
			put(entry.Source, entry.Name, entry.Value)
		}
		for _, synonym := range entry.ConfigSynonyms {
			put(synonym.Source, synonym.Name, synonym.Value)
			// An upgraded cluster has another default for the trash than the table of configs.
			isTrashDefault := synonym.Name == marker.TrashMs && synonym.Source == kmsg.ConfigSourceDefaultConfig
			if isTrashDefault && layers[config.StaticBroker][marker.TrashMs] == "" {
				put(kmsg.ConfigSourceStaticBrokerConfig, synonym.Name, synonym.Value)
			}
		}
	}
	var defaulted *bool
	if answer := tagged.Value(&r.UnknownTags, protocol.DefaultedTag); len(answer) == 1 {
		defaulted = new(answer[0] == 1)
	}
	return LiveConfigs{Effective: effective, Defaulted: defaulted, Layers: config.Values{
		Override: layers[config.TopicOverride], DynamicBroker: layers[config.DynamicBroker],
		DynamicDefault: layers[config.DynamicDefault], Static: layers[config.StaticBroker],
	}}
}

// EditConfigs returns a copy of before with the edits made. A nil value removes a config.
func EditConfigs(before map[string]string, edits map[string]*string) map[string]string {
	after := map[string]string{}
	maps.Copy(after, before)
	for name, value := range edits {
		delete(after, name)
		if value != nil {
			after[name] = *value
		}
	}
	return after
}
