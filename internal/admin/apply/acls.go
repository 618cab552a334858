package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/accessadmin"
	"ottla/internal/meta/standing"
	"ottla/internal/meta/team"
	"ottla/protocol"
	"ottla/protocol/acl"
)

// rule stands for one ACL for each of its operations and resources.
type rule struct {
	Position  `yaml:"-"`
	Principal string `yaml:"principal"`
	Allow     words  `yaml:"allow,omitempty"`
	Deny      words  `yaml:"deny,omitempty"`
	Resources words  `yaml:"resources"`
	Host      string `yaml:"host,omitempty"`

	acls []accessadmin.ACL
}

func countACLs(rules []*rule) (n int) {
	for _, r := range rules {
		n += len(r.acls)
	}
	return n
}

// expand sets r.acls.
func (r *rule) expand() (warnings []string, err error) {
	if r.Principal == "" || len(r.Resources) == 0 || (len(r.Allow) == 0) == (len(r.Deny) == 0) {
		return nil, errors.New("an ACL needs principal, resources, and either allow or deny")
	}
	permission := kmsg.ACLPermissionTypeAllow
	if len(r.Deny) > 0 {
		permission = kmsg.ACLPermissionTypeDeny
	}
	operations := strings.ReplaceAll(strings.Join(slices.Concat(r.Allow, r.Deny), ","), " ", "")
	r.acls, err = accessadmin.ParseACLs(r.Principal, operations, r.Resources, cmp.Or(r.Host, acl.Wildcard), permission)
	for _, a := range r.acls {
		err = cmp.Or(err, accessadmin.CheckACL(a), acl.FromCreation(&a).Validate())
	}
	if err != nil {
		return nil, err
	}
	return accessadmin.CheckNewACLs(r.acls)
}

// ruleOf returns nil for an ACL that a file cannot hold. Other tools can store one without effect, or a literal name
// that ends in *, which a file would turn into a prefix.
func ruleOf(a accessadmin.ACL) *rule {
	r := &rule{Principal: a.Principal, Resources: words{accessadmin.ACLResource(a)}}
	r.Allow = words{accessadmin.Keyword(a.Operation)}
	if denies(a) {
		r.Allow, r.Deny = nil, r.Allow
	}
	if a.Host != acl.Wildcard {
		r.Host = a.Host
	}
	if _, err := r.expand(); err != nil || acl.FromCreation(&r.acls[0]) != acl.FromCreation(&a) {
		return nil
	}
	return r
}

func (p *parser) checkACLs(rules []*rule) {
	for _, r := range rules {
		warnings, err := r.expand()
		p.check(r.line, err)
		p.warn(r.line, warnings...)
	}
}

func (c *cluster) readACLs(ctx context.Context) ([]accessadmin.ACL, error) {
	all, err := accessadmin.ParseACLFilter("", "")
	if err != nil {
		return nil, err
	}
	acls, err := accessadmin.ListACLs(ctx, c.client, all)
	accessadmin.SortACLs(acls)
	return acls, err
}

func (c *cluster) teamOfACL(a accessadmin.ACL) *team.Team {
	return c.teams.OfPattern(acl.FromCreation(&a).Pattern)
}

func denies(a accessadmin.ACL) bool { return a.PermissionType == kmsg.ACLPermissionTypeDeny }

// binds reports whether an ACL takes part in deciding what the caller may do.
func binds(a accessadmin.ACL, caller standing.Answer) bool {
	return !caller.SuperUser && (a.Principal == caller.Principal || a.Principal == "User:*" ||
		slices.Contains(caller.Groups, a.Principal))
}

func covers(a accessadmin.ACL, operations ...kmsg.ACLOperation) bool {
	return a.Operation == kmsg.ACLOperationAll || slices.Contains(operations, a.Operation)
}

func aclChange(action string, a accessadmin.ACL) Change {
	detail := fmt.Sprintf("%s %s %s", accessadmin.Keyword(a.PermissionType), accessadmin.Keyword(a.Operation),
		accessadmin.ACLResource(a))
	if a.Host != acl.Wildcard {
		detail += " from " + a.Host
	}
	return Change{Action: action, Kind: "acl", Name: a.Principal, Detail: detail}
}

func (p *planner) planACLs(ctx context.Context) error {
	if len(p.file.ACLs) == 0 {
		return nil
	}
	live, err := p.readACLs(ctx)
	if !p.check(p.file.ACLs[0].line, err) {
		return nil
	}
	wanted := map[acl.ACL]bool{} // false for one that only the cluster has
	for _, a := range live {
		wanted[acl.FromCreation(&a)] = false
	}
	for _, r := range p.file.ACLs {
		for _, a := range r.acls {
			if _, known := wanted[acl.FromCreation(&a)]; !known {
				p.planNewACL(ctx, r.line, a)
			}
			wanted[acl.FromCreation(&a)] = true
		}
	}
	if p.Prune && p.aclMirror != "" {
		p.warn(0, "--prune deletes no ACL while mirror "+p.aclMirror+" copies ACLs")
		return nil
	}
	for _, a := range live {
		if p.prunesACLsOf(p.teamOfACL(a)) && !wanted[acl.FromCreation(&a)] {
			p.planACLDeletion(a)
		}
	}
	return nil
}

