package handlers

// DescribeConfigs (key 32), versions 0 to 4: the configs of topics, groups, client metrics
// subscriptions and this broker, and the dynamic defaults of all brokers (a broker with an empty name).
//
//	v0  is_default, which is always false, as in Kafka 3.9
//	v1  where each value comes from; synonyms, if asked for (KIP-226)
//	v2  throttling after the response (KIP-219)
//	v3  type; documentation, if asked for (KIP-569)
//	v4  flexible (KIP-482)
//
// A topic or this broker lists every config of the table, or those named; the dynamic defaults list what is set. A sensitive value is null. A broker config is read-only if it
// can only be set at start. UNKNOWN_TOPIC_OR_PARTITION, INVALID_TOPIC_EXCEPTION; INVALID_REQUEST for another broker's id, which that broker has to be asked.
// An internal config of Kafka, and a config for one listener, are listed only where they are set.
// A group or a subscription need not exist: it then has the defaults. Broker loggers are INVALID_REQUEST.
// Differs from Apache Kafka: a resource that is named again is answered once, as a megabyte of names would else be gigabytes of answer; a resource type without a meaning
// fails alone and not the whole request. Configs that belong to Java classes or to ZooKeeper are not in the table.
// A topic config that Kafka may refuse is marked read-only, so that MirrorMaker 2 does not copy it.

import (
	"math"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/base/tagged"
	"ottla/protocol"
	"ottla/protocol/config"
)

func describeConfigs(r *request, req *kmsg.DescribeConfigsRequest) kmsg.Response {
	img := r.Controller.Image()
	resp := kmsg.NewPtrDescribeConfigsResponse()
	type in = kmsg.DescribeConfigsRequestResource
	resources := onceEach(req.Resources, func(in *in) configResource { return configResource{in.ResourceType, in.ResourceName} })
	for i := range resources {
		in := &resources[i]
		out := kmsg.NewDescribeConfigsResponseResource()
		out.ResourceType, out.ResourceName, out.ErrorMessage = in.ResourceType, in.ResourceName, new(string) // empty and not null, as Kafka sends it
		definitions, values, err := r.described(img, in)
		if err != nil {
			out.ErrorCode = r.code(err)
			if err != kerr.UnknownTopicOrPartition { // which is told without words
				out.ErrorMessage = protocol.ErrorMessage(err)
			}
		}
		factor, defaulted := replicationOf(img, in)
		if err == nil && tagged.Has(&in.UnknownTags, protocol.DefaultedTag) {
			out.UnknownTags.Set(protocol.DefaultedTag, kbin.AppendBool(nil, defaulted))
		}
		for _, d := range definitions {
			if len(in.ConfigNames) == 0 || slices.Contains(in.ConfigNames, d.Name) {
				d, values := img.WithMinISR(withTrashDefault(img, d), values, factor)
				out.Configs = append(out.Configs, r.conceal(d, describeConfig(d, values, req, in)))
			}
		}
		resp.Resources = append(resp.Resources, out)
	}
	return resp
}

// replicationOf returns the replication factor that a resource's default of min.insync.replicas goes by, and the
// answer to protocol.DefaultedTag. For a broker the factor is the highest that a new topic could have.
func replicationOf(img *image.Image, in *kmsg.DescribeConfigsRequestResource) (factor int, defaulted bool) {
	t := img.Topic(in.ResourceName)
	if in.ResourceType != kmsg.ConfigResourceTypeTopic || t == nil {
		return len(img.Brokers()), in.ResourceType == kmsg.ConfigResourceTypeBroker && img.HasImpliedMinISR()
	}
	factor = math.MaxInt
	for n := range t.Partitions {
		factor = min(factor, t.Partitions[n].SettledFactor())
	}
	return factor, t.ReplicationChosen
}

