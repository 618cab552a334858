package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/admin/accessadmin"
	"ottla/internal/base/phrase"
	"ottla/internal/meta/team"
	"ottla/protocol"
)

type teamEntry struct {
	Position        `yaml:"-"`
	Name            string `yaml:"name"`
	Prefix          string `yaml:"prefix"`
	SubjectPrefixes words  `yaml:"subject-prefixes,omitempty"`
	Owners          words  `yaml:"owners,omitempty"`
	MaxPartitions   int32  `yaml:"max-partitions,omitempty"`
	MaxBytes        string `yaml:"max-bytes,omitempty"`
	ProduceRate     string `yaml:"produce-rate,omitempty"`
	FetchRate       string `yaml:"fetch-rate,omitempty"`
	Rules           words  `yaml:"rules,omitempty"`

	team team.Team
}

type userGroup struct {
	Position `yaml:"-"`
	Name     string `yaml:"name"`
	Members  words  `yaml:"members"`
}

func (p *parser) checkTeams(all []*teamEntry) {
	for i, e := range all {
		p.define(e.lineOf("name"), "team", e.Name)
		size := func(key, text string) int64 {
			if text == "" {
				return 0
			}
			bytes, err := phrase.ParseSize(text)
			if err != nil {
				p.failf(e.lineOf(key), "invalid %s: %w", key, err)
			}
			return bytes
		}
		e.team = team.Team{
			Name: e.Name, Prefix: cmp.Or(e.Prefix, e.Name+"."), SubjectPrefixes: e.SubjectPrefixes,
			Owners: accessadmin.ParseOwners(e.Owners), Rules: accessadmin.ParseRules(e.Rules),
			MaxPartitions: int64(e.MaxPartitions), MaxBytes: size("max-bytes", e.MaxBytes),
			ProduceRate: size("produce-rate", e.ProduceRate), FetchRate: size("fetch-rate", e.FetchRate),
		}
		if !p.check(e.line, e.team.Normalize()) {
			continue
		}
		for _, earlier := range all[:i] {
			p.check(e.lineOf("prefix"), e.team.CheckApart(&earlier.team))
		}
	}
}

func (p *parser) checkUserGroups(all []*userGroup) {
	for _, g := range all {
		var err error
		g.Name, g.Members, err = accessadmin.ParseUserGroup(g.Name, g.Members)
		p.check(g.line, err)
		p.define(g.lineOf("name"), "user group", g.Name)
	}
}

// readTeams also chooses the part of the cluster that the caller works on: the team of a name, else the only team of
// an owner who is no administrator, else all that has no team.
func (c *cluster) readTeams(ctx context.Context, name string) error {
	answer, err := accessadmin.ListTeams(ctx, c.client)
	if err != nil && (name != "" || !errors.Is(err, accessadmin.ErrNoTeams)) {
		return err
	}
	var all []*team.Team
	for i := range answer.Teams {
		s := &answer.Teams[i]
		all = append(all, &s.Team)
		if s.Owned && !c.caller.MayAlter {
			c.owned = append(c.owned, s.Name)
		}
	}
	c.teams = team.NewDirectory(all, answer.Groups)
	if name == "" && len(c.owned) == 1 {
		name = c.owned[0]
	}
	if c.team = c.teams.Team(name); name != "" && c.team == nil {
		return fmt.Errorf(`team %q does not exist, or is not yours; "ottla team list" shows the teams`, name)
	}
	return nil
}

// requireOneTeam keeps the file of one team from being taken for that of all the caller's teams.
func (c *cluster) requireOneTeam() error {
	if c.team == nil && len(c.owned) > 1 {
		return fmt.Errorf("you own the teams %s: choose one with --team", strings.Join(c.owned, ", "))
	}
	return nil
}

func (c *cluster) teamOfQueue(name string) *team.Team {
	return c.teams.Of(protocol.Resource{Type: protocol.ResourceGroup, Name: name})
}

// prunes reports whether --prune deletes what the file leaves out, if that belongs to a team, or to none.
func (p *planner) prunes(of *team.Team) bool { return p.Prune && of == p.team }

// listsOnlyOtherTeams reports whether the file has topics or queues, and none of them is where --prune deletes.
func (p *planner) listsOnlyOtherTeams() bool {
	return len(p.file.Topics)+len(p.file.Queues) > 0 &&
		!slices.ContainsFunc(p.file.Topics, func(t *topic) bool { return p.teams.OfTopic(t.Name) == p.team }) &&
		!slices.ContainsFunc(p.file.Queues, func(q *queue) bool { return p.teamOfQueue(q.Name) == p.team })
}

// exports reports whether the export has what belongs to a team, or to none.
func (e *exporter) exports(of *team.Team) bool { return e.team == nil || of == e.team }

// planTeams replaces each listed team as a whole, since a rule or an owner that stays by accident is a risk.
func (p *planner) planTeams(ctx context.Context) error {
	listed := map[string]bool{}
	for _, e := range p.file.Teams {
		listed[e.Name] = true
		if live := p.teams.Team(e.Name); !live.Equal(&e.team) || !p.withoutDeletedOwners(live).Equal(live) {
			p.planTeam(ctx, e.line, team.TeamChange{From: live, To: &e.team})
		}
	}
	for _, live := range p.teams.Teams() {
		if len(listed) > 0 && !listed[live.Name] && p.prunes(nil) {
			p.planTeam(ctx, 0, team.TeamChange{From: live})
		}
	}
	return nil
}

