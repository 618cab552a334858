package console

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/admin/accessadmin"
	"ottla/internal/meta/team"
	"ottla/protocol"
)

const teamsPath = Prefix + "teams"

func teamRoutes() []route { return []route{get(teamsPath, listTeams), get(Prefix+"team", showTeam)} }

func listTeams(r *request) error {
	answer, err := accessadmin.ListTeams(r.ctx, r.client)
	if err != nil {
		return err
	}
	var found []*team.Status
	for i := range answer.Teams {
		if s := &answer.Teams[i]; r.matches(s.Name + " " + s.Prefix) {
			found = append(found, s)
		}
	}
	return r.render(page{Template: "teams", Section: "teams", Title: "Teams", Data: paged(r, found),
		Subtitle: "A team's owners manage everything whose name begins with its prefix."})
}

// teamTopic is a row of a team's page. A time is zero if the topic has not been used so.
type teamTopic struct {
	team.TopicUse
	Written, Read time.Time
}

func showTeam(r *request) error {
	s, err := accessadmin.DescribeTeam(r.ctx, r.client, r.arg("name"))
	if errors.Is(err, kerr.ResourceNotFound) {
		return notFound("Team %s does not exist, or is not yours.", protocol.Printable(r.arg("name")))
	} else if err != nil {
		return err
	}
	at := func(ms int64) time.Time {
		if ms == 0 {
			return time.Time{}
		}
		return time.UnixMilli(ms)
	}
	var topics []teamTopic
	for _, t := range s.Topics {
		topics = append(topics, teamTopic{t, at(t.WrittenMs), at(t.ReadMs)})
	}
	return r.render(page{Template: "team", Section: "teams", Title: s.Name, Crumbs: []crumb{{"Teams", teamsPath}},
		Data: struct {
			Team   *team.Status
			Topics any
		}{s, paged(r, topics)}})
}

// ownTeams returns the teams of a user who cannot see the rest of the cluster.
func (r *request) ownTeams() ([]team.Status, error) {
	answer, err := accessadmin.ListTeams(r.ctx, r.client)
	if errors.Is(err, accessadmin.ErrNoTeams) {
		return nil, nil
	}
	return slices.DeleteFunc(answer.Teams, func(s team.Status) bool { return !s.Owned }), err
}
