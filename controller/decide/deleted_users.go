package decide

import (
	"slices"
	"strings"

	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/sasl"
)

// retireUsers ends all that acts for deleted users without their passwords: access keys, delegation tokens, and the
// group configs that they own. It also ends their memberships and their ownership of teams, which a new user of the
// name must not get. Kafka's tools delete a user by deleting its passwords, and show none of these. They do show ACLs,
// and expect them to outlast a password, so ottla's tools delete those themselves (accessadmin.GrantsOf).
func (d *decision) retireUsers(users map[string]bool) {
	if len(users) == 0 {
		return
	}
	d.removeAccessKeys(func(user, _ string) bool { return users[user] })
	for _, t := range d.view.DelegationTokens() {
		if owner, isUser := strings.CutPrefix(t.Owner, "User:"); isUser && users[owner] {
			d.records = append(d.records, record.Of(&record.DelegationTokenRemoval{Id: t.ID}))
		}
	}
	d.records = append(d.records, d.view.DeletedOwnerRecords(users)...)
	d.endMemberships(users)
	d.endOwnerships(users)
}

func (d *decision) endOwnerships(users map[string]bool) {
	isDeleted := func(owner string) bool {
		name, isUser := strings.CutPrefix(owner, "User:")
		return isUser && users[name]
	}
	for _, t := range d.view.Teams().Teams() {
		if slices.ContainsFunc(t.Owners, isDeleted) {
			changed := *t
			changed.Owners = slices.DeleteFunc(slices.Clone(t.Owners), isDeleted)
			d.records = append(d.records, d.view.TeamRecords(t.Name, &changed)...)
		}
	}
}

// endMemberships leaves the users in the groups that a Deny names, since the Denies that name them stay too.
func (d *decision) endMemberships(users map[string]bool) {
	if len(d.view.Teams().Groups()) == 0 {
		return
	}
	denied := map[string]bool{}
	for _, entries := range d.view.ACLs().Patterns() {
		for _, e := range entries {
			if e.Permission == acl.Deny {
				denied[e.Principal] = true
			}
		}
	}
	isDeleted := func(user string) bool { return users[user] }
	for _, g := range d.view.Teams().Groups() {
		if slices.ContainsFunc(g.Members, isDeleted) && !denied[protocol.GroupType+":"+g.Name] {
			g.Members = slices.DeleteFunc(slices.Clone(g.Members), isDeleted)
			d.records = append(d.records, d.view.UserGroupRecords(g)...)
		}
	}
}

func (d *decision) hasPassword(user string, m sasl.ScramMechanism) bool {
	return d.view.ScramCredential(user, int8(m)) != nil
}