// withoutDeletedOwners returns a team, or nil, as it is once the plan has deleted its users.
func (p *planner) withoutDeletedOwners(live *team.Team) *team.Team {
	if live == nil {
		return nil
	}
	t := *live
	t.Owners = slices.DeleteFunc(slices.Clone(live.Owners), func(owner string) bool {
		name, isUser := strings.CutPrefix(owner, "User:")
		return isUser && slices.Contains(p.deletedUsers, name)
	})
	return &t
}

func (p *planner) planTeam(ctx context.Context, line int, change team.TeamChange) {
	trial := change
	trial.ValidateOnly = true
	p.check(line, accessadmin.ChangeTeam(ctx, p.client, trial))
	change.From = p.withoutDeletedOwners(change.From)
	before, after := teamSettings(trial.From), teamSettings(change.To)
	if before["owners"] == after["owners"] { // shows an owner who is put back
		before = teamSettings(change.From)
	}
	shown := edits{}
	for key, value := range after {
		if value != before[key] {
			shown[key] = &value
		}
	}
	c := Change{Action: "change", Kind: "team"}
	switch {
	case change.To == nil:
		c.Action, c.Name = "delete", change.From.Name
	case change.From == nil:
		c.Action, c.Name, c.Detail = "create", change.To.Name, shown.describe(nil)
	default:
		for key := range before {
			if after[key] == "" {
				shown[key] = nil
			}
		}
		c.Name, c.Detail = change.To.Name, shown.describe(before)
	}
	p.add(setTeams, line, c, func(ctx context.Context) error { return accessadmin.ChangeTeam(ctx, p.client, change) })
}

// teamSettings returns what is set for a team, by the keys of the file.
func teamSettings(t *team.Team) map[string]string {
	values := map[string]string{}
	if t == nil {
		return values
	}
	for key, value := range map[string]string{
		"prefix": t.Prefix, "subject-prefixes": strings.Join(t.SubjectPrefixes, " "), "owners": strings.Join(t.Owners, " "),
		"rules": strings.Join(t.Rules, ";"), "max-partitions": formatLimit(t.MaxPartitions),
		"max-bytes": formatLimit(t.MaxBytes), "produce-rate": formatLimit(t.ProduceRate), "fetch-rate": formatLimit(t.FetchRate),
	} {
		if value != "" {
			values[key] = value
		}
	}
	return values
}

func formatLimit(limit int64) string {
	if limit == 0 {
		return ""
	}
	return strconv.FormatInt(limit, 10)
}

// planUserGroups makes the members of each listed group exactly those of the file.
func (p *planner) planUserGroups(context.Context) error {
	listed := map[string]bool{}
	for _, g := range p.file.UserGroups {
		listed[g.Name] = true
		p.planUserGroup(g.line, g.Name, g.Members)
	}
	for _, live := range p.teams.Groups() {
		if len(listed) > 0 && !listed[live.Name] && p.prunes(p.teams.OfName(live.Name)) {
			p.planUserGroup(0, live.Name, nil)
		}
	}
	return nil
}

func (p *planner) planUserGroup(line int, name string, wanted []string) {
	live := p.teams.Members(name)
	without := func(all, others []string) []string {
		return slices.DeleteFunc(slices.Clone(all), func(user string) bool { return slices.Contains(others, user) })
	}
	add := func(when phase, action, detail string, change team.GroupChange) {
		p.addAccessChange(when, line, p.teams.OfName(name), Change{Action: action, Kind: "user group", Name: name, Detail: detail},
			func(ctx context.Context) error { return accessadmin.ChangeUserGroup(ctx, p.client, change) })
	}
	removed := without(live, wanted)
	if at := slices.IndexFunc(removed, p.isCaller); at >= 0 {
		p.warn(line, fmt.Sprintf("you stay in group %q, which the rest of the file may need", name))
		removed = slices.Delete(removed, at, at+1)
	}
	if action := "change"; len(removed) > 0 {
		if len(wanted) == 0 {
			action = "delete"
		}
		add(revokeLogins, action, "without "+strings.Join(removed, " "), team.GroupChange{Name: name, Remove: removed})
	}
	if action, added := "change", without(wanted, without(live, p.deletedUsers)); len(added) > 0 {
		if len(live) == 0 {
			action = "create"
		}
		add(createUsers, action, "with "+strings.Join(added, " "), team.GroupChange{Name: name, Add: added})
	}
}

// exportTeams leaves the teams out of one team's file, because its owners cannot apply them.
func (e *exporter) exportTeams(context.Context) error {
	for _, g := range e.teams.Groups() {
		if e.exports(e.teams.OfName(g.Name)) {
			e.file.UserGroups = append(e.file.UserGroups, &userGroup{Name: g.Name, Members: g.Members})
		}
	}
	if e.team != nil {
		return nil
	}
	for _, t := range e.teams.Teams() {
		e.file.Teams = append(e.file.Teams, &teamEntry{
			Name: t.Name, Prefix: t.Prefix, SubjectPrefixes: t.SubjectPrefixes, Owners: t.Owners, Rules: t.Rules,
			MaxPartitions: int32(t.MaxPartitions), MaxBytes: formatLimit(t.MaxBytes),
			ProduceRate: formatLimit(t.ProduceRate), FetchRate: formatLimit(t.FetchRate),
		})
	}
	return nil
}
