package decide

// This file stores teams, groups of users, and what teams use.

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/internal/meta/team"
	"ottla/protocol"
)

const (
	maxTeams = 1000 // each is a label of the metrics
	// maxMemberships counts each user once for each group that lists it.
	maxMemberships  = 100_000
	maxGroupsOfUser = 100
)

// changeTeams decides a team.Decision.
func (d *decision) changeTeams(req *kmsg.EnvelopeRequest) (Outcome, error) {
	if err := RequireLevel(d.view, record.LevelOfTeams, "A team or a group of users"); err != nil {
		return Outcome{}, err
	}
	var c team.Decision
	err := json.Unmarshal(req.RequestData, &c)
	switch {
	case err != nil:
	case c.Team != nil:
		d.dry, err = c.Team.ValidateOnly, d.changeTeam(c.Team)
	case c.Group != nil:
		err = d.changeUserGroup(c.Group)
	case c.Usage != nil:
		d.noteTeamUsage(c.Usage)
		return d.divisible(req.ResponseKind())
	}
	if err != nil && !errors.As(err, new(*kerr.Error)) {
		err = kind(kerr.InvalidRequest, err)
	}
	if err != nil {
		return Outcome{}, err
	}
	return d.outcome(req.ResponseKind(), d.dry)
}

func (d *decision) changeTeam(c *team.TeamChange) error {
	named := c.To
	if named == nil {
		named = c.From
	}
	if named == nil {
		return errors.New("the request names no team")
	}
	if err := named.Normalize(); err != nil {
		return err
	}
	present := d.view.Teams().Team(named.Name)
	switch {
	case present.Equal(c.To): // a repetition
		return nil
	case present != nil && c.From == nil:
		return protocol.Errorf(kerr.DuplicateResource, "Team %s exists.", named.Name)
	case !present.Equal(c.From):
		return fmt.Errorf("team %s has been changed meanwhile; try again", named.Name)
	case c.To != nil:
		if err := d.admitTeam(c.To, present); err != nil {
			return err
		}
	}
	d.records = d.view.TeamRecords(named.Name, c.To)
	return nil
}

// admitTeam checks a team against the others, and sets its CreatedMs. present is nil for a new one.
func (d *decision) admitTeam(t, present *team.Team) error {
	all := d.view.Teams().Teams()
	t.CreatedMs = d.now.UnixMilli()
	switch {
	case present == nil && len(all) >= maxTeams:
		return protocol.Errorf(kerr.PolicyViolation, "The cluster has the maximum of %d teams.", maxTeams)
	case present != nil && present.Prefix != t.Prefix:
		return fmt.Errorf("the prefix of team %s is %s, and cannot change; create another team", t.Name, present.Prefix)
	case present != nil:
		t.CreatedMs = present.CreatedMs
	}
	for _, other := range all {
		if err := t.CheckApart(other); other != present && err != nil {
			return err
		}
	}
	return nil
}

func (d *decision) changeUserGroup(c *team.GroupChange) error {
	teams := d.view.Teams()
	for _, name := range append([]string{c.Name}, c.Add...) {
		if err := team.CheckMemberName(name); err != nil {
			return err
		}
	}
	before := teams.Members(c.Name)
	removed := slices.Sorted(slices.Values(c.Remove))
	members := slices.DeleteFunc(slices.Concat(before, c.Add), func(user string) bool { return hasSorted(removed, user) })
	slices.Sort(members)
	members = slices.Compact(members)
	total := len(members) - len(before)
	for _, g := range teams.Groups() {
		total += len(g.Members)
	}
	if len(members) > len(before) && total > maxMemberships {
		return protocol.Errorf(kerr.PolicyViolation, "All groups together list at most %d users.", maxMemberships)
	}
	for _, user := range c.Add {
		if !hasSorted(before, user) && d.countGroupsBeside(user, c.Name) >= maxGroupsOfUser {
			return protocol.Errorf(kerr.PolicyViolation, "User %s is in the maximum of %d such groups.", user, maxGroupsOfUser)
		}
	}
	d.records = d.view.UserGroupRecords(team.Group{Name: c.Name, Members: members})
	if of := teams.OfName(c.Name); of != nil {
		d.grows(membershipShare, of)
	}
	return nil
}

// countGroupsBeside counts a user's groups that have the same team as a group, so that no team uses up another's.
func (d *decision) countGroupsBeside(user, group string) (count int) {
	teams := d.view.Teams()
	for _, other := range teams.GroupsOf(user).Names() {
		if teams.OfName(other) == teams.OfName(group) {
			count++
		}
	}
	return count
}

func hasSorted(sorted []string, name string) bool {
	_, found := slices.BinarySearch(sorted, name)
	return found
}

// noteTeamUsage ignores the teams and topics that have been deleted meanwhile.
func (d *decision) noteTeamUsage(u *team.Usage) {
	for _, name := range sortedKeys(u.Bytes) {
		if d.view.Teams().Team(name) != nil {
			d.records = append(d.records, d.view.TeamBytesRecords(name, u)...)
		}
	}
	for _, name := range sortedKeys(u.Topics) {
		t := d.view.Live().Topic(name)
		if t == nil {
			continue
		}
		use, reported := d.view.LastUse(t.ID), u.Topics[name]
		use.WrittenMs, use.ReadMs = max(use.WrittenMs, reported.WrittenMs), max(use.ReadMs, reported.ReadMs)
		d.records = append(d.records, d.view.LastUseRecords(t.ID, use)...)
	}
}
