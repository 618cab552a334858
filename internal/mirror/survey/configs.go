package survey

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/source"
	"ottla/protocol/config"
)

// topicsPerRequest keeps an answer to DescribeConfigs at about half a megabyte.
const topicsPerRequest = 250

// centuryMs stands for no limit, and can be added to a timestamp.
const centuryMs = 100 * 365 * 24 * 3600 * 1000

const formatConfig = "message.format.version"

// writesOldFormat reports whether the source stores a topic's new records in format 0 or 1.
func writesOldFormat(settings map[string]setting) bool {
	version := settings[formatConfig].value
	return strings.HasPrefix(version, "0.") && !strings.HasPrefix(version, "0.11")
}

// oldFormatRemark applies where the source would refuse or rewrite the batches that a mirror forwards.
const oldFormatRemark = "its message.format.version at the source is below 0.11, so producers cannot be forwarded: " +
	"raise it there, or stop them for the promotion"

// setting is the value of a topic config that is in force on the source.
type setting struct {
	value    string
	explicit bool // the topic sets it, and not the broker
}

// topicConfigs is what a topic of the source is to set here.
type topicConfigs struct {
	values  map[string]string
	initial map[string]string // see state.InitialConfig
	remarks []string          // about what is not copied, without the topic's name
	err     error             // if set, nothing else is
}

// readConfigs returns an entry for each of at most topicsPerRequest topics.
func readConfigs(
	ctx context.Context, from kmsg.Requestor, topics []*source.Topic, v *view,
) (map[string]topicConfigs, error) {
	req, all := kmsg.NewPtrDescribeConfigsRequest(), map[string]topicConfigs{}
	for _, t := range topics {
		req.Resources = append(req.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Name})
	}
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return nil, fmt.Errorf("cannot read topic configs: %w", source.Explain(err))
	}
	answers := map[string]kmsg.DescribeConfigsResponseResource{}
	for _, r := range resp.Resources {
		answers[r.ResourceName] = r
	}
	for _, t := range topics {
		answer := answers[t.Name]
		c := topicConfigs{err: kerr.ErrorForCode(answer.ErrorCode)}
		if c.err == nil {
			c = translate(settingsOf(answer), v.here)
			v.chooseInitial(t.Name, &c)
		}
		if errors.Is(c.err, kerr.TopicAuthorizationFailed) {
			c.err = lacks("DescribeConfigs", t.Name)
		} else if c.err != nil {
			c.err = fmt.Errorf("cannot copy the configs of topic %s: %w", t.Name, c.err)
		}
		all[t.Name] = c
	}
	return all, nil
}

func settingsOf(r kmsg.DescribeConfigsResponseResource) map[string]setting {
	settings := make(map[string]setting, len(r.Configs))
	for _, c := range r.Configs {
		// For these two, this cluster's default is safer than the source's.
		isSaferHere := c.Name == minISRConfig || c.Name == "message.timestamp.after.max.ms"
		if c.Value != nil && !(isSaferHere && c.Source == kmsg.ConfigSourceDefaultConfig) {
			settings[c.Name] = setting{*c.Value, c.Source == kmsg.ConfigSourceDynamicTopicConfig}
		}
	}
	return settings
}

// translate chooses the configs with which a topic behaves here as on the source: those that it sets itself, and
// those in which the two clusters' defaults differ. It changes settings.
func translate(settings map[string]setting, here config.Values) topicConfigs {
	oldFormat := writesOldFormat(settings)
	delete(settings, formatConfig) // ottla has one format
	modernize(settings)
	for _, name := range []string{"cleanup.policy", "retention.ms", "retention.bytes"} { // a guess could delete records
		s, told := settings[name]
		if !told {
			return topicConfigs{err: fmt.Errorf("the source does not tell its %s", name)}
		}
		if err := config.Lookup(config.Topic, name).Validate(s.value); err != nil {
			return topicConfigs{err: err}
		}
	}
	c := topicConfigs{values: map[string]string{}, initial: map[string]string{}}
	if oldFormat {
		c.remarks = append(c.remarks, oldFormatRemark)
	}
	for name, s := range settings {
		if remark := c.take(name, s, here); remark != "" {
			c.remarks = append(c.remarks, remark)
		}
	}
	if err := config.ValidateTopic(c.values); err != nil {
		return topicConfigs{err: err}
	}
	return c
}

// take copies a setting if the topic needs it. It returns a remark if the operator could miss it here.
func (c *topicConfigs) take(name string, s setting, here config.Values) (remark string) {
	d := config.Lookup(config.Topic, name)
	if d == nil {
		if s.explicit {
			return fmt.Sprintf("ottla has no setting %.100s, so it is not copied", name)
		}
		return ""
	}
	local, _ := here.Value(d)
	switch differs := s.value != local; {
	case state.FollowedConfig(name) && (differs || s.explicit):
		if d.Validate(s.value) != nil {
			return fmt.Sprintf("ottla does not accept %s=%.100s, so %s applies", name, s.value, local)
		}
		if config.OnlyInKafka3(name, s.value) { // a copy's batches can be larger than the source's
			return fmt.Sprintf("%s=%.100s is not copied, so %s applies", name, s.value, local)
		}
		c.values[name] = s.value
	case state.InitialConfig(name) && (s.explicit || weaker(name, local, s.value)) && d.Validate(s.value) == nil:
		c.initial[name] = s.value
	case !differs || strings.HasSuffix(name, ".throttled.replicas"):
	case config.IsSchemaConfig(name):
		return fmt.Sprintf("%s is not copied; set it here once this cluster's registry has the schemas", name)
	case s.explicit || weaker(name, local, s.value):
		return fmt.Sprintf("%s=%.100s is not copied, and this cluster's default is %s; it can be set here",
			name, s.value, local)
	}
	return ""
}

// weaker reports whether a value here protects records less than the source's other value.
func weaker(name, here, there string) bool {
	switch name {
	case minISRConfig:
		return number(here) < number(there)
	case "unclean.leader.election.enable":
		return strings.EqualFold(here, "true")
	case "ottla.durability":
		return here == "memory"
	}
	return false
}

// modernize rewrites what older versions of Kafka, and other brokers, say differently.
func modernize(settings map[string]setting) {
	if s := settings["retention.ms"]; number(s.value) < -1 {
		settings["retention.ms"] = setting{"-1", s.explicit}
	}
	if _, told := settings["retention.bytes"]; !told { // this cluster's default could delete records
		settings["retention.bytes"] = setting{value: "-1"}
	}
	if s := settings["delete.retention.ms"]; number(s.value) < 0 { // no limit
		settings["delete.retention.ms"] = setting{strconv.FormatInt(centuryMs, 10), s.explicit}
	}
	if s, told := settings["cleanup.policy"]; told {
		var policies []string
		for policy := range strings.SplitSeq(s.value, ",") {
			if policy = strings.TrimSpace(policy); !slices.Contains(policies, policy) {
				policies = append(policies, policy)
			}
		}
		settings["cleanup.policy"] = setting{strings.Join(policies, ","), s.explicit}
	}
	// KIP-937 split this limit in two. Where all three exist, it applies to those that have no limit themselves.
	const difference = "message.timestamp.difference.max.ms"
	if both, told := settings[difference]; told {
		for _, name := range []string{"message.timestamp.before.max.ms", "message.timestamp.after.max.ms"} {
			if s, told := settings[name]; !told || number(s.value) == math.MaxInt64 {
				settings[name] = both
			}
		}
		delete(settings, difference)
	}
}

// number returns 0 for text that is no integer.
func number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0
	}
	return n
}
