package decide

// This file protects the catalog of tiered storage. Without its records, the objects of all tiered
// topics could not be read.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// catalogConfigs are the configs that the catalog's topic always has, so that no default applies.
var catalogConfigs = map[string]string{
	"cleanup.policy":                 "compact",
	"unclean.leader.election.enable": "false",
	"ottla.durability":               "durable",
	"delete.retention.ms":            "86400000", // a broker that loads the catalog must see the tombstones
	"max.message.bytes":              "1048588",  // the largest batch that the coordinator writes must fit
}

var (
	errDeleteCatalog = protocol.Errorf(kerr.InvalidRequest,
		"The internal topic %s cannot be deleted: it lists the objects of tiered topics.", protocol.CatalogTopic)
	errGrowCatalog = protocol.Errorf(kerr.InvalidPartitions,
		"The partitions of the internal topic %s are fixed: their number locates the objects of tiered topics.",
		protocol.CatalogTopic)
	errUncleanCatalog = protocol.Errorf(kerr.EligibleLeadersNotAvailable,
		"An unclean election of %s can make records of tiered topics unreadable, although the object store has "+
			"them. Start an in-sync replica, or use `ottla cluster restore`. To accept the loss, name the partition.",
		protocol.CatalogTopic)
	errCatalogNameTaken = protocol.Errorf(kerr.InvalidConfig,
		"Tiered storage needs the name %s for an internal topic, but an ordinary topic has it. "+
			"Copy that topic's records to another topic, and delete it.", protocol.CatalogTopic)
)

// configureCatalog completes the configs with which the catalog's topic is created.
func (d *decision) configureCatalog(configs map[string]string) error {
	if err := RequireLevel(d.view, record.LevelOfTiering, "The internal topic "+protocol.CatalogTopic); err != nil {
		return err
	}
	for name, value := range catalogConfigs {
		if _, set := configs[name]; !set {
			configs[name] = value
		}
	}
	return checkCatalogConfigs(configs)
}

// keepUnlisted protects the objects that an unclean election makes the catalog forget. Its record must
// precede the election's, so that no image has the new leader without it.
func (d *decision) keepUnlisted() {
	sets := func(r *record.Record) bool { return r.GetConfig().GetName() == config.KeepUnlisted }
	if !slices.ContainsFunc(d.records, sets) {
		d.records = append(d.records, record.Of(&record.Config{
			ResourceType: int32(config.Broker), Name: config.KeepUnlisted, Value: new("true"),
		}))
	}
}

func checkCatalogConfigs(configs map[string]string) error {
	for _, name := range sortedKeys(catalogConfigs) {
		if configs[name] != catalogConfigs[name] {
			return protocol.Errorf(kerr.InvalidConfig, "The internal topic %s must have %s=%s, or tiered topics could "+
				"lose records.", protocol.CatalogTopic, name, catalogConfigs[name])
		}
	}
	return nil
}
