package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/loss"
	"ottla/protocol/config"
)

const brokerConfigsPath = Prefix + "configs"

func brokerConfigRoutes() []route {
	return []route{
		get(brokerConfigsPath, showBrokerConfigs),
		post(brokerConfigsPath, changeBrokerConfig, showBrokerConfigs),
	}
}

// configLayer is the dynamic configs of one broker, or the defaults of all.
type configLayer struct {
	brokers  []int32 // for kadm: one, or none for all
	resource string  // its name in responses
	label    string
	source   config.Source
	reported kmsg.ConfigSource
}

// configLayer returns the layer of the broker that the parameter "id" names, or else the cluster's.
func (r *request) configLayer() (configLayer, error) {
	if r.arg("id") == "" {
		return configLayer{
			label: "all brokers", source: config.DynamicDefault, reported: kmsg.ConfigSourceDynamicDefaultBrokerConfig,
		}, nil
	}
	id, err := r.nodeArg()
	return configLayer{
		brokers: []int32{id}, resource: fmt.Sprint(id), label: fmt.Sprint("node ", id),
		source: config.DynamicBroker, reported: kmsg.ConfigSourceDynamicBrokerConfig,
	}, err
}

// brokerConfig is a row of the brokers' configuration.
type brokerConfig struct {
	Name, Value, Doc string
	Source           string // empty for a default
	NoEffect         string // why setting it in this layer would do nothing
	Own              bool   // set in this layer
	Inert            bool   // a default that ottla ignores, which only a search lists
	Secret, Editable bool
}

func (c brokerConfig) Reading() string { return configReading(c.Name, c.Value) }

func (c brokerConfig) bySource() sortKey {
	return byFirst(c.Own, c.Source == "Cluster", c.Source != "")
}

func (l configLayer) row(c kadm.Config) brokerConfig {
	row := brokerConfig{Name: c.Key, Own: c.Source == l.reported, Secret: c.Sensitive}
	if !row.Secret {
		row.Value = c.MaybeValue()
	}
	switch c.Source {
	case kmsg.ConfigSourceDynamicBrokerConfig:
		row.Source = "This node"
	case kmsg.ConfigSourceDynamicDefaultBrokerConfig:
		row.Source = "Cluster"
	case kmsg.ConfigSourceStaticBrokerConfig:
		row.Source = "Startup"
	}
	noEffect := config.NoEffect(l.source, c.Key)
	if d := cmp.Or(config.Lookup(config.Broker, c.Key), config.ListenerSetting(c.Key)); d != nil {
		row.Doc, row.Editable = d.Doc, d.Mode != config.ReadOnly && noEffect == ""
		row.Inert = !d.Applied && row.Source == ""
	}
	if row.Own {
		row.NoEffect = noEffect
	}
	return row
}

// read returns the layer's rows, those that are set first. The brokers describe only what is set for
// the cluster or for a listener, so read adds what could be: the latter if the search names it in full.
func (l configLayer) read(r *request) (rows []brokerConfig, _ error) {
	described, err := r.adm.DescribeBrokerConfigs(r.ctx, l.brokers...)
	resource, missing := described.On(l.resource, nil)
	if err = cmp.Or(err, missing, resource.Err); err != nil {
		return nil, admin.ToDescribeConfigs.Cannot("describe the configs of "+l.label, err, resource.ErrMessage)
	}
	listed := map[string]bool{}
	for _, c := range resource.Configs {
		rows, listed[c.Key] = append(rows, l.row(c)), true
	}
	for _, d := range config.All(config.Broker) {
		if l.brokers != nil || listed[d.Name] || d.Mode != config.ClusterWide || d.Internal {
			continue
		}
		if row := l.row(kadm.Config{Key: d.Name, Sensitive: d.Sensitive}); row.Editable {
			rows = append(rows, row)
		}
	}
	if name := strings.ToLower(strings.TrimSpace(r.arg("q"))); !listed[name] && config.ListenerSetting(name) != nil {
		if row := l.row(kadm.Config{Key: name, Sensitive: config.MayBeSecret(config.Broker, name)}); row.Editable {
			rows = append(rows, row)
		}
	}
	admin.Sort(rows, func(a, b brokerConfig) int {
		return cmp.Or(cmp.Compare(a.bySource().number, b.bySource().number), cmp.Compare(a.Name, b.Name))
	})
	return rows, nil
}

func showBrokerConfigs(r *request) error {
	layer, err := r.configLayer()
	if err != nil {
		return err
	}
	metadata, err := r.adm.BrokerMetadata(r.ctx)
	if err != nil {
		return admin.Cannot("list the brokers", err, "")
	}
	tabs := []tab{{"All brokers", link(brokerConfigsPath, "q", r.arg("q")), layer.brokers == nil}}
	for _, id := range metadata.Brokers.NodeIDs() {
		target := link(brokerConfigsPath, "id", id, "q", r.arg("q"))
		tabs = append(tabs, tab{fmt.Sprint("Node ", id), target, slices.Contains(layer.brokers, id)})
	}
	if !slices.ContainsFunc(tabs, func(t tab) bool { return t.Current }) {
		return notFound("Node %s is not a broker that is up.", layer.resource)
	}
	rows, err := layer.read(r)
	if err != nil {
		return err
	}
	var edited *brokerConfig
	for _, row := range rows {
		if row.Name == r.arg("edit") && row.Editable && !r.console.ReadOnly {
			edited = &row
		}
	}
	rows = slices.DeleteFunc(rows, func(c brokerConfig) bool { return !r.matches(c.Name) || c.Inert && r.arg("q") == "" })
	return r.render(page{
		Template: "broker_configs", Section: "configs", Title: "Broker configs", Tabs: tabs,
		Subtitle: "A node’s own value overrides the cluster’s, which overrides what the node was started with.",
		Data: struct {
			listing[brokerConfig]
			Edited *brokerConfig
		}{paged(r, sorted(r, rows, brokerConfigColumns())), edited},
	})
}

// changeBrokerConfig sets the config that the parameter "edit" names or, with the field "unset", removes it.
func changeBrokerConfig(r *request) error {
	layer, err := r.configLayer()
	if err != nil {
		return err
	}
	name, value, back := r.arg("edit"), r.field("value"), r.linkWith("edit", "", "page", "")
	change, action, ask := kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: &value}, "Set "+name, true
	switch {
	case r.field("unset") != "":
		change, action = kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name}, "Unset "+name
	case config.MayBeSecret(config.Broker, name):
		ask = false // the question's form would hold the secret
	default:
		value = admin.ConfigValue(name, strings.TrimSpace(value))
		action += " to " + withReading(name, value)
	}
	if action += " for " + layer.label; ask {
		text := "The change takes effect at once, and stays after a restart."
		if decidesRetention(name) {
			text += " What the new value does not keep is deleted for good, unless a topic has a value of its own."
		}
		question := confirmation{Section: "configs", Title: action + "?", Text: text, Button: "Change config", Cancel: back}
		err := r.confirmConfigs(question, config.Broker, layer.resource, loss.Edits{name: change.Value})
		if err != nil {
			return err
		}
	}
	altered, err := r.adm.AlterBrokerConfigs(r.ctx, []kadm.AlterConfig{change}, layer.brokers...)
	outcome, missing := altered.On(layer.resource, nil)
	if err = cmp.Or(err, missing, outcome.Err); err != nil {
		return admin.ToAlterConfigs.Cannot("change the configs of "+layer.label, err, outcome.ErrMessage)
	}
	return r.done(back, "%s.", action)
}
