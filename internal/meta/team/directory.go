package team

import (
	"cmp"
	"slices"
	"strings"

	"ottla/protocol"
	"ottla/protocol/acl"
)

// Directory is all teams and listed groups of a cluster. It is immutable. A nil *Directory has none.
type Directory struct {
	teams           []*Team // by name
	groups          []Group // by name
	byPrefix        map[string]*Team
	bySubjectPrefix map[string]*Team
	memberships     map[string]protocol.Groups // by user
	limitsFetches   bool
}

// NewDirectory takes over normalized teams and groups. It returns nil if there are none.
func NewDirectory(teams []*Team, groups []Group) *Directory {
	if len(teams)+len(groups) == 0 {
		return nil
	}
	slices.SortFunc(teams, func(a, b *Team) int { return cmp.Compare(a.Name, b.Name) })
	slices.SortFunc(groups, func(a, b Group) int { return cmp.Compare(a.Name, b.Name) })
	d := &Directory{
		teams: teams, groups: groups, byPrefix: map[string]*Team{}, bySubjectPrefix: map[string]*Team{},
		memberships: map[string]protocol.Groups{},
	}
	for _, t := range teams {
		d.byPrefix[t.Prefix] = t
		d.limitsFetches = d.limitsFetches || t.FetchRate > 0
		for _, prefix := range t.SubjectPrefixes {
			d.bySubjectPrefix[prefix] = t
		}
	}
	for _, g := range groups {
		for _, user := range g.Members {
			d.memberships[user] = d.memberships[user].Append(g.Name)
		}
	}
	return d
}

// Teams returns the teams by name. The caller must not modify them.
func (d *Directory) Teams() []*Team {
	if d == nil {
		return nil
	}
	return d.teams
}

// LimitsFetches reports whether any team has a FetchRate.
func (d *Directory) LimitsFetches() bool { return d != nil && d.limitsFetches }

// Team returns the team of a name, or nil.
func (d *Directory) Team(name string) *Team {
	at, found := slices.BinarySearchFunc(d.Teams(), name, func(t *Team, name string) int { return cmp.Compare(t.Name, name) })
	if !found {
		return nil
	}
	return d.teams[at]
}

// Groups returns the listed groups by name. The caller must not modify them.
func (d *Directory) Groups() []Group {
	if d == nil {
		return nil
	}
	return d.groups
}

// Members returns the users that are listed for a group.
func (d *Directory) Members(group string) []string {
	at, found := slices.BinarySearchFunc(d.Groups(), group, func(g Group, name string) int { return cmp.Compare(g.Name, name) })
	if !found {
		return nil
	}
	return d.groups[at].Members
}

// GroupsOf returns the groups that list a user.
func (d *Directory) GroupsOf(user string) protocol.Groups {
	if d == nil {
		return ""
	}
	return d.memberships[user]
}

// OfName returns the team whose prefix a name has, or nil. It is for users and their groups.
func (d *Directory) OfName(name string) *Team {
	if d == nil {
		return nil
	}
	return lookUp(d.byPrefix, name)
}

// lookUp tries each place at which a prefix can end, so its time does not depend on the number of teams.
func lookUp(byPrefix map[string]*Team, name string) *Team {
	for i := range min(len(name), maxNameBytes) {
		if c := name[i]; c != '.' && c != '_' && c != '-' && c != '/' {
			continue
		}
		if t := byPrefix[name[:i+1]]; t != nil {
			return t
		}
	}
	return nil
}

// OfTopic returns the team of a topic, or nil.
func (d *Directory) OfTopic(name string) *Team {
	return d.OfName(strings.TrimPrefix(name, DeadLetterPrefix))
}

// Of returns the team of a topic, a consumer group or a transactional id, or nil. Other resources have none.
func (d *Directory) Of(r protocol.Resource) *Team {
	switch r.Type {
	case protocol.ResourceTopic:
		return d.OfTopic(r.Name)
	case protocol.ResourceGroup:
		return d.OfName(strings.TrimPrefix(r.Name, protocol.RedrivePrefix))
	case protocol.ResourceTransactionalID:
		return d.OfName(r.Name)
	}
	return nil
}

// OfPattern returns the team that has every name that a pattern matches, or nil.
func (d *Directory) OfPattern(p acl.Pattern) *Team {
	return d.Of(protocol.Resource{Type: p.Resource, Name: p.Name})
}

// TopicOfSubject returns the topic whose ACLs apply to a subject of a team, or "" if the subject has no team. The
// subject has no context. Kafka's naming strategies put a '-' after the topic, and a record's name has none. A subject
// with one of Team.SubjectPrefixes counts as a topic of that name within the team's prefix.
func (d *Directory) TopicOfSubject(subject string) string {
	if d == nil {
		return ""
	}
	if t := d.OfTopic(subject); t != nil {
		if end := strings.LastIndexByte(subject, '-'); end > 0 && d.OfTopic(subject[:end]) == t {
			return subject[:end]
		}
		return subject
	}
	if t := lookUp(d.bySubjectPrefix, subject); t != nil {
		return t.Prefix + subject
	}
	return ""
}
