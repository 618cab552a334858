package survey

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/phrase"
	"ottla/internal/mirror/source"
	"ottla/protocol/config"
)

// noticed is a setting of the brokers that a mirror does not copy, and that clients notice.
type noticed struct {
	scope  config.Scope // config.Topic stands for the brokers' default of that config
	name   string
	effect string
}

const forNewTopics = "it applies to topics that are created here"

var noticedSettings = []noticed{
	{config.Broker, "auto.create.topics.enable", "it decides whether using a topic creates it"},
	{config.Broker, "delete.topic.enable", "it decides whether topics can be deleted"},
	{config.Broker, "num.partitions", forNewTopics},
	{config.Broker, "offsets.retention.minutes", "the offsets of an unused group can expire after that time"},
	{config.Broker, "offset.metadata.max.bytes", "a commit with more metadata is refused"},
	{config.Broker, "transaction.max.timeout.ms", "a producer with a longer transaction timeout cannot start"},
	{config.Broker, "transactional.id.expiration.ms", "an idle transactional producer expires after that time"},
	{config.Broker, "group.min.session.timeout.ms", "a consumer with a shorter session timeout cannot join"},
	{config.Broker, "group.max.session.timeout.ms", "a consumer with a longer session timeout cannot join"},
	{config.Broker, "group.max.size", "further members cannot join a group"},
	{config.Broker, "group.consumer.session.timeout.ms", "a silent consumer leaves its group after that time"},
	{config.Topic, "max.message.bytes", forNewTopics},
	{config.Topic, "retention.ms", forNewTopics},
	{config.Topic, "retention.bytes", forNewTopics},
	{config.Topic, "cleanup.policy", forNewTopics},
	{config.Topic, "compression.type", forNewTopics},
	{config.Topic, "message.timestamp.type", forNewTopics},
}

// brokerNames returns the broker configs that decide the setting. The first one has the setting's unit.
func (n noticed) brokerNames() (names []string) {
	if n.scope == config.Broker {
		return []string{n.name}
	}
	for _, s := range config.Lookup(n.scope, n.name).Synonyms {
		names = append(names, s.Name)
	}
	return names
}

func (p *planner) compareSettings(ctx context.Context) {
	there, err := readBrokerSettings(ctx, p.client, p.cluster)
	if err != nil {
		p.warnings.addf("", "broker settings such as auto.create.topics.enable and offsets.retention.minutes are "+
			"not compared: %v", err)
	}
	p.warnings = append(p.warnings, differingSettings(there, p.here)...)
}

// readBrokerSettings asks one broker of the source. The others are taken to be alike.
func readBrokerSettings(ctx context.Context, cl *kgo.Client, cluster *source.Cluster) (map[string]string, error) {
	if len(cluster.Brokers) == 0 {
		return nil, errors.New("the source lists no broker")
	}
	id := int(slices.Min(cluster.Brokers))
	wanted := kmsg.DescribeConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(id),
	}
	for _, n := range noticedSettings {
		wanted.ConfigNames = append(wanted.ConfigNames, n.brokerNames()...)
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = append(req.Resources, wanted)
	resp, err := req.RequestWith(ctx, cl.Broker(id))
	if err != nil {
		return nil, source.Explain(err)
	}
	settings := map[string]string{}
	for _, r := range resp.Resources {
		if r.ErrorCode == kerr.ClusterAuthorizationFailed.Code {
			return nil, errors.New("the mirror's user lacks the permission DescribeConfigs on the source cluster")
		}
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, source.Explain(err)
		}
		for name, s := range settingsOf(r) {
			settings[name] = s.value
		}
	}
	if len(settings) == 0 {
		return nil, errors.New("the source does not tell them")
	}
	return settings, nil
}

// differingSettings has a finding for each setting that the source tells, and that has another value here.
func differingSettings(there map[string]string, here config.Values) (differences findings) {
	for _, n := range noticedSettings {
		names, d := n.brokerNames(), config.Lookup(n.scope, n.name)
		theirs, from := config.Values{Static: there}.Value(d)
		if from == config.Default { // the source does not tell it, or has a value that ottla does not accept
			continue
		}
		ours, _ := here.Value(d)
		if theirs, ours = canonical(theirs), canonical(ours); theirs != ours {
			differences.addf("", "the source has %s=%s, and this cluster has %s; %s. To match the source, %s",
				names[0], theirs, ours, n.effect, howToSet(names[0], theirs))
		}
	}
	return differences
}

// canonical gives values that mean the same the same text.
func canonical(value string) string {
	elements := strings.Split(strings.ReplaceAll(value, " ", ""), ",")
	slices.Sort(elements)
	value = strings.Join(slices.Compact(elements), ",")
	switch lower := strings.ToLower(value); {
	case lower == "true" || lower == "false":
		return lower
	case number(value) < 0: // no limit
		return "-1"
	}
	return value
}

func howToSet(name, value string) string {
	if config.Lookup(config.Broker, name).Mode == config.ClusterWide {
		return fmt.Sprintf("run `ottla config set cluster %s`", phrase.ShellQuote(name+"="+value))
	}
	return fmt.Sprintf("restart each node with `ottla serve --set %s`", phrase.ShellQuote(name+"="+value))
}
