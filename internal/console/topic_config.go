package console

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/loss"
	"ottla/protocol"
	"ottla/protocol/config"
)

// topicConfig is a row of a topic's configuration.
type topicConfig struct {
	Name, Value, Doc string
	Own              bool // set on the topic
	FromBroker       bool
}

func (c topicConfig) Reading() string { return configReading(c.Name, c.Value) }

// configReading puts a number of milliseconds or bytes into a larger unit, or is empty.
func configReading(name, value string) string {
	const century = 100 * 365 * 24 * int64(time.Hour/time.Millisecond)
	n, err := strconv.ParseInt(value, 10, 64)
	isTime, isSize := strings.HasSuffix(name, ".ms"), strings.HasSuffix(name, ".bytes")
	switch {
	case err != nil:
	case n == -1 && strings.HasPrefix(name, "retention."), isTime && n > century:
		return "no limit"
	case isTime && n >= 1000:
		return formatDuration(time.Duration(n) * time.Millisecond)
	case isSize && n >= 1024:
		return formatBytes(float64(n))
	}
	return ""
}

// withReading writes a config's value as its table does: "86400000 (1 d)".
func withReading(name, value string) string {
	if reading := configReading(name, value); reading != "" {
		return value + " (" + reading + ")"
	}
	return cmp.Or(value, "an empty value")
}

// withDisklessSwitch adds diskless.enable, which DescribeConfigs lists only where it is set.
func withDisklessSwitch(configs []kadm.Config) []kadm.Config {
	off := kadm.Config{Key: config.DisklessEnable, Value: new("false"), Source: kmsg.ConfigSourceDefaultConfig}
	if slices.ContainsFunc(configs, func(c kadm.Config) bool { return c.Key == off.Key }) {
		return configs
	}
	return append(configs, off)
}

func showTopicConfig(r *request, t *topicLayout) error {
	r.readRemoteSizes(t.Partitions) // for the badge
	described, err := r.adm.DescribeTopicConfigs(r.ctx, t.Name)
	topic, missing := described.On(t.Name, nil)
	if err = cmp.Or(err, missing, topic.Err); err != nil {
		return admin.ToDescribeConfigs.Topic(t.Name).Cannot("describe the configs of topic", err, topic.ErrMessage)
	}
	var data struct {
		Topic  *topicLayout
		Rows   []topicConfig
		Edited *topicConfig
	}
	data.Topic = t
	if !t.Internal {
		topic.Configs = withDisklessSwitch(topic.Configs)
	}
	for _, c := range topic.Configs {
		row := topicConfig{Name: c.Key, Value: c.MaybeValue(), Own: c.Source == kmsg.ConfigSourceDynamicTopicConfig}
		row.FromBroker = !row.Own && c.Source != kmsg.ConfigSourceDefaultConfig
		if definition := config.Lookup(config.Topic, c.Key); definition != nil {
			row.Doc = definition.Doc
		}
		if c.Key == r.arg("edit") && !r.console.ReadOnly {
			data.Edited = &row
		}
		if r.matches(c.Key) {
			data.Rows = append(data.Rows, row)
		}
	}
	admin.Sort(data.Rows, func(a, b topicConfig) int {
		return cmp.Or(cmp.Compare(byFirst(a.Own).number, byFirst(b.Own).number), cmp.Compare(a.Name, b.Name))
	})
	data.Rows = sorted(r, data.Rows, topicConfigColumns())
	return r.render(topicPage(t, "topic_config", topicPath+"/config", data))
}

// changeTopicConfig sets the config that the parameter "edit" names or, with the field "reset", removes it.
func changeTopicConfig(r *request, t *topicLayout) error {
	topic, name, value := t.Name, r.arg("edit"), strings.TrimSpace(r.field("value"))
	value = admin.ConfigValue(name, value)
	change := kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: &value}
	result := name + " to " + withReading(name, value)
	if r.field("reset") != "" {
		change, result = kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name}, name+" to the default"
	}
	back := link(topicPath+"/config", "name", topic)
	question := confirmation{Section: "topics", Title: "Set " + result + "?", Button: "Change config", Cancel: back}
	if decidesRetention(name) {
		question.Text = "Records of topic " + protocol.Printable(topic) +
			" that the new value does not keep are deleted for good."
	}
	if err := r.confirmConfigs(question, config.Topic, topic, loss.Edits{name: change.Value}); err != nil {
		return err
	}
	altered, err := r.adm.AlterTopicConfigs(r.ctx, []kadm.AlterConfig{change}, topic)
	outcome, missing := altered.On(topic, nil)
	if err = cmp.Or(err, missing, outcome.Err); err != nil {
		return admin.ToAlterConfigs.Topic(topic).Cannot("change the configs of topic", err, outcome.ErrMessage)
	}
	return r.done(back, "Set %s.", result)
}

// decidesRetention reports whether a change of this topic or broker config can delete records.
func decidesRetention(name string) bool {
	return strings.Contains(name, "retention.") || strings.HasSuffix(name, "cleanup.policy")
}
