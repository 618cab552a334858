package decide

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/base/tableconfig"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/config"
)

// restoreTopic takes a topic out of the trash, under the rules for a new one. After an error its records are void.
func (d *decision) restoreTopic(t *image.Topic, req trash.Request) (warnings []string, err error) {
	name := cmp.Or(req.As, t.Trashed.Name)
	if protocol.IsInternal(name) {
		return nil, protocol.Errorf(kerr.InvalidTopicException, "%s is the name of an internal topic.", name)
	}
	if err := d.checkNewName(name, false, map[string]string{}); err != nil {
		return nil, err
	}
	if err := d.checkPartitionLimit(name, len(t.Partitions)); err != nil {
		return nil, err
	}
	d.records = append(d.records, record.Of(&record.TopicRename{TopicId: t.ID[:], Name: name}))
	expiry, err := d.restoreRetention(t, name, req.RetentionMs)
	if err != nil {
		return nil, err
	}
	warnings = slices.Concat(expiry, d.restoreTableMode(t, name), d.restoreTableRetention(t, name))
	if d.view.ACLDigest(name) != t.Trashed.ACLDigest {
		warnings = append(warnings, fmt.Sprintf(
			"Other ACLs apply to %s than to the topic when it was deleted. Check them with `ottla acl list`.", name))
	}
	if slices.ContainsFunc(t.Partitions, func(p image.Partition) bool { return p.Leader == protocol.NoBroker }) {
		warnings = append(warnings, "Some of its partitions are offline. See `ottla cluster health`.")
	}
	if slices.ContainsFunc(d.view.Trash(), func(other *image.Topic) bool {
		return other.Trashed.Name == name && other.Trashed.DeletedMs > t.Trashed.DeletedMs
	}) {
		warnings = append(warnings, "Another topic has had this name meanwhile. Consumers that have read it and are "+
			"still running may go on at its offsets. Check them with `ottla group describe`.")
	}
	d.strict = true
	return warnings, d.charge(len(t.Partitions))
}

// restoreRetention keeps the records that have outlived their retention in the trash from expiring unannounced.
func (d *decision) restoreRetention(t *image.Topic, name string, chosenMs *int64) (warnings []string, err error) {
	const setting = "retention.ms"
	v := d.broker()
	v.Override = map[string]string{}
	maps.Copy(v.Override, d.view.Config(config.Topic, t.Name))
	if chosenMs != nil {
		value := strconv.FormatInt(*chosenMs, 10)
		v.Override[setting] = value
		if err := config.ValidateTopic(v.Override); err != nil {
			return nil, kind(kerr.InvalidConfig, err)
		}
		d.records = append(d.records, record.Of(&record.Config{
			ResourceType: int32(config.Topic), ResourceName: name, Name: setting, Value: &value,
		}))
		return nil, cmp.Or(d.checkRetention(t.Name, v.Override), d.checkTiering(t.Name, v.Override))
	}
	retentionMs, age := v.Int(setting), t.Trashed.Age(d.now).Round(time.Second)
	switch {
	case retentionMs < 0 || config.UntilFinished(v.Override) || !slices.Contains(v.List("cleanup.policy"), "delete"):
		return nil, nil
	case age.Milliseconds() > retentionMs/2:
		return nil, protocol.Errorf(kerr.PolicyViolation, "Topic %s has been in the trash for %v, and its retention.ms "+
			"is %d, so many or all of its records would expire at once. Name a retention for the restored topic.",
			t.Trashed.Name, age, retentionMs)
	}
	return []string{fmt.Sprintf("Retention applies again: records older than retention.ms=%d are deleted, "+
		"and the %v in the trash count.", retentionMs, age)}, nil
}

// restoreTableRetention keeps the rows that have outlived the table's retention while the topic was in the trash.
func (d *decision) restoreTableRetention(t *image.Topic, name string) (warnings []string) {
	retentionMs := tableconfig.Of(d.view.Config(config.Topic, t.Name)).RetentionMs
	if retentionMs < 0 {
		return nil
	}
	d.records = append(d.records,
		record.Of(&record.Config{ResourceType: int32(config.Topic), ResourceName: name, Name: tableconfig.RetentionMs}))
	return []string{fmt.Sprintf("%s=%d is unset, so that no row of the Iceberg table expires before you set it again.",
		tableconfig.RetentionMs, retentionMs)}
}

// restoreTableMode switches a topic's Iceberg table off, unless the table is still there under the topic's name.
func (d *decision) restoreTableMode(t *image.Topic, name string) (warnings []string) {
	table := d.view.Table(t.ID)
	continues := table != nil && !table.Dropped && table.Topic == name && table.Renamed == ""
	if continues || config.TableMode(d.view.Config(config.Topic, t.Name)) == config.TableDisabled {
		return nil
	}
	d.records = append(d.records,
		record.Of(&record.Config{ResourceType: int32(config.Topic), ResourceName: name, Name: config.IcebergMode}))
	return []string{config.IcebergMode + " is unset, because the topic's Iceberg table is gone or has another name."}
}
