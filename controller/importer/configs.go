package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"ottla/controller/image"
	"ottla/controller/kraft"
	"ottla/internal/base/lazy"
	"ottla/protocol/config"
)

func topicResource(name string) kraft.Resource {
	return kraft.Resource{Type: int8(config.Topic), Name: name}
}

// clusterResource holds the dynamic defaults of all brokers.
var clusterResource = kraft.Resource{Type: int8(config.Broker)}

func (j *job) nodeResource() kraft.Resource {
	return kraft.Resource{Type: int8(config.Broker), Name: strconv.Itoa(int(j.meta.NodeID))}
}

func sortedResources(configs map[kraft.Resource]map[string]string) []kraft.Resource {
	return slices.SortedFunc(maps.Keys(configs), func(a, b kraft.Resource) int {
		return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name))
	})
}

// behaviorSettings are the broker configs, other than topic defaults, that decide how long state is
// kept or what clients may do. They are taken from Kafka's file.
var behaviorSettings = []string{
	"auto.create.topics.enable", "delete.topic.enable", "group.max.session.timeout.ms", "group.max.size",
	"group.min.session.timeout.ms", "log.cleaner.enable", "log.retention.check.interval.ms", "num.partitions",
	"offset.metadata.max.bytes", "offsets.retention.check.interval.ms", "offsets.retention.minutes",
	"producer.id.expiration.ms", "transaction.max.timeout.ms", "transactional.id.expiration.ms",
}

// installationSettings are dynamic broker configs that name Kafka's directories and addresses.
var installationSettings = []string{
	"advertised.listeners", "cordoned.log.dirs", "listener.security.protocol.map", "listeners",
}

// chooseConfigs decides the dynamic configs of the new cluster.
func (j *job) chooseConfigs(context.Context) error {
	j.configs = map[kraft.Resource]map[string]string{}
	defaults, err := j.chooseTopicDefaults()
	if err != nil {
		return err
	}
	for _, r := range sortedResources(j.state.Configs) {
		for _, name := range slices.Sorted(maps.Keys(j.state.Configs[r])) {
			if (defaults[name] || j.isCarried(name)) && (r == clusterResource || r == j.nodeResource()) {
				continue
			}
			if reason := j.whyLeftOut(r, name); reason != "" {
				// No value is shown: any broker config may hold a secret, if only within a URL.
				j.ignore("%s: %s (%s)", describeResource(r), name, reason)
				continue
			}
			j.store(r, name, j.state.Configs[r][name])
		}
	}
	return j.chooseFileSettings(defaults)
}

func (j *job) store(r kraft.Resource, name, value string) {
	if j.configs[r] == nil {
		j.configs[r] = map[string]string{}
	}
	j.configs[r][name] = value
}

// chooseTopicDefaults stores, as defaults of the cluster, the topic defaults that were in force on the
// Kafka node. That includes the node's own dynamic configs: brokers that join later must not apply
// another retention to the same partitions. It returns the broker configs that it has dealt with.
//
// A default that Kafka's side does not set is not stored, so that the file of `ottla serve` decides it.
func (j *job) chooseTopicDefaults() (map[string]bool, error) {
	kafka := config.Values{
		Static: j.Properties, DynamicDefault: j.state.Configs[clusterResource],
		DynamicBroker: j.state.Configs[j.nodeResource()],
	}
	if kafka.DynamicDefault[image.MinISRConfig] == "1" { // Kafka 4 stores that default by itself
		kafka.DynamicDefault = maps.Clone(kafka.DynamicDefault)
		delete(kafka.DynamicDefault, image.MinISRConfig)
	}
	j.report.Defaults = map[string]string{}
	handled := map[string]bool{}
	var failed []error
	for _, d := range config.All(config.Topic) {
		if !d.Applied || len(d.Synonyms) == 0 {
			continue
		}
		for _, s := range d.Synonyms {
			handled[s.Name] = true
		}
		value, source := kafka.Value(d)
		if source == config.Default {
			continue
		}
		name, value := d.Synonyms[0].Name, normalize(d, value)
		switch err := d.Validate(value); {
		case err != nil && source == config.StaticBroker:
			failed = append(failed, fmt.Errorf("--config: the default for %s is not valid in ottla: %w", d.Name, err))
			continue
		case err != nil:
			j.lose("the dynamic broker config %s is left out: %v", name, err)
			continue
		}
		j.store(clusterResource, name, value)
		j.report.Defaults[name] = value
		if inFile, set := (config.Values{Static: j.Properties}).Value(d); set != config.Default &&
			normalize(d, inFile) != value {
			j.warn("%s is %s, not the value in --config: as in Kafka, a dynamic config takes precedence", name, value)
		}
	}
	return handled, errors.Join(failed...)
}

