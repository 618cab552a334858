package decide

// This file keeps topics within their rules, and each team within its limits.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/team"
	"ottla/internal/meta/topicrestore"
	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/config"
)

// teamState is what one decision has worked out about teams.
type teamState struct {
	rules      *image.Rulebook                // nil until wanted
	partitions map[*team.Team]*image.TeamSize // nil until wanted
	growing    []teamShare
	// isRestore says that checkRestoreForTeam has checked the topic that is being created.
	isRestore bool
}

// checkRules refuses a topic that breaks a rule. before is nil for a new one. A mirror's copy follows its source.
func (d *decision) checkRules(after image.TopicShape, before *image.TopicShape) error {
	if d.byMirror || d.teams.isRestore {
		return nil
	}
	if d.teams.rules == nil {
		d.teams.rules = d.view.Rulebook(d.broker())
	}
	if broken := d.teams.rules.Check(after, before); broken != nil {
		return protocol.Errorf(kerr.PolicyViolation, "Topic %s would break a rule: %v.", after.Name, broken)
	}
	return nil
}

// checkRulesOfChange is checkRules for a topic that may exist.
func (d *decision) checkRulesOfChange(topic string, change func(*image.TopicShape)) error {
	t := d.view.Live().Topic(topic)
	if t == nil {
		return nil
	}
	before := d.view.ShapeOf(t)
	after := before
	change(&after)
	return d.checkRules(after, &before)
}

// partitionsOf returns the counts of a topic's team, which include what the decision has admitted. Both are nil if
// the topic has no team.
func (d *decision) partitionsOf(topic string) (*team.Team, *image.TeamSize) {
	of := d.view.Teams().OfTopic(topic)
	if of == nil {
		return nil, nil
	}
	if d.teams.partitions == nil {
		d.teams.partitions = d.view.TeamSizes()
	}
	return of, d.teams.partitions[of]
}

// checkTeamPartitions refuses a change that raises the live partitions of a topic's team by live, and those with its
// trash by total. The trash may hold as many again as the limit. Beyond that it would displace other teams' topics.
func (d *decision) checkTeamPartitions(topic string, live, total int) error {
	of, has := d.partitionsOf(topic)
	switch {
	case of == nil || d.byMirror:
	case live > 0 && int64(has.Partitions+live) > of.PartitionLimit():
		return protocol.Errorf(kerr.PolicyViolation, "Team %s has %d partitions and the request needs %d more, but its "+
			"limit is %d. Delete unused topics, or have --max-partitions of the team raised.",
			of.Name, has.Partitions, live, of.PartitionLimit())
	case total > 0 && int64(has.Partitions+has.TrashedPartitions+total)-of.PartitionLimit() > of.PartitionLimit():
		return protocol.Errorf(kerr.PolicyViolation, "Team %s has %d partitions in the trash. With those it may have "+
			"twice its limit of %d. Free some with `ottla trash purge`.",
			of.Name, has.TrashedPartitions, of.PartitionLimit())
	}
	return nil
}

// checkRestoreForTeam checks a topic that returns as s, perhaps in place of a live one. Under its former name it is
// no new topic, so no rule keeps its records from coming back. added is how many partitions come into being.
func (d *decision) checkRestoreForTeam(s image.TopicShape, formerName string, added int) error {
	live := s.Partitions
	if displaced := d.view.Live().Topic(s.Name); displaced != nil {
		live -= len(displaced.Partitions)
	}
	if err := d.checkTeamPartitions(s.Name, live, added); err != nil || s.Name == formerName {
		return err
	}
	s.IsRestored = true
	return d.checkRules(s, nil)
}

// maxRestoresOfTeam leaves most of maxTopicRestores to the others.
const maxRestoresOfTeam = 2

// checkBackupRestoreForTeam also checks the team's bytes, because a restore does not write as a client does.
func (d *decision) checkBackupRestoreForTeam(b *topicrestore.Begin) error {
	s := image.TopicShape{Name: b.Name, Partitions: len(b.Partitions), Replicas: int(b.ReplicationFactor), Configs: b.Configs}
	if s.Replicas < 0 {
		s.Replicas = d.view.DefaultFactor(d.broker())
	}
	if err := d.checkRestoreForTeam(s, b.Origin.Topic, s.Partitions); err != nil {
		return err
	}
	d.teams.isRestore = true
	of := d.view.Teams().OfTopic(b.Name)
	if of == nil {
		return nil
	}
	running := map[protocol.TopicID]bool{}
	for _, t := range slices.Concat(d.view.RestoringTopics(), d.view.SwappingTopics()) {
		if d.view.TeamOf(t) == of {
			running[t.ID] = true
		}
	}
	if len(running) >= maxRestoresOfTeam {
		return protocol.Errorf(kerr.PolicyViolation, "Team %s is restoring %d topics already, repartitions included. "+
			"Wait until one has finished.", of.Name, len(running))
	}
	return d.view.CheckTeamHasSpace(of)
}