// described is which configs a resource has, and the layers that set them.
func (r *request) described(img *image.Image, in *kmsg.DescribeConfigsRequestResource) ([]*config.Definition, config.Values, error) {
	if err := r.mayConfigure(protocol.OpDescribeConfigs, in.ResourceType, in.ResourceName); err != nil {
		return nil, config.Values{}, err
	}
	switch in.ResourceType {
	case kmsg.ConfigResourceTypeTopic:
		if img.Topic(in.ResourceName) == nil {
			return nil, config.Values{}, unknownTopic(in.ResourceName)
		}
		v := r.topicValues(img, in.ResourceName)
		return v.Described(config.Topic), v, nil
	case kmsg.ConfigResourceTypeBroker:
		return r.describedBroker(img, in.ResourceName)
	case kmsg.ConfigResourceTypeGroupConfig:
		if in.ResourceName == "" {
			return nil, config.Values{}, protocol.Errorf(kerr.InvalidRequest, "Group name must not be empty")
		}
		v := r.Settings()
		v.Override = img.Config(config.Group, in.ResourceName)
		return v.Described(config.Group), v, nil
	case kmsg.ConfigResourceTypeClientMetrics:
		if in.ResourceName == "" {
			return nil, config.Values{}, protocol.Errorf(kerr.InvalidRequest,
				"Client metrics subscription name must not be empty")
		}
		v := config.Values{Override: img.Config(config.ClientMetrics, in.ResourceName)}
		return config.All(config.ClientMetrics), v, nil
	}
	return nil, config.Values{}, protocol.Errorf(kerr.InvalidRequest, "Unsupported resource type: %s", in.ResourceType)
}

func (r *request) describedBroker(img *image.Image, name string) ([]*config.Definition, config.Values, error) {
	if name == "" {
		set := config.Values{DynamicDefault: img.Config(config.Broker, "")}
		defaults := slices.DeleteFunc(set.Described(config.Broker), func(d *config.Definition) bool {
			_, ok := set.DynamicDefault[d.Name]
			_, source := set.Value(d)
			return !ok || d.Internal && source == config.Default
		})
		return defaults, set, nil
	}
	id, err := strconv.ParseInt(name, 10, 32)
	switch {
	case err != nil:
		return nil, config.Values{}, protocol.Errorf(kerr.InvalidRequest, "Broker id must be an integer, but it is: %s", name)
	case protocol.BrokerID(id) != r.Broker:
		return nil, config.Values{}, protocol.Errorf(kerr.InvalidRequest, "Unexpected broker id, expected %d or empty string, but received %s", r.Broker, name)
	}
	v := r.Settings()
	if r.WithoutIgnoredStores != nil {
		v = r.WithoutIgnoredStores(v)
	}
	return v.Described(config.Broker), v, nil
}

func describeConfig(d *config.Definition, v config.Values, req *kmsg.DescribeConfigsRequest, in *kmsg.DescribeConfigsRequestResource) kmsg.DescribeConfigsResponseResourceConfig {
	value, source := v.Value(d)
	c := kmsg.NewDescribeConfigsResponseResourceConfig()
	c.Name, c.IsSensitive = d.Name, d.Sensitive
	c.Source = kmsg.ConfigSource(source)
	c.ConfigType = kmsg.ConfigType(d.Type)
	c.ReadOnly = v.DescribedReadOnly(d)
	if !d.Sensitive && (source != config.Default || d.HasDefault) {
		c.Value = &value
	}
	if req.IncludeDocumentation {
		c.Documentation = &d.Doc
	}
	if !req.IncludeSynonyms {
		return c
	}
	for _, e := range v.Synonyms(d) {
		if in.ResourceType == kmsg.ConfigResourceTypeBroker && in.ResourceName == "" && e.Source != config.DynamicDefault {
			continue // the defaults of all brokers know no broker's own layers
		}
		if e.Name == d.Name && e.Source == config.Default {
			e.Value = d.Default // which can depend on the cluster
		}
		s := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
		s.Name, s.Source = e.Name, kmsg.ConfigSource(e.Source)
		if !d.Sensitive {
			s.Value = &e.Value
		}
		c.ConfigSynonyms = append(c.ConfigSynonyms, s)
	}
	return c
}

// mayConfigure asks for the right that a config resource needs; INVALID_REQUEST for a type that is none.
func (r *request) mayConfigure(op protocol.Operation, t kmsg.ConfigResourceType, name string) error {
	switch t {
	case kmsg.ConfigResourceTypeTopic:
		if !r.mayTopic(op, name) {
			return kerr.TopicAuthorizationFailed
		}
	case kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger, kmsg.ConfigResourceTypeClientMetrics:
		if !r.mayCluster(op) {
			return kerr.ClusterAuthorizationFailed
		}
	case kmsg.ConfigResourceTypeGroupConfig:
		if !r.mayGroup(op, name) {
			return kerr.GroupAuthorizationFailed
		}
	default:
		return protocol.Errorf(kerr.InvalidRequest, "Unexpected resource type %d", t)
	}
	return nil
}
