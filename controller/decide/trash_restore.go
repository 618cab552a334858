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
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/config"
)

// restoreTopic takes a topic out of the trash, under the rules for a new one. If other topics have or have had the name,
// it only begins a swap. After an error its records are void.
func (d *decision) restoreTopic(t *image.Topic, c trash.Change) (answer trash.Answer, err error) {
	name := cmp.Or(c.As, t.Trashed.Name)
	if swap := d.view.Swap(t.ID); swap != nil && swap.Name == name && swap.Merge != c.Replace { // a repetition
		return trash.Answer{Swaps: true}, nil
	}
	swap, err := d.planRestore(t, name, c)
	if err != nil {
		return answer, err
	}
	expiry, err := d.restoreRetention(t, c.Request)
	if err != nil {
		return answer, err
	}
	answer.Warnings = slices.Concat(expiry, d.restoreTableMode(t, name), d.restoreTableRetention(t),
		d.restoreWarnings(t, name, swap))
	answer.Swaps = swap != nil
	if answer.Swaps {
		d.records = append(d.records, d.view.SwapRecords(t.ID, swap)...)
	} else {
		d.giveName(t, name)
	}
	d.strict = true
	return answer, d.charge(len(t.Partitions))
}

// planRestore returns nil if the topic can take the name at once.
func (d *decision) planRestore(t *image.Topic, name string, c trash.Change) (*topicrestore.Swap, error) {
	switch {
	case protocol.IsInternal(name):
		return nil, protocol.Errorf(kerr.InvalidTopicException, "%s is the name of an internal topic.", name)
	case slices.Contains(d.view.InSwap(), t.ID):
		return nil, protocol.Errorf(kerr.PolicyViolation, "Another restore is working on this topic. Wait until "+
			"`ottla cluster health` no longer lists it.")
	}
	if err := d.checkPartitionLimit(name, len(t.Partitions)); err != nil {
		return nil, err
	}
	shape := d.view.ShapeOf(t)
	shape.Name = name
	if err := d.checkRestoreForTeam(shape, t.Trashed.Name, 0); err != nil {
		return nil, err
	}
	r := swapRequest{
		Displacement: c.Displacement, name: name, formerName: t.Trashed.Name, partitions: len(t.Partitions),
		mayDisplace: c.MayDisplace,
	}
	if c.Merge {
		r.later = d.view.LaterInTrash(t.ID, t.Trashed.DeletedMs, name)
	}
	if other, _ := d.view.SwapFor(name); other == nil && d.view.Topic(name) == nil && len(r.later) == 0 {
		return nil, d.checkNewName(name, false, map[string]string{})
	}
	swap, err := d.planSwap(r)
	if err == nil && t.HasOfflinePartition() {
		return nil, protocol.Errorf(kerr.PolicyViolation, "The deleted topic has offline partitions, so it cannot "+
			"take the place of a live one. Bring them back, or restore it under another name with --as.")
	}
	return swap, err
}

func (d *decision) giveName(t *image.Topic, name string) {
	d.records = append(d.records, record.Of(&record.TopicRename{TopicId: t.ID[:], Name: name}))
	if d.view.MetadataLevel() >= record.LevelOfSwaps {
		back := topicrestore.Return{Ms: d.now.UnixMilli(), Epochs: t.NextLeaderEpochs()} // the rename raises them
		d.records = slices.Concat(d.records, d.view.ReturnRecords(t.ID, back), d.view.AutoCreatedRecords(t.ID, false))
	}
}

func (d *decision) restoreWarnings(t *image.Topic, name string, swap *topicrestore.Swap) (warnings []string) {
	if d.view.ACLDigest(name) != t.Trashed.ACLDigest {
		warnings = append(warnings, fmt.Sprintf(
			"Other ACLs apply to %s than to the topic when it was deleted. Check them with `ottla acl list`.", name))
	}
	if t.HasOfflinePartition() {
		warnings = append(warnings, "Some of its partitions are offline. See `ottla cluster health`.")
	}
	switch later := d.view.LaterInTrash(t.ID, t.Trashed.DeletedMs, name); {
	case len(later) == 0:
	case swap == nil:
		warnings = append(warnings, "Another topic has had this name meanwhile. Consumers that have read it and are "+
			"still running may go on at its offsets. Check them with `ottla group describe`.")
	case !swap.HasSource(later[0].ID):
		warnings = append(warnings, "Other topics have had this name meanwhile. Their records stay in the trash.")
	}
	return warnings
}

