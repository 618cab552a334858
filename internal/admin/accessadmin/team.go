package accessadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/meta/team"
	"ottla/protocol"
)

// ErrNoTeams says that the broker does not know teams.
var ErrNoTeams = errors.New("the broker is an older ottla or another product; upgrade all brokers first")

var teamCall = admin.TaggedCall[team.Answer]{Tag: team.Tag, Timeout: 35 * time.Second, Ignored: ErrNoTeams}

func askTeams(ctx context.Context, r kmsg.Requestor, need admin.Need, operation string, req team.Request) (team.Answer, error) {
	answer, err := teamCall.Send(ctx, r, req)
	if refusal, ok := errors.AsType[*admin.TaggedRefusal](err); ok {
		return answer, need.Cannot(operation, refusal.Unwrap(), refusal.Error())
	}
	return answer, need.Cannot(operation, err, "")
}

// ListTeams returns the teams and the groups of users that the caller may see.
func ListTeams(ctx context.Context, r kmsg.Requestor) (team.Answer, error) {
	return askTeams(ctx, r, admin.ToDescribe, "list teams", team.Request{})
}

// DescribeTeam returns a team with its rules and topics. The error wraps RESOURCE_NOT_FOUND if the caller sees none.
func DescribeTeam(ctx context.Context, r kmsg.Requestor, name string) (*team.Status, error) {
	operation := "describe team " + protocol.Printable(name)
	answer, err := askTeams(ctx, r, admin.ToDescribe, operation, team.Request{TopicsOf: name})
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(answer.Teams, func(s team.Status) bool { return s.Name == name })
	if at < 0 {
		return nil, admin.Cannot(operation, kerr.ResourceNotFound, `it does not exist, or is not yours; "ottla team list" shows the teams`)
	}
	return &answer.Teams[at], nil
}

// ChangeTeam creates, changes or deletes a team.
func ChangeTeam(ctx context.Context, r kmsg.Requestor, c team.TeamChange) error {
	var operation string
	switch {
	case c.From == nil:
		operation = "create team " + c.To.Name
	case c.To == nil:
		operation = "delete team " + c.From.Name
	default:
		operation = "alter team " + c.To.Name
	}
	_, err := askTeams(ctx, r, admin.ToAlter, protocol.Printable(operation), team.Request{Team: &c})
	return err
}

// ChangeUserGroup adds users to a group and removes others.
func ChangeUserGroup(ctx context.Context, r kmsg.Requestor, c team.GroupChange) error {
	_, err := askTeams(ctx, r, admin.ToAlter, "alter group "+protocol.Printable(c.Name), team.Request{Group: &c})
	return err
}

// ParseUserGroup returns the names of a group and of its users without their types.
func ParseUserGroup(group string, users []string) (name string, members []string, _ error) {
	name = strings.TrimPrefix(group, protocol.GroupType+":")
	errs := []error{team.CheckMemberName(name)}
	for _, user := range users {
		if strings.HasPrefix(user, protocol.GroupType+":") {
			errs = append(errs, fmt.Errorf("%q is a group, and a group holds only users", user))
		}
		user = strings.TrimPrefix(user, "User:")
		members, errs = append(members, user), append(errs, team.CheckMemberName(user))
	}
	return name, members, errors.Join(errs...)
}

// ParseOwners adds the type User to bare names.
func ParseOwners(names []string) (owners []string) {
	for _, name := range names {
		owners = append(owners, parsePrincipal(name))
	}
	return owners
}

// ParseRules converts the durations and sizes in rules, as in retention.ms<=7d. Team.Normalize checks the rest.
func ParseRules(texts []string) (rules []string) {
	for text := range strings.SplitSeq(strings.Join(texts, ";"), ";") {
		if subject, value, found := strings.Cut(text, "="); found && !strings.Contains(subject, "~") {
			text = subject + "=" + admin.ConfigValue(strings.Trim(subject, " <>"), strings.TrimSpace(value))
		}
		if strings.TrimSpace(text) != "" {
			rules = append(rules, text)
		}
	}
	return rules
}

// ListRights returns who may do what with one resource, which is written as for ParseACLs.
func ListRights(ctx context.Context, r kmsg.Requestor, resource string) ([]team.Right, error) {
	a, err := parseResource(resource)
	if err != nil {
		return nil, err
	}
	if strings.HasSuffix(resource, "*") {
		return nil, fmt.Errorf("%q is a pattern: name one resource", resource)
	}
	on := protocol.Resource{Type: protocol.ResourceType(a.ResourceType), Name: a.ResourceName}
	answer, err := askTeams(ctx, r, admin.ToDescribe, "list the rights on "+protocol.Printable(resource), team.Request{Rights: &on})
	return answer.Rights, err
}
