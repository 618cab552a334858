package restore

// This file passes the old brokers' static settings on, as far as they decide what is kept and who may read it.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/controller/record"
	"ottla/internal/base/marker"
	"ottla/internal/storage/sabotage"
	"ottla/internal/storage/safeguard"
	"ottla/protocol/config"
)

// safeguards is what the new cluster gets of them.
type safeguards struct {
	records []*record.Record // of dynamic configs
	// accepted has the old values of each safeguard that the node's static settings decide. The node must be as strict
	// as one of them.
	accepted map[string][]string
}

// inheritSafeguards makes cluster-wide configs of the static settings that kept more than the new cluster would.
func (p *plan) inheritSafeguards() {
	p.safeguards.accepted = map[string][]string{}
	if sabotage.On(sabotage.RestoreForgetsRetention) {
		return
	}
	brokers := p.lastBrokers
	if p.backup != nil {
		brokers = safeguard.OfBrokers(p.image, p.backup.moment.Settings)
	}
	if len(brokers) == 0 {
		p.keepAllInDoubt()
		return
	}
	defaults := config.Values{DynamicDefault: p.image.Config(config.Broker, "")}
	var dropped []string
	for _, s := range safeguard.All {
		values := p.tighten(s, s.Among(brokers))
		if len(values) == 0 {
			continue
		}
		old, fallback := values[0], s.In(defaults)
		extended := false
		if s.Kind != safeguard.Entrance {
			old, extended = p.extendSafeguard(s.Name, s.Strictest(values))
			values = []string{old}
		}
		lost := extended || (s.Settable() && s.LaxerThanAll(fallback, values))
		if s.Kind == safeguard.Inherited {
			p.dropLaxerOverrides(s, old)
		}
		switch {
		case lost && (s.Kind == safeguard.Inherited || s.Name == marker.BackupEnable):
			p.inherit(s.Name, old)
			continue
		case lost:
			p.report.RequiredSettings[s.Name] = old
		case s.Settable() && s.Kind != safeguard.Entrance && old != fallback:
			dropped = append(dropped, s.Name+"="+old)
		}
		if !s.Settable() || !s.IsSet(defaults) {
			p.safeguards.accepted[s.Name] = values
		}
	}
	if len(dropped) > 0 {
		p.warn("the new cluster does not inherit these static settings, because no stored record depends on them. "+
			"Set them again if you want them: %s", strings.Join(dropped, " "))
	}
}

// tighten replaces a moment's values of a safeguard with the latest ones, where those are stricter. So an old moment
// opens no way in that was closed since, and expires no later moment early. Topics keep the settings of their time.
func (p *plan) tighten(s safeguard.Safeguard, values []string) []string {
	last := s.Among(p.lastBrokers)
	wasClosed := func(value string) bool { return s.LaxerThanAll(value, last) }
	switch {
	case p.backup == nil:
	case s.Name == marker.BackupRetentionMs && s.IsSet(clusterConfig(p.last().Image)):
		return append(values, s.In(clusterConfig(p.last().Image))) // the journal may have lost lastBrokers
	case s.Kind == safeguard.Required || s.Name == marker.BackupRetentionMs:
		return append(values, last...)
	case s.Kind == safeguard.Entrance && slices.ContainsFunc(values, wasClosed):
		return last
	}
	return values
}

func (p *plan) inherit(name, value string) {
	p.report.InheritedConfigs[name] = value
	p.setConfig("", name, &value)
}

func (p *plan) setConfig(broker, name string, value *string) {
	p.safeguards.records = append(p.safeguards.records, brokerConfig(broker, name, value))
}

// brokerConfig sets a config of one broker, or of all if broker is empty. A nil value unsets it.
func brokerConfig(broker, name string, value *string) *record.Record {
	return record.Of(&record.Config{ResourceType: int32(config.Broker), ResourceName: broker, Name: name, Value: value})
}

// dropLaxerOverrides removes the configs of single brokers by which a node with the same id would keep less.
func (p *plan) dropLaxerOverrides(s safeguard.Safeguard, strictest string) {
	for _, broker := range p.image.ConfigResources(config.Broker) {
		own := config.Values{DynamicBroker: p.image.Config(config.Broker, broker)}
		if broker != "" && s.IsSet(own) && s.Laxer(s.In(own), strictest) {
			p.setConfig(broker, s.Name, nil)
		}
	}
}

// keepAllInDoubt is for a journal without settings. It lifts the limits that the old brokers may not have had.
func (p *plan) keepAllInDoubt() {
	var usesRetention, wasCompacted bool // by a setting that the topic does not have itself
	for id, part := range p.partitions {
		if part.Start == part.End {
			continue
		}
		own, e := p.image.Config(config.Topic, part.Topic), p.entries[id]
		_, hasRetention := own["retention.ms"]
		_, hasPolicy := own["cleanup.policy"]
		usesRetention = usesRetention || !hasRetention
		wasCompacted = wasCompacted || !hasPolicy && max(e.Cleaned, e.InitialEnd) > 0
	}
	cluster := config.Values{DynamicDefault: p.image.Config(config.Broker, "")}
	if usesRetention && !cluster.IsSet(safeguard.RetentionMs) {
		p.inherit(safeguard.RetentionMs, "-1")
	}
	if wasCompacted && !cluster.IsSet(safeguard.CleanupPolicy) {
		p.inherit(safeguard.CleanupPolicy, "") // neither deletes nor compacts
	}
	text := fmt.Sprintf("the store has no record of the old brokers' static settings: it has lost that, or they ran "+
		"below level %d of %s. Start the nodes with those settings, above all for retention, %s and %s",
		record.LevelOfCustody, record.Feature, safeguard.CleanupPolicy, safeguard.OffsetsRetention)
	if names := slices.Sorted(maps.Keys(p.report.InheritedConfigs)); len(names) > 0 {
		text += ". They may have kept records for good, so the new cluster does, and its disks can fill. Once the nodes " +
			"have the right settings, run `ottla config unset cluster " + strings.Join(names, " ") + "`"
	}
	p.warn("%s", text)
}

// checkSafeguards refuses a node that is laxer than the old brokers in any safeguard.
func checkSafeguards(accepted map[string][]string, node safeguard.Values) error {
	var laxer []string
	for _, s := range safeguard.All {
		old, value := accepted[s.Name], node[s.Name]
		if s.LaxerThanAll(value, old) {
			laxer = append(laxer, fmt.Sprintf("%s is %q, and was %q", s.Name, value, old[0]))
		}
	}
	if len(laxer) == 0 {
		return nil
	}
	return fmt.Errorf("this node's settings would keep less, or admit more, than those of the cluster that it was "+
		"restored from: %s. Start it with that cluster's settings", strings.Join(laxer, "; "))
}

// Assignments returns settings as NAME=VALUE, sorted by name.
func Assignments(settings map[string]string) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		all = append(all, name+"="+settings[name])
	}
	return all
}
