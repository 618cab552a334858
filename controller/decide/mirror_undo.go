package decide

// This file removes the queues and ACLs that a mirror has copied, when it is deleted with its topics. They would
// otherwise outlive their originals at the source, and change a later migration.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/mirror/state"
	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/config"
)

func (d *decision) noteQueue(m *state.Mirror, q state.Queue) error {
	if err := RequireLevel(d.view, record.LevelOfCustody, "The list of a mirror's queues"); err != nil {
		return err
	}
	d.records = d.view.CopiedQueueRecords(m.Name, q)
	return checkNamedResource(config.Group, q.Group)
}

// checkCallersMirror refuses the group configs that a mirror has sent just before it was deleted.
func (d *decision) checkCallersMirror() error {
	if by := d.by.Principal; by.Type == state.PrincipalType && d.view.Mirror(by.Name) == nil {
		return protocol.Errorf(kerr.ResourceNotFound, "Mirror %s has been deleted.", by.Name)
	}
	return nil
}

// keepsTopic reports whether a topic of that name is left after the deletion of m with its topics.
func (d *decision) keepsTopic(m *state.Mirror, name string) bool {
	t := d.view.Topic(name)
	if t == nil {
		return false
	}
	copied := d.view.MirroredTopic(t.ID)
	return !copied.Mirrored() || copied.Mirror != m.Name
}

// releaseQueues ends the mirror's claim on its queues. withTopics also removes the configs of those that lose all
// their topics, including what users have added here.
func (d *decision) releaseQueues(m *state.Mirror, withTopics bool) error {
	for _, q := range d.view.CopiedQueues(m.Name) {
		d.records = append(d.records, d.view.CopiedQueueRecords("", q)...)
		if !withTopics || slices.ContainsFunc(q.Topics, func(name string) bool { return d.keepsTopic(m, name) }) {
			continue
		}
		r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: q.Group}
		for _, name := range sortedKeys(d.view.Config(config.Group, q.Group)) {
			r.Configs = append(r.Configs,
				kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete})
		}
		if err := d.alterResource(&r, resourceCounts{}); err != nil {
			return err
		}
	}
	return nil
}

// removeCopiedACLs removes all of the mirror's ACLs if it leaves no topic. Otherwise applications depend on them, and
// only those go that are about deleted topics alone.
func (d *decision) removeCopiedACLs(m *state.Mirror) {
	var kept, deleted []string
	for _, t := range d.view.MirrorTopics(m.Name) {
		if d.keepsTopic(m, t.Name) {
			kept = append(kept, t.Name)
		} else {
			deleted = append(deleted, t.Name)
		}
	}
	for a := range d.view.MirrorACLs(m.Name).All() {
		matches := func(name string) bool {
			f := acl.Filter{Resource: protocol.ResourceTopic, Type: acl.Match, Name: &name}
			return f.MatchesPattern(a.Pattern)
		}
		if len(kept) == 0 || !slices.ContainsFunc(kept, matches) && slices.ContainsFunc(deleted, matches) {
			d.records = append(d.records, image.ACLRecord(a, true))
		}
	}
}
