package decide

// This file removes the queues and ACLs that a mirror has copied, when it is deleted with its topics. They would
// otherwise outlive their originals at the source, and change a later migration.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/mirror/state"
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
	t := d.view.Live().Topic(name)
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

// removeCopiedACLs removes the mirror's ACLs, except those without which a client of a remaining topic would lose
// access, or a user would gain it.
func (d *decision) removeCopiedACLs(m *state.Mirror) {
	var remaining, deleted []string
	for t := range d.view.Live().Topics() {
		if !d.keepsTopic(m, t.Name) {
			deleted = append(deleted, t.Name)
		} else if !d.view.IsInternal(t.Name) {
			remaining = append(remaining, t.Name)
		}
	}
	slices.Sort(remaining)
	slices.Sort(deleted)
	promoted := slices.ContainsFunc(d.view.MirrorTopics(m.Name), func(t *state.Topic) bool {
		return d.keepsTopic(m, t.Name)
	})
	copied, clients := d.view.MirrorACLs(m.Name), d.clientsByCopiedACLs(remaining)
	stays := func(a acl.ACL) bool {
		if a.Resource == protocol.ResourceTopic {
			return matchesTopic(a.Pattern, remaining) || promoted && !matchesTopic(a.Pattern, deleted)
		}
		return promoted || clients[a.Principal] || clients[acl.Everyone] || a.Principal == acl.Everyone && len(clients) > 0
	}
	allows := map[protocol.ResourceType][]acl.ACL{} // that stay, and that a deny may limit
	for a := range d.view.ACLs().All() {
		if a.Permission == acl.Allow && (!copied.Contains(a) || stays(a)) {
			allows[a.Resource] = append(allows[a.Resource], a)
		}
	}
	for a := range copied.All() {
		limits := func(allow acl.ACL) bool { return overlap(a, allow) }
		if !stays(a) && (a.Permission == acl.Allow || !slices.ContainsFunc(allows[a.Resource], limits)) {
			d.records = append(d.records, image.ACLRecord(a, true))
		}
	}
}

// clientsByCopiedACLs returns the principals whom any mirror's ACL allows something on one of the sorted topics.
func (d *decision) clientsByCopiedACLs(topics []string) map[string]bool {
	clients := map[string]bool{}
	for _, m := range d.view.Mirrors() {
		for a := range d.view.MirrorACLs(m.Name).All() {
			if a.Permission == acl.Allow && a.Resource == protocol.ResourceTopic && matchesTopic(a.Pattern, topics) {
				clients[a.Principal] = true
			}
		}
	}
	return clients
}

func matchesName(p acl.Pattern, name string) bool {
	f := acl.Filter{Resource: p.Resource, Type: acl.Match, Name: &name}
	return f.MatchesPattern(p)
}

// matchesTopic reports whether a pattern matches one of the sorted topics.
func matchesTopic(p acl.Pattern, topics []string) bool {
	at, _ := slices.BinarySearch(topics, p.Name)
	return len(topics) > 0 && matchesName(p, topics[min(at, len(topics)-1)])
}

// overlap reports whether two ACLs of one resource type can apply to the same user and resource.
func overlap(a, b acl.ACL) bool {
	return acl.MayMeet(a.Principal, b.Principal) && (matchesName(a.Pattern, b.Name) || matchesName(b.Pattern, a.Name))
}
