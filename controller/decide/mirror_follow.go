package decide

// This file keeps a mirror's topics and ACLs like the source's, and keeps users from changing what it follows.

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
	"ottla/protocol/config"
)

func (d *decision) followTopics(m *state.Mirror, topics []state.SourceTopic) error {
	selection, err := m.Settings.Selection()
	if err != nil || m.Phase == state.Promoted {
		return err
	}
	known, alike := map[string]*state.Topic{}, map[string]string{}
	for _, t := range d.view.MirrorTopics(m.Name) {
		known[t.Name] = t
	}
	for _, source := range topics {
		if t := known[source.Name]; t != nil {
			err = d.updateMirroredTopic(t, source)
		} else if selection.Topic(source.Name) { // the sender may have had older settings
			err = d.createMirroredTopic(m, source, alike)
		}
		if err != nil {
			return protocol.Errorf(kerr.TypedErrorForCode(protocol.ErrorCode(err)),
				"Topic %s cannot be mirrored: %s", source.Name, *protocol.ErrorMessage(err))
		}
	}
	if slices.ContainsFunc(topics, func(t state.SourceTopic) bool {
		return known[t.Name] != nil && t.Initial[image.MinISRConfig] != ""
	}) {
		d.releaseELRs()
	}
	return nil
}

func (d *decision) noteOmissions(m *state.Mirror, omissions []state.Omission) error {
	if err := RequireLevel(d.view, record.LevelOfCustody, "The list of configs that are not copied"); err != nil {
		return err
	}
	for _, o := range omissions {
		if err := checkNamedResource(config.Group, o.Name); err != nil { // which every topic's name passes
			return err
		}
		d.records = append(d.records, d.view.OmissionRecords(m.Name, o)...)
	}
	return nil
}

// configsToSet returns the followed configs of a topic, and those of its initial ones that it lacks.
func (d *decision) configsToSet(source state.SourceTopic) map[string]string {
	set, present := map[string]string{}, d.view.Config(config.Topic, source.Name)
	maps.Copy(set, source.Configs)
	for name, value := range source.Initial {
		if _, has := present[name]; !has {
			set[name] = value
		}
	}
	return set
}

func (d *decision) createMirroredTopic(m *state.Mirror, source state.SourceTopic, alike map[string]string) error {
	if err := d.checkNewName(source.Name, false, alike); err != nil {
		return err
	}
	if d.newPartitions+int(source.Partitions) > maxPartitions {
		return errTooManyPartitions
	}
	t := kmsg.CreateTopicsRequestTopic{Topic: source.Name, NumPartitions: source.Partitions, ReplicationFactor: -1}
	for name, value := range d.configsToSet(source) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	var created kmsg.CreateTopicsResponseTopic
	if err := d.createTopic(&t, &created); err != nil {
		return err
	}
	d.records = append(d.records, image.MirrorTopicRecords(&state.Topic{
		Mirror: m.Name, Name: source.Name, ID: created.TopicID, SourceID: source.SourceID,
		Phase: m.Phase, Version: d.At, SinceMs: d.now.UnixMilli(),
	})...)
	return nil
}

func (d *decision) updateMirroredTopic(t *state.Topic, source state.SourceTopic) error {
	recreated := t.SourceID != source.SourceID && !t.SourceID.IsZero() && !source.SourceID.IsZero()
	if recreated || t.Phase == state.Promoting || t.Phase == state.Promoted {
		return nil
	}
	if added := int(source.Partitions) - len(d.view.TopicByID(t.ID).Partitions); added > 0 {
		if d.newPartitions+added > maxPartitions {
			return errTooManyPartitions
		}
		if err := d.growTopic(&kmsg.CreatePartitionsRequestTopic{Topic: t.Name, Count: source.Partitions}); err != nil {
			return err
		}
	}
	return d.followConfigs(source)
}

func (d *decision) followConfigs(source state.SourceTopic) error {
	type change = kmsg.IncrementalAlterConfigsRequestResourceConfig
	var changes []change
	set := d.configsToSet(source)
	for _, name := range sortedKeys(set) {
		changes = append(changes, change{Name: name, Value: new(set[name])})
	}
	for _, name := range sortedKeys(d.view.Config(config.Topic, source.Name)) {
		if _, kept := source.Configs[name]; !kept && state.FollowedConfig(name) {
			changes = append(changes, change{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete})
		}
	}
	return d.alterResource(&kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: source.Name, Configs: changes,
	}, nil)
}

// checkNotFollowed refuses a user's change of something that a mirrored topic takes from its source.
func (d *decision) checkNotFollowed(topic, what string) error {
	t := d.view.Topic(topic)
	if t == nil || d.byMirror || !d.view.MirroredTopic(t.ID).Mirrored() {
		return nil
	}
	return protocol.Errorf(kerr.PolicyViolation, "Topic %s takes %s from the source of mirror %s. "+
		"Change it there, or promote the topic first.", topic, what, d.view.MirroredTopic(t.ID).Mirror)
}

func (d *decision) followACLs(m *state.Mirror, c *state.ACLChange) error {
	if m.Phase == state.Promoted || m.Settings.SkipACLs {
		return nil
	}
	growth := 0
	for _, a := range c.Remove {
		if d.view.MirrorACLs(m.Name).Contains(a) {
			d.records = append(d.records, image.ACLRecord(a, true))
			growth--
		}
	}
	for _, a := range c.Add {
		if err := a.Validate(); err != nil {
			return err
		}
		if !d.view.ACLs().Contains(a) {
			d.records = append(d.records, image.MirrorACLRecord(m.Name, a))
			growth++
		}
	}
	return d.admitACLs(growth)
}
