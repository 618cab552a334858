package decide

// This file protects the internal topics whose records cannot be rebuilt. Without the catalog, the objects of
// tiered topics could not be read; without the schema registry, records could not be decoded.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// protection is the rules for one protected topic.
type protection struct {
	topic      string
	level      int16 // of ottla.metadata, from which the topic can be created
	partitions int   // 0: any number
	maxBatch   string
	mark       func() *record.Record
	// noteLoss adds the records that must precede an unclean election's, so that no image has the new leader
	// without them.
	noteLoss func(*decision)

	// These complete the error messages.
	purpose, whyFixed, configRisk, electionRisk string
}

var protections = []protection{
	{
		topic: protocol.CatalogTopic, level: record.LevelOfTiering, maxBatch: "1048588",
		mark: image.CatalogMark, noteLoss: (*decision).noteCatalogLoss,
		purpose:      "lists the objects of tiered topics",
		whyFixed:     "their number locates the objects of tiered topics",
		configRisk:   "tiered topics could lose records",
		electionRisk: "bring back deleted records of tiered topics, whose objects are listed again from the store",
	},
	{
		topic: protocol.RegistryTopic, level: record.LevelOfRegistry, partitions: 1, maxBatch: "9437184",
		mark: image.RegistryMark, noteLoss: (*decision).countRegistryLoss,
		purpose:      "holds the schemas of the schema registry",
		whyFixed:     "it has exactly one, so that schema ids have one source",
		configRisk:   "the schema registry could lose schemas",
		electionRisk: "lose schemas, without which consumers cannot decode records",
	},
}

var errCatalogNameTaken = protocol.Errorf(kerr.InvalidConfig,
	"Tiered storage needs the name %s for an internal topic, but an ordinary topic has it. "+
		"Copy that topic's records to another topic, and delete it.", protocol.CatalogTopic)

// protectionOf returns the rules for a topic that exists or is being created, or nil if it is not protected.
func (d *decision) protectionOf(topic string) *protection {
	for i := range protections {
		if p := &protections[i]; p.topic == topic && d.view.IsInternal(topic) {
			return p
		}
	}
	return nil
}

// configs returns the configs that the topic always has, so that no default applies.
func (p *protection) configs() map[string]string {
	return map[string]string{
		"cleanup.policy":                 "compact",
		"unclean.leader.election.enable": "false",
		"ottla.durability":               "durable",
		"delete.retention.ms":            "86400000", // a broker that loads the topic must see the tombstones
		"max.message.bytes":              p.maxBatch, // the largest batch that the coordinator writes must fit
	}
}

// admit checks a topic that is being created, and completes its configs.
func (p *protection) admit(v *image.Image, partitions int, configs map[string]string) error {
	if err := RequireLevel(v, p.level, "The internal topic "+p.topic); err != nil {
		return err
	}
	if p.partitions != 0 && partitions != p.partitions {
		return p.partitionsError()
	}
	for name, value := range p.configs() {
		if _, set := configs[name]; !set {
			configs[name] = value
		}
	}
	return p.checkConfigs(configs)
}

func (p *protection) checkConfigs(configs map[string]string) error {
	fixed := p.configs()
	for _, name := range sortedKeys(fixed) {
		if configs[name] != fixed[name] {
			return protocol.Errorf(kerr.InvalidConfig, "The internal topic %s must have %s=%s, or %s.",
				p.topic, name, fixed[name], p.configRisk)
		}
	}
	return nil
}

func (p *protection) deletionError() error {
	return protocol.Errorf(kerr.InvalidRequest, "The internal topic %s cannot be deleted: it %s.", p.topic, p.purpose)
}

func (p *protection) partitionsError() error {
	return protocol.Errorf(kerr.InvalidPartitions, "The partitions of the internal topic %s are fixed: %s.",
		p.topic, p.whyFixed)
}

func (p *protection) electionError() error {
	return protocol.Errorf(kerr.EligibleLeadersNotAvailable, "An unclean election of %s can %s. Start an in-sync "+
		"replica, or use `ottla cluster restore`. To accept the loss, name the partition.", p.topic, p.electionRisk)
}

// noteCatalogLoss has the leaders list the objects again that an unclean election makes the catalog forget, and
// protects those that they cannot.
func (d *decision) noteCatalogLoss() {
	sets := func(r *record.Record) bool { return r.GetConfig().GetName() == config.KeepUnlisted }
	if !slices.ContainsFunc(d.records, sets) {
		d.records = append(d.records, record.Of(&record.Config{
			ResourceType: int32(config.Broker), Name: config.KeepUnlisted, Value: new("true"),
		}))
		d.records = append(d.records, d.view.CatalogLossRecords(d.view.Offset()+1)...)
		d.addNotice(image.Notice{Text: protocol.CatalogTopic + " had an unclean election, so leaders list their " +
			"objects again. " + uncheckedObjects})
	}
}

// countRegistryLoss makes the registry skip the ids that an unclean election makes it forget.
func (d *decision) countRegistryLoss() { d.records = append(d.records, d.view.RegistryLossRecord(1)) }
