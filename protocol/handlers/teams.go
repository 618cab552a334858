package handlers

// This file answers team.Tag.

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/team"
	"ottla/protocol"
	"ottla/protocol/config"
)

var errNoOwners = protocol.Errorf(kerr.SecurityDisabled, "The node enforces no ACLs, so everyone may do everything, "+
	"and owners and groups would mean nothing. Run `ottla security init`, or set %s.", config.AuthorizerClass)

func askTeams(c *privateCall, req team.Request) (any, error) {
	switch {
	case req.Group != nil:
		return c.changeUserGroup(req.Group)
	case req.Team != nil:
		return c.changeTeam(req.Team)
	}
	// A tool reads what it has just changed through another broker. Without a quorum it gets what this one knows.
	return answerLater(c, catchUpTimeout, func(done func(kmsg.Response, error)) {
		c.Controller.Submit(protocol.Itself, quorumBarrier(), done)
	}, func(kmsg.Response, error) (any, error) {
		if req.Rights != nil {
			return c.tellRights(*req.Rights)
		}
		return c.listTeams(req.TopicsOf), nil
	})
}

func (c *privateCall) changeTeam(change *team.TeamChange) (any, error) {
	if !c.require(protocol.OpAlter) {
		return nil, kerr.ClusterAuthorizationFailed
	}
	if c.Owners == nil && change.To != nil && len(change.To.Owners) > 0 {
		return nil, errNoOwners
	}
	return c.decideForTeams(team.Decision{Team: change})
}

func (c *privateCall) changeUserGroup(change *team.GroupChange) (any, error) {
	if c.Owners == nil {
		return nil, errNoOwners
	}
	s, err := c.reachOf(protocol.OpAlter)
	if err == nil {
		err = s.checkPrincipalChange(protocol.GroupType, change.Name)
	}
	if err != nil {
		return nil, err
	}
	return c.decideForTeams(team.Decision{Group: change})
}

// decideForTeams checks the level itself, because a controller of 1.0 would take the envelope for a mirror's.
func (c *privateCall) decideForTeams(d team.Decision) (any, error) {
	if level := c.Controller.Image().MetadataLevel(); level < record.LevelOfTeams {
		return nil, protocol.Errorf(kerr.UnsupportedVersion, "A team or a group of users requires level %d of %s, but the "+
			"cluster is at level %d. Upgrade all nodes, then run `ottla cluster finalize`.",
			record.LevelOfTeams, record.Feature, level)
	}
	return answerLater(c, defaultTimeout, func(done func(kmsg.Response, error)) {
		c.Controller.Submit(c.caller(), d.Envelope(), done)
	}, func(_ kmsg.Response, err error) (any, error) { return team.Answer{}, err })
}

// listTeams shows all teams to a caller who may describe the cluster, and otherwise the caller's own.
func (c *privateCall) listTeams(topicsOf string) (answer team.Answer) {
	img, s := c.Controller.Image(), c.quietReach(protocol.OpDescribe)
	sizes := img.TeamSizes()
	for _, t := range img.Teams().Teams() {
		if !s.has(t) {
			continue
		}
		status := team.Status{
			Team: *t, Owned: s.owns(t), Bytes: img.TeamBytes(t.Name),
			TopicCount: sizes[t].Topics, Partitions: sizes[t].Partitions,
		}
		if t.Name == topicsOf {
			c.detailTeam(img, &status)
		}
		answer.Teams = append(answer.Teams, status)
	}
	for _, g := range img.Teams().Groups() {
		if s.hasName(g.Name) {
			answer.Groups = append(answer.Groups, g)
		}
	}
	return answer
}

func (c *privateCall) detailTeam(img *image.Image, status *team.Status) {
	wanted, mayDescribe := img.Teams().Team(status.Name), c.describeCheck()
	status.RulesInForce = img.Rulebook(c.Settings()).InForce(wanted)
	for of, t := range img.TeamTopics() {
		if of == wanted && t.Trashed == nil && mayDescribe(protocol.Resource{Type: protocol.ResourceTopic, Name: t.Name}) {
			status.Topics = append(status.Topics,
				team.TopicUse{Name: t.Name, Partitions: len(t.Partitions), LastUse: img.LastUse(t.ID)})
		}
	}
	slices.SortFunc(status.Topics, func(a, b team.TopicUse) int { return cmp.Compare(a.Name, b.Name) })
}

// tellRights answers a caller who may list the resource's ACLs.
func (c *privateCall) tellRights(on protocol.Resource) (any, error) {
	if c.Owners == nil {
		return nil, errNoOwners
	}
	if s := c.quietReach(protocol.OpDescribe); !s.has(s.teams.Of(on)) {
		c.auditDenial(c.call, protocol.OpDescribe, protocol.Cluster)
		return nil, kerr.ClusterAuthorizationFailed
	}
	ops := operationsOf(on.Type)
	if ops == nil {
		return nil, protocol.Errorf(kerr.InvalidRequest, "Name a topic, a group, a transactional id or the cluster.")
	}
	return team.Answer{Rights: c.Owners.Rights(on, ops)}, nil
}