// prunesACLsOf takes nil for the ACLs outside all teams.
func (p *planner) prunesACLsOf(t *team.Team) bool {
	return len(p.file.ACLs) > 0 && p.aclMirror == "" && p.prunes(t)
}

func (p *planner) planNewACL(ctx context.Context, line int, a accessadmin.ACL) {
	warnings, err := accessadmin.CheckPrincipalType(ctx, p.client, a)
	p.check(line, err)
	p.warn(line, warnings...)
	when := addGrants
	if denies(a) {
		when = addDenials
		onCluster := a.ResourceType == kmsg.ACLResourceTypeCluster
		if onCluster && binds(a, p.caller) && covers(a, kmsg.ACLOperationAlter, kmsg.ACLOperationDescribe) {
			p.failf(line, "%s could lock you out; apply it as a super user", accessadmin.DescribeACL(a))
		}
	}
	p.addAccessChange(when, line, p.teamOfACL(a), aclChange("create", a), func(ctx context.Context) error {
		_, _, err := accessadmin.AddACLs(ctx, p.client, []accessadmin.ACL{a})
		return err
	})
}

func (p *planner) planACLDeletion(a accessadmin.ACL) {
	if a.Principal == p.caller.Principal || (binds(a, p.caller) && !denies(a)) {
		p.warn(0, "--prune keeps "+accessadmin.DescribeACL(a)+", which applies to you")
		return
	}
	if denies(a) && !p.caller.MayAlter && p.teams.OfName(protocol.ParsePrincipal(a.Principal).Name) != p.teamOfACL(a) {
		p.warn(0, "--prune keeps "+accessadmin.DescribeACL(a)+", which is an administrator's")
		return
	}
	if ruleOf(a) == nil && denies(a) {
		p.warn(0, "--prune keeps "+accessadmin.DescribeACL(a)+", which a file cannot hold")
		return
	}
	when := deleteGrants
	if denies(a) {
		when = deleteDenials
	}
	p.addAccessChange(when, 0, p.teamOfACL(a), aclChange("delete", a), func(ctx context.Context) error {
		_, err := accessadmin.DeleteACLs(ctx, p.client, []accessadmin.ACL{a})
		return err
	})
}

// checkSeesAllTopics fails unless the ACLs show the caller every topic, and with that every subject. Listings leave
// out the others without a word.
func (c *cluster) checkSeesAllTopics(ctx context.Context) error {
	acls, err := c.readACLs(ctx)
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil
	} else if err != nil {
		return err
	}
	caller, err := accessadmin.StandingCall.Send(ctx, c.client, standing.Question{})
	if err != nil {
		return err
	}
	seesAll := caller.SuperUser
	for _, a := range acls {
		switch {
		case a.ResourceType != kmsg.ACLResourceTypeTopic || !binds(a, caller):
		case denies(a) && covers(a, kmsg.ACLOperationDescribe):
			return fmt.Errorf("%s hides topics from you", accessadmin.DescribeACL(a))
		case !denies(a) && accessadmin.ACLResource(a) == "topic/*" && a.Host == acl.Wildcard:
			seesAll = seesAll || covers(a, kmsg.ACLOperationDescribe, kmsg.ACLOperationRead, kmsg.ACLOperationWrite,
				kmsg.ACLOperationAlter, kmsg.ACLOperationDelete)
		}
	}
	if !seesAll {
		return fmt.Errorf("%s is no super user, and no ACL lets it describe topic/* from any host", caller.Principal)
	}
	return nil
}

func (e *exporter) exportACLs(ctx context.Context) error {
	live, err := e.readACLs(ctx)
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil
	}
	rules := map[acl.ACL]*rule{} // by everything but the operation
	for _, a := range live {
		if !e.exports(e.teamOfACL(a)) {
			continue
		}
		r := ruleOf(a)
		if r == nil {
			e.omit("%s, which has no effect or a literal * in its name", accessadmin.DescribeACL(a))
			continue
		}
		a.Operation = kmsg.ACLOperationAll
		if first := rules[acl.FromCreation(&a)]; first != nil {
			first.Allow, first.Deny = append(first.Allow, r.Allow...), append(first.Deny, r.Deny...)
			continue
		}
		rules[acl.FromCreation(&a)] = r
		e.file.ACLs = append(e.file.ACLs, r)
	}
	return err
}
