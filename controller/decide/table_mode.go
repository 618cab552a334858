package decide

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/base/tableconfig"
	"ottla/internal/meta/iceberg/state"
	"ottla/protocol"
	"ottla/protocol/config"
)

// maxTables bounds the tables of a cluster. They outlive their topics, so the limit on partitions does not.
const maxTables = 2000

// checkTableMode checks ottla.iceberg.mode among the overrides that a topic is to have.
func (d *decision) checkTableMode(topic string, overrides map[string]string) error {
	if err := d.checkTableSettings(topic, overrides); err != nil {
		return err
	}
	if _, set := overrides[config.IcebergMode]; !set {
		return nil
	}
	if err := RequireLevel(d.view, record.LevelOfTables, "The topic config "+config.IcebergMode); err != nil {
		return err
	}
	if config.TableFollowsJSON(overrides) {
		if err := RequireLevel(d.view, record.LevelOfWidening, config.IcebergMode+"=json"); err != nil {
			return err
		}
	}
	if t := d.view.Topic(topic); t != nil && config.TableMode(overrides) != config.TableDisabled {
		if table := d.view.Table(t.ID); table != nil && table.Topic != topic {
			return protocol.Errorf(kerr.InvalidConfig,
				"Topic %s was restored under a new name. Drop its Iceberg table %s first.", topic, table.Name())
		}
	}
	switch {
	case !d.addsTable(topic, overrides):
		return nil
	case protocol.IsInternal(topic):
		return protocol.Errorf(kerr.InvalidConfig, "The internal topic %s cannot have an Iceberg table.", topic)
	case !d.broker().Bool("remote.log.storage.system.enable"):
		return protocol.Errorf(kerr.InvalidConfig,
			"An Iceberg table needs the object store, which remote.log.storage.system.enable=false switches off.")
	case d.tableCount() >= maxTables:
		return protocol.Errorf(kerr.PolicyViolation, "The cluster has the maximum of %d Iceberg tables, counting "+
			"those of deleted topics. Drop the ones that you no longer need.", maxTables)
	}
	return d.requireStore()
}

// checkTableSettings checks that the other configs of a table fit each other, and the table that the topic has.
func (d *decision) checkTableSettings(topic string, overrides map[string]string) error {
	var table *state.Table
	if t := d.view.Topic(topic); t != nil && d.view.Table(t.ID) != nil && !d.view.Table(t.ID).Dropped {
		table = d.view.Table(t.ID)
	}
	for _, name := range tableconfig.Names {
		value, set := overrides[name]
		if !set || value == d.view.Config(config.Topic, topic)[name] {
			continue
		}
		if err := RequireLevel(d.view, record.LevelOfCustody, "The topic config "+name); err != nil {
			return err
		}
		isDefault := tableconfig.Of(map[string]string{name: value}) == tableconfig.Of(nil)
		if table == nil && overrides[config.IcebergMode] == "" && !isDefault {
			return protocol.Errorf(kerr.InvalidConfig, "%s needs a table, so also set %s.", name, config.IcebergMode)
		}
	}
	wanted, mode := tableconfig.Of(overrides), config.TableMode(overrides)
	err := tableconfig.Check(overrides)
	if err == nil && table != nil && (mode != config.TableDisabled || wanted.RetentionMs >= 0) {
		err = table.CheckUpsertMode(wanted.UpsertMode(mode))
	}
	if err != nil {
		return protocol.Errorf(kerr.InvalidConfig, "The configs do not fit the Iceberg table: %v.", err)
	}
	return nil
}

// hasTableMode reports whether t writes to a table. t may be nil.
func (d *decision) hasTableMode(t *image.Topic) bool {
	return t != nil && t.Trashed == nil && config.TableMode(d.view.Config(config.Topic, t.Name)) != config.TableDisabled
}

// addsTable reports whether overrides promise a table to a topic that has neither one nor the promise.
func (d *decision) addsTable(topic string, overrides map[string]string) bool {
	t := d.view.Topic(topic)
	return config.TableMode(overrides) != config.TableDisabled &&
		(t == nil || !d.hasTableMode(t) && d.view.Table(t.ID) == nil)
}

// tableCount is the number of tables that exist or are promised, also by this decision.
func (d *decision) tableCount() int {
	if d.tables == nil {
		d.tables = new(d.view.TableCount())
		for t := range d.view.Topics() {
			if d.hasTableMode(t) && d.view.Table(t.ID) == nil {
				*d.tables++
			}
		}
	}
	return *d.tables
}

// countTable must be called once a topic's overrides are accepted.
func (d *decision) countTable(topic string, overrides map[string]string) {
	if d.addsTable(topic, overrides) {
		d.tables = new(d.tableCount() + 1)
	}
}
