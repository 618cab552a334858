package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/protocol"
)

// Options say what a plan may do beyond creating and changing.
type Options struct {
	Prune         bool // delete what a section of the file leaves out
	AllowDataLoss bool
	// Team names the team inside which Prune deletes. Empty is the caller's own team, or else all outside the teams.
	Team string
}

// phase orders the changes. At every moment, a client has only rights that it had before or will have afterwards.
type phase int

const (
	revokeLogins phase = iota // an old password must not get new rights
	addDenials
	addGrants // before any is deleted, because a resource without ACLs may be open to everyone
	deleteGrants
	deleteDenials
	setQuotas
	createUsers
	registerSchemas // before a topic checks records against them
	alterTopicsEarly
	alterCluster
	alterTopics
	createTopics
	setQueues
	setTeams            // after the topics, which were validated against the earlier rules
	retainUntilFinished // once all queues are there to hold their records
	deleteQueues
	deleteTopics
	deleteSchemas
	changeReplicas // it takes long
	changeOwnPassword
)

// Change is one difference between the file and the cluster.
type Change struct {
	Action string `json:"action"` // create, change or delete
	Kind   string `json:"kind"`
	Name   string `json:"name"`
	Detail string `json:"detail,omitempty"`
	Loss   string `json:"loss,omitempty"` // why it can lose records
	Undo   string `json:"undo,omitempty"` // whether and how a deletion can be undone

	line  int
	phase phase
	run   func(context.Context) error
}

func (c *Change) String() string {
	text := c.Action + " " + c.Kind + " " + protocol.Printable(c.Name)
	if c.Detail != "" {
		text += ": " + protocol.Printable(c.Detail)
	}
	if c.Loss != "" {
		text += " (can lose records: " + c.Loss + ")"
	}
	if c.Undo != "" {
		text += " (" + c.Undo + ")"
	}
	return text
}

// Plan is the changes that make a cluster match a file, in their order.
type Plan struct {
	Changes  []*Change
	Warnings []string

	layout  layout
	options Options
	brokers int // that are up
}

type planner struct {
	findings
	Options
	*cluster
	file    *File
	changes []*Change
	// queueTopics are the topics that the file's queues need, and usedTopics those of all queues that stay.
	queueTopics map[string]*topic
	usedTopics  map[string]bool
	toolTopics  map[string]owner // those that --prune keeps
	// deletedUsers lose their ownerships and memberships with their passwords, before teams and groups are set.
	deletedUsers []string
}

// NewPlan changes nothing. Its error lists everything that the cluster is known to refuse.
func NewPlan(ctx context.Context, cl *kgo.Client, f *File, o Options) (*Plan, error) {
	administers := o.Prune || o.Team != "" || len(f.Users)+len(f.ACLs)+len(f.Teams)+len(f.UserGroups) > 0
	c, err := readCluster(ctx, cl, administers, o.Team)
	if err == nil && o.Prune {
		err = c.requireOneTeam()
	}
	if err != nil {
		return nil, err
	}
	p := &planner{
		findings: findings{layout: f.layout, warnings: slices.Clone(f.warnings)}, Options: o, cluster: c, file: f,
		queueTopics: map[string]*topic{}, usedTopics: map[string]bool{},
	}
	for _, step := range []func(context.Context) error{
		p.planQueues, p.planTopics, p.planUsers, p.planUserGroups, p.planACLs, p.planTeams, p.planQuotas, p.planSchemas,
	} {
		if err := step(ctx); err != nil {
			return nil, errors.Join(p.err(), err)
		}
	}
	p.checkPruning()
	if err := p.err(); err != nil {
		return nil, err
	}
	admin.SortStable(p.changes, func(a, b *Change) int { return cmp.Compare(a.phase, b.phase) })
	return &Plan{Changes: p.changes, Warnings: p.warnings, layout: f.layout, options: o, brokers: len(c.brokers)}, nil
}

func (p *planner) add(when phase, line int, c Change, run func(context.Context) error) {
	c.phase, c.line, c.run = when, line, run
	p.changes = append(p.changes, &c)
}

// checkPruning guards against a truncated file, and against one that was meant for another cluster.
func (p *planner) checkPruning() {
	const few = 5
	deleted := map[string]int{}
	for _, c := range p.changes {
		if c.Action == "delete" {
			deleted[c.Kind]++
		}
	}
	f := p.file
	if len(deleted) > 0 && p.Prune && len(f.Teams) == 0 && p.listsOnlyOtherTeams() {
		p.failf(0, "--prune would delete in a part of the cluster of which the file lists no topic or queue; "+
			"name the file's team with --team")
	}
	for _, section := range []struct {
		kind    string
		present bool
		listed  int
	}{
		{"cluster config", f.Cluster != nil, len(f.Cluster)}, {"topic", f.Topics != nil, len(f.Topics)},
		{"queue", f.Queues != nil, len(f.Queues)}, {"user", f.Users != nil, len(f.Users)},
		{"acl", f.ACLs != nil, countACLs(f.ACLs)}, {"quota", f.Quotas != nil, len(f.Quotas)},
		{"schema", f.Schemas != nil, len(f.Schemas)}, {"team", f.Teams != nil, len(f.Teams)},
		{"user group", f.UserGroups != nil, len(f.UserGroups)},
	} {
		if p.Prune && section.present && section.listed == 0 {
			p.warn(0, "--prune deletes no "+section.kind+", because that section is empty")
		}
		if n := deleted[section.kind]; n > max(few, section.listed) && !f.complete {
			p.failf(0, "--prune would delete %s and the file lists only %d, so it may be truncated; "+
				`if it is complete, end it with the line "..."`,
				admin.Quantity(n, section.kind), section.listed)
		}
	}
}

// Refusal returns an error that lists the changes which can lose records, unless the options allow them.
func (p *Plan) Refusal() error {
	found := findings{layout: p.layout}
	for _, c := range p.Changes {
		if c.Loss != "" && !p.options.AllowDataLoss {
			found.failf(c.line, `%s needs "ottla apply --allow-data-loss"`, c)
		}
	}
	return found.err()
}

// Run makes the changes, and calls done after each. It stops at the first failure, since the order matters.
func (p *Plan) Run(ctx context.Context, done func(*Change)) error {
	if err := p.Refusal(); err != nil {
		return fmt.Errorf("%w\nnothing was changed", err)
	}
	found := findings{layout: p.layout}
	for i, c := range p.Changes {
		if !found.check(c.line, c.run(ctx)) {
			return fmt.Errorf("%w\nstopped after %d of %s; apply the file again for the rest",
				found.err(), i, admin.Quantity(len(p.Changes), "change"))
		}
		done(c)
	}
	return nil
}
