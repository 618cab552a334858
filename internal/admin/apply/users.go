package apply

import (
	"context"
	"crypto/sha256"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/admin"
	"ottla/internal/admin/accessadmin"
	"ottla/internal/base/retry"
	"ottla/internal/meta/standing"
	"ottla/internal/meta/team"
	"ottla/protocol/acl"
	"ottla/protocol/sasl"
)

type user struct {
	Position     `yaml:"-"`
	Name         string `yaml:"name"`
	PasswordFile string `yaml:"password-file,omitempty"`
	PasswordEnv  string `yaml:"password-env,omitempty"`
	Mechanisms   words  `yaml:"mechanisms,omitempty"`

	password   string // empty leaves it as it is
	mechanisms []kadm.ScramMechanism
}

func (p *parser) checkUsers(users []*user) {
	const maxNameBytes = 1024
	for _, u := range users {
		p.define(u.lineOf("name"), "user", u.Name)
		if len(u.Name) > maxNameBytes || strings.HasPrefix(u.Name, "User:") {
			p.failf(u.lineOf("name"), `a user's name has at most %d bytes, and no "User:" before it`, maxNameBytes)
		}
		for _, name := range u.Mechanisms {
			m, ok := accessadmin.ParseMechanism(name)
			if !ok {
				p.failf(u.lineOf("mechanisms"), "invalid mechanism %q: use SCRAM-SHA-256 or SCRAM-SHA-512", name)
			}
			u.mechanisms = append(u.mechanisms, m)
		}
		switch {
		case u.PasswordFile != "" && u.PasswordEnv != "":
			p.failf(u.line, "give password-file or password-env, not both")
		case u.PasswordFile != "":
			var err error
			if u.password, err = p.sources.Password(p.path(u.line, u.PasswordFile)); err != nil {
				p.failf(u.lineOf("password-file"), "cannot read the password of %q: %w", u.Name, err)
			}
		case u.PasswordEnv != "":
			u.password = strings.TrimRight(p.sources.Variable(u.PasswordEnv), "\r\n")
			if u.password == "" {
				p.failf(u.lineOf("password-env"), "the variable %q is empty or not set", u.PasswordEnv)
			}
		}
	}
}

// addAccessChange is add for users and ACLs, whose requests cannot be sent for validation only. of is the team of
// what is changed, or nil.
func (p *planner) addAccessChange(when phase, line int, of *team.Team, c Change, run func(context.Context) error) {
	switch {
	case p.caller.MayAlter, of != nil && slices.Contains(p.owned, of.Name):
	case len(p.owned) > 0:
		p.failf(line, "cannot %s: it is not inside the prefix of a team of yours", &c)
	default:
		p.check(line, admin.ToAlter.Cannot("alter users and ACLs", kerr.ClusterAuthorizationFailed, ""))
	}
	p.add(when, line, c, run)
}

func (p *planner) isCaller(user string) bool { return p.caller.Principal == "User:"+user }