// normalize trims a topic default. Kafka takes every negative retention time of a broker for -1.
func normalize(d *config.Definition, value string) string {
	value = strings.TrimSpace(value)
	if n, err := strconv.ParseInt(value, 10, 64); err == nil && n < 0 && d.Name == "retention.ms" {
		return "-1"
	}
	return value
}

// whyLeftOut is the reason for which a dynamic config is not imported; empty if it is imported.
func (j *job) whyLeftOut(r kraft.Resource, name string) string {
	value := j.state.Configs[r][name]
	scope := config.Scope(r.Type)
	d := config.Lookup(scope, name)
	switch {
	case scope == config.Broker && r != clusterResource && r != j.nodeResource():
		return "that broker is not imported"
	case d == nil, d.Sensitive, scope == config.Broker && !d.Applied:
		return "not supported"
	case scope == config.Broker && (slices.Contains(installationSettings, name) || strings.HasPrefix(name, "ssl.")):
		return "specific to the Kafka installation"
	case scope == config.Broker && d.Mode == config.ReadOnly:
		return "not a dynamic config in ottla"
	case name == "remote.storage.enable" && !strings.EqualFold(strings.TrimSpace(value), "false"):
		return "Kafka's remote segments are not imported; switch tiering on again afterwards"
	case config.IsSchemaConfig(name):
		return "the schema registry is empty; import the schemas, and switch the checks on again afterwards"
	case scope == config.ClientMetrics && !validSubscription(j.state.Configs[r]):
		return "the subscription is not valid in ottla, whose patterns have RE2 syntax"
	case d.Validate(value) != nil:
		return "its value is not valid in ottla"
	}
	return ""
}

// validSubscription judges a subscription as a whole: without its pattern it would match all clients.
func validSubscription(configs map[string]string) bool {
	_, err := config.ParseSubscription(configs)
	return err == nil
}

func describeResource(r kraft.Resource) string {
	switch {
	case r == clusterResource:
		return "cluster default"
	case r.Type == int8(config.Broker):
		return "broker " + r.Name
	case r.Type == int8(config.Topic):
		return "topic " + r.Name
	case r.Type == int8(config.Group):
		return "group " + r.Name
	case r.Type == int8(config.ClientMetrics):
		return "client metrics subscription " + r.Name
	}
	return fmt.Sprintf("resource %q of type %d", r.Name, r.Type)
}

// configName matches the names that are safe to show. A line of a key or a JAAS entry that lacks its
// backslash is parsed as a name too.
var configName = lazy.Regexp(`^[a-z]+(\.[a-z0-9_-]+)+$`)

// chooseFileSettings deals with what Kafka's file sets besides the topic defaults.
func (j *job) chooseFileSettings(defaults map[string]bool) error {
	var left []string
	unknown := 0
	for _, name := range slices.Sorted(maps.Keys(j.Properties)) {
		d, value := config.Lookup(config.Broker, name), strings.TrimSpace(j.Properties[name])
		switch {
		case defaults[name], j.isCarried(name):
		case d == nil && !configName().MatchString(name):
			unknown++
		case name == "node.id" || name == "broker.id":
			if id := j.nodeResource().Name; value != id && value != "-1" {
				j.warn("--config sets another node id than the log directories have (%s); "+
					"check that it is this node's file", id)
			}
		case d == nil || !d.Applied || !slices.Contains(behaviorSettings, name):
			left = append(left, name)
		default:
			if err := j.takeFileSetting(d, value); err != nil {
				return fmt.Errorf("--config: %w", err)
			}
		}
	}
	if unknown > 0 {
		left = append(left, fmt.Sprintf("%d whose names are not shown because they may be parts of secrets", unknown))
	}
	if len(left) > 0 {
		j.warn("these settings in --config are not carried over: %s", strings.Join(left, ", "))
	}
	return nil
}

// takeFileSetting stores a setting in the cluster if it can be dynamic. If not, the node needs it at
// every start.
func (j *job) takeFileSetting(d *config.Definition, value string) error {
	if err := d.Validate(value); err != nil {
		return err
	}
	_, dynamic := j.configs[clusterResource][d.Name]
	switch {
	case dynamic, strings.EqualFold(value, d.Default):
	case d.Mode == config.ClusterWide:
		j.store(clusterResource, d.Name, value)
		j.report.Defaults[d.Name] = value
	default:
		j.report.Properties[d.Name] = value
	}
	return nil
}