// restoreRetention keeps the records that have outlived their retention in the trash from expiring unannounced.
// Like the other changes of configs, it comes before the rename, which takes them along.
func (d *decision) restoreRetention(t *image.Topic, req trash.Request) (warnings []string, err error) {
	const setting = "retention.ms"
	v := d.broker()
	v.Override = map[string]string{}
	maps.Copy(v.Override, d.view.Config(config.Topic, t.Name))
	set := func(retentionMs int64) error {
		value := strconv.FormatInt(retentionMs, 10)
		v.Override[setting] = value
		if err := config.ValidateTopic(v.Override); err != nil {
			return kind(kerr.InvalidConfig, err)
		}
		d.records = append(d.records, record.Of(&record.Config{
			ResourceType: int32(config.Topic), ResourceName: t.Name, Name: setting, Value: &value,
		}))
		return cmp.Or(d.checkRetention(t.Name, v.Override), d.checkTiering(t.Name, v.Override))
	}
	checkRules := func(retentionMs int64) error {
		before := d.view.ShapeOf(t)
		before.Name = cmp.Or(req.As, t.Trashed.Name)
		after := before
		after.Configs = maps.Clone(v.Override)
		after.Configs[setting] = strconv.FormatInt(retentionMs, 10)
		return d.checkRules(after, &before)
	}
	if req.RetentionMs != nil {
		if err := set(*req.RetentionMs); err != nil {
			return nil, err
		}
		return nil, checkRules(*req.RetentionMs)
	}
	retentionMs, age := v.Int(setting), t.Trashed.Age(d.now).Round(time.Second)
	switch {
	case retentionMs < 0 || config.UntilFinished(v.Override) || !slices.Contains(v.List("cleanup.policy"), "delete"):
		return nil, nil
	case age.Milliseconds() > retentionMs/2 && req.LiftRetention:
		lifted := int64(-1)
		if checkRules(lifted) != nil { // the rule gives way only for the time in the trash
			lifted = retentionMs + age.Milliseconds()
		}
		return []string{fmt.Sprintf("retention.ms is %d instead of %d, so that the restored records do not expire at "+
			"once. Set it again when they have been read.", lifted, retentionMs)}, set(lifted)
	case age.Milliseconds() > retentionMs/2:
		return nil, protocol.Errorf(kerr.PolicyViolation, "Topic %s has been in the trash for %v, and its retention.ms "+
			"is %d, so many or all of its records would expire at once. Name a retention for the restored topic, "+
			"such as --retention 30d, or -1 for no limit.", t.Trashed.Name, age, retentionMs)
	}
	return []string{fmt.Sprintf("Retention applies again: records older than retention.ms=%d are deleted, "+
		"and the %v in the trash count.", retentionMs, age)}, nil
}

// restoreTableRetention keeps the rows that have outlived the table's retention while the topic was in the trash,
// at the levels at which expiry pauses there.
func (d *decision) restoreTableRetention(t *image.Topic) (warnings []string) {
	retentionMs := tableconfig.Of(d.view.Config(config.Topic, t.Name)).RetentionMs
	if retentionMs < 0 || d.view.TablesExpireAlone() {
		return nil
	}
	d.records = append(d.records,
		record.Of(&record.Config{ResourceType: int32(config.Topic), ResourceName: t.Name, Name: tableconfig.RetentionMs}))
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
		record.Of(&record.Config{ResourceType: int32(config.Topic), ResourceName: t.Name, Name: config.IcebergMode}))
	return []string{config.IcebergMode + " is unset, because the topic's Iceberg table is gone or has another name."}
}