func (p *planner) planUsers(ctx context.Context) error {
	if len(p.file.Users) == 0 {
		return nil
	}
	users, err := accessadmin.ListUsers(ctx, p.client)
	if err != nil {
		return err
	}
	unlisted := map[string][]kadm.CredInfo{}
	for _, u := range users {
		unlisted[u.Name] = u.Passwords
	}
	for _, u := range p.file.Users {
		p.check(u.line, p.planUser(ctx, u, unlisted[u.Name]))
		delete(unlisted, u.Name)
	}
	for _, name := range sortedKeys(unlisted) {
		if !p.prunes(p.teams.OfName(name)) || len(unlisted[name]) == 0 { // a file cannot hold only access keys
			continue
		}
		about, err := accessadmin.StandingCall.Send(ctx, p.client, standing.Question{User: name})
		if err != nil {
			return admin.ToAlter.Cannot("alter user "+name, err, "")
		}
		if p.isCaller(name) || about.SuperUser { // the nodes may log in as a super user
			p.warn(0, "--prune keeps user "+admin.ShellQuote(name)+", who is you or a super user")
			continue
		}
		if err := p.planUserDeletion(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// planUserDeletion also deletes the user's Allows, unless the file lists them or planACLs prunes them.
func (p *planner) planUserDeletion(ctx context.Context, name string) error {
	grants, warning, err := accessadmin.GrantsOf(ctx, p.client, name)
	if err != nil {
		return err
	}
	if warning != "" && !p.prunesACLsOf(p.teams.OfName(name)) {
		p.warn(0, warning)
	}
	listed := map[acl.ACL]bool{}
	for _, r := range p.file.ACLs {
		for _, a := range r.acls {
			listed[acl.FromCreation(&a)] = true
		}
	}
	grants = slices.DeleteFunc(grants, func(a accessadmin.ACL) bool {
		return listed[acl.FromCreation(&a)] || p.prunesACLsOf(p.teamOfACL(a))
	})
	p.deletedUsers = append(p.deletedUsers, name)
	c := Change{Action: "delete", Kind: "user", Name: name}
	if len(grants) > 0 {
		c.Detail = "with " + admin.Quantity(len(grants), "Allow ACL")
	}
	p.addAccessChange(revokeLogins, 0, p.teams.OfName(name), c,
		func(ctx context.Context) error { return accessadmin.DeleteUser(ctx, p.client, name, grants...) })
	return nil
}

func (p *planner) planUser(ctx context.Context, u *user, live []kadm.CredInfo) error {
	wanted := u.mechanisms
	if len(wanted)+len(live) == 0 {
		wanted = []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512}
	}
	var store, remove []kadm.CredInfo
	var details []string
	for _, info := range live {
		if p.Prune && len(wanted) > 0 && !slices.Contains(wanted, info.Mechanism) && !p.isCaller(u.Name) {
			remove = append(remove, info)
			details = append(details, "no "+info.Mechanism.String())
		} else if differs, err := p.passwordDiffers(ctx, u, info); err != nil {
			return admin.ToAlter.Cannot("alter user "+u.Name, err, "")
		} else if differs {
			store = append(store, info)
			details = append(details, "new password for "+info.Mechanism.String())
		}
	}
	for _, m := range wanted {
		if !slices.ContainsFunc(live, func(info kadm.CredInfo) bool { return info.Mechanism == m }) {
			store = append(store, kadm.CredInfo{Mechanism: m, Iterations: accessadmin.ScramIterations})
			details = append(details, m.String())
		}
	}
	c, when := Change{Action: "change", Kind: "user", Name: u.Name, Detail: strings.Join(details, ", ")}, revokeLogins
	switch {
	case len(details) == 0:
		return nil
	case len(store) > 0 && u.password == "":
		p.failf(u.line, "user %q has no %s password yet: give password-file or password-env", u.Name, store[0].Mechanism)
	case len(live) == 0:
		c.Action, when = "create", createUsers
	case p.isCaller(u.Name):
		when = changeOwnPassword
	}
	p.addAccessChange(when, u.line, p.teams.OfName(u.Name), c, func(ctx context.Context) error {
		if _, err := accessadmin.StorePassword(ctx, p.client, u.Name, u.password, store); err != nil {
			return err
		}
		return accessadmin.DeletePasswords(ctx, p.client, u.Name, remove)
	})
	return nil
}

// passwordDiffers asks a broker. A trial login would need a SCRAM listener, and would count as a failed login.
func (p *planner) passwordDiffers(ctx context.Context, u *user, info kadm.CredInfo) (bool, error) {
	if u.password == "" {
		return false, nil
	}
	question := standing.Question{User: u.Name, Mechanism: int8(info.Mechanism)}
	answer, err := accessadmin.StandingCall.Send(ctx, p.client, question)
	if err != nil {
		return false, err
	}
	mechanism, iterations := sasl.ScramMechanism(info.Mechanism), int(info.Iterations)
	salted, err := mechanism.SaltPassword(u.password, answer.Salt, iterations)
	if err != nil {
		return false, err
	}
	digest := sha256.Sum256(mechanism.Credential(salted, answer.Salt, iterations).StoredKey)
	question.Digest = digest[:]
	for range 100 {
		answer, err = accessadmin.StandingCall.Send(ctx, p.client, question)
		if !errors.Is(err, kerr.ThrottlingQuotaExceeded) || !retry.Sleep(ctx, 100*time.Millisecond) {
			break
		}
	}
	return !answer.SamePassword, err
}

func (e *exporter) exportUsers(ctx context.Context) error {
	users, err := accessadmin.ListUsers(ctx, e.client)
	unfit, taken := regexp.MustCompile(`\W`), map[string]bool{}
	for _, live := range users {
		if !e.exports(e.teams.OfName(live.Name)) {
			continue
		}
		if live.AccessKeys > 0 {
			e.omit("the access keys of %s", live.Name)
		}
		if len(live.Passwords) == 0 {
			continue
		}
		u := &user{Name: live.Name, PasswordEnv: "PASSWORD_" + strings.ToUpper(unfit.ReplaceAllString(live.Name, "_"))}
		for taken[u.PasswordEnv] {
			u.PasswordEnv += "_"
		}
		taken[u.PasswordEnv] = true
		if len(live.Passwords) == 1 {
			u.Mechanisms = words{live.Passwords[0].Mechanism.String()}
		}
		e.file.Users = append(e.file.Users, u)
	}
	return err
}