// share is one of the things that the cluster has a limit for. A team may have 1/teamShares of that limit.
type share struct {
	what  string
	limit func(*decision) int
	count func(*image.Image, *team.Team) int
}

const teamShares = 50

type teamShare struct {
	*share
	team *team.Team
}

func fixed(limit int) func(*decision) int { return func(*decision) int { return limit } }

var (
	aclShare = &share{"ACLs", func(d *decision) int { return int(d.broker().Int(config.MaxACLs)) },
		func(v *image.Image, t *team.Team) (count int) {
			for pattern, entries := range v.ACLs().Patterns() {
				if v.Teams().OfPattern(pattern) == t {
					count += len(entries)
				}
			}
			return count
		}}
	passwordShare = &share{"SCRAM credentials", fixed(maxScramCredentials), func(v *image.Image, t *team.Team) int {
		return countOfTeam(v, t, v.ScramCredentials(), func(c *image.ScramCredential) string { return c.User })
	}}
	accessKeyShare = &share{"access keys", fixed(maxAccessKeys), func(v *image.Image, t *team.Team) int {
		return len(v.AccessKeys(func(user, _ string) bool { return v.Teams().OfName(user) == t }))
	}}
	tokenShare = &share{"delegation tokens", fixed(maxTokens), func(v *image.Image, t *team.Team) int {
		return countOfTeam(v, t, v.DelegationTokens(), func(token *image.DelegationToken) string {
			return protocol.ParsePrincipal(token.Requester).Name
		})
	}}
	groupConfigShare = &share{"groups with configs, where one counts once for each 2 KiB",
		func(*decision) int { return maxNamedResources[config.Group] },
		func(v *image.Image, t *team.Team) (weight int) {
			for _, name := range v.ConfigResources(config.Group) {
				if v.Teams().Of(protocol.Resource{Type: protocol.ResourceGroup, Name: name}) == t {
					weight += namedResourceWeight(name, v.Config(config.Group, name))
				}
			}
			return weight
		}}
	membershipShare = &share{"members of groups", fixed(maxMemberships), func(v *image.Image, t *team.Team) (count int) {
		for _, g := range v.Teams().Groups() {
			if v.Teams().OfName(g.Name) == t {
				count += len(g.Members)
			}
		}
		return count
	}}
)

func countOfTeam[T any](v *image.Image, t *team.Team, all []T, user func(T) string) (count int) {
	for _, one := range all {
		if v.Teams().OfName(user(one)) == t {
			count++
		}
	}
	return count
}

// grows notes that the decision may raise a team's part of a share.
func (d *decision) grows(s *share, of *team.Team) {
	if g := (teamShare{s, of}); of != nil && !slices.Contains(d.teams.growing, g) {
		d.teams.growing = append(d.teams.growing, g)
	}
}

func (d *decision) noteShares(teams *team.Directory, r *record.Record) {
	switch k := r.Kind.(type) {
	case *record.Record_AccessControlEntry:
		if a := k.AccessControlEntry; !a.Removed {
			d.grows(aclShare, teams.OfPattern(acl.Pattern{Resource: protocol.ResourceType(a.ResourceType), Name: a.ResourceName}))
		}
	case *record.Record_ScramCredential:
		d.grows(passwordShare, teams.OfName(k.ScramCredential.User))
	case *record.Record_AccessKey:
		d.grows(accessKeyShare, teams.OfName(k.AccessKey.User))
	case *record.Record_DelegationToken:
		d.grows(tokenShare, teams.OfName(protocol.ParsePrincipal(k.DelegationToken.Requester).Name))
	case *record.Record_Config:
		if c := k.Config; config.Scope(c.ResourceType) == config.Group && c.Value != nil {
			d.grows(groupConfigShare, teams.Of(protocol.Resource{Type: protocol.ResourceGroup, Name: c.ResourceName}))
		}
	}
}

// checkTeamShares refuses the whole decision if it takes a team beyond a share.
func (d *decision) checkTeamShares() error {
	teams := d.view.Teams()
	if teams == nil || d.byMirror {
		return nil
	}
	for _, r := range d.records {
		d.noteShares(teams, r)
	}
	if len(d.teams.growing) == 0 {
		return nil
	}
	after, _ := d.view.Apply(d.At, d.view.Term(), d.records) // an unchanged team keeps its pointer
	for _, g := range d.teams.growing {
		limit := g.limit(d) / teamShares
		if count := g.count(after, g.team); count > limit && count > g.count(d.view, g.team) {
			return protocol.Errorf(kerr.PolicyViolation, "Team %s may have %d %s. Delete unused ones.", g.team.Name, limit, g.what)
		}
	}
	return nil
}
