package rest

import (
	"strings"

	"ottla/internal/meta/team"
	"ottla/internal/registry/api"
	"ottla/protocol"
)

// Access is the permissions of a request's user.
type Access interface {
	Allowed(protocol.Operation, protocol.Resource) bool
	// Denied records that the request fails for lack of a permission.
	Denied(protocol.Operation, protocol.Resource)
}

// Permission returns the ACL that an operation on a subject needs. The subjects T-key and T-value of any
// context follow the topic T. All others follow the cluster, where Alter stands for Write and Delete.
func Permission(op protocol.Operation, subject string) (protocol.Operation, protocol.Resource) {
	_, name := api.SplitSubject(subject)
	for _, suffix := range []string{"-key", "-value"} {
		if topic, ok := strings.CutSuffix(name, suffix); ok && topic != "" {
			return op, protocol.Resource{Type: protocol.ResourceTopic, Name: topic}
		}
	}
	if op == protocol.OpWrite || op == protocol.OpDelete {
		op = protocol.OpAlter
	}
	return op, protocol.Cluster
}

// TeamOf returns the team of a subject, or nil.
func TeamOf(teams *team.Directory, subject string) *team.Team {
	if _, on := Permission(protocol.OpDescribe, subject); on != protocol.Cluster {
		return teams.Of(on)
	}
	_, name := api.SplitSubject(subject)
	return teams.OfTopic(teams.TopicOfSubject(name))
}

// Permission is the function Permission, except for a team's subject that follows the cluster there. That follows a
// topic of the team, unless the user has the permission on the cluster.
func (e *Environment) Permission(op protocol.Operation, subject string) (protocol.Operation, protocol.Resource) {
	needed, on := Permission(op, subject)
	_, name := api.SplitSubject(subject)
	topic := e.Teams.TopicOfSubject(name)
	if on != protocol.Cluster || topic == "" || e.Access.Allowed(needed, on) {
		return needed, on
	}
	return op, protocol.Resource{Type: protocol.ResourceTopic, Name: topic}
}

func (c *Call) mayRead(subject string) bool {
	return c.env.Access.Allowed(c.env.Permission(protocol.OpDescribe, subject))
}

// require fails unless the user may do op with a subject, or with the whole registry for "".
func (c *Call) require(op protocol.Operation, subject string) error {
	op, on := c.env.Permission(op, subject)
	if c.env.Access.Allowed(op, on) {
		return nil
	}
	c.env.Access.Denied(op, on)
	what, resource := "This request", "the cluster"
	if subject != "" {
		what = "This request for subject '" + subject + "'"
	}
	if on != protocol.Cluster {
		resource = "the topic " + on.Name
	}
	// A subject with one of Team.SubjectPrefixes does not give its team away, so the refusal must not either.
	_, name := api.SplitSubject(subject)
	if on != protocol.Cluster && !strings.HasPrefix(name, on.Name) && !c.mayRead(subject) {
		resource = "the topic whose name is the prefix of the subject's team, followed by " + name
	}
	return api.Errorf(api.Forbidden, "%s needs the permission %s on %s.", what, op.Name(), resource)
}

// checkNamesakes guards the first version of a subject. Readers and record checks take a topic's schemas from any
// context, so a producer could otherwise escape the compatibility level and the mode by naming another context.
func (c *Call) checkNamesakes(subject string) error {
	if c.latest(subject) != nil {
		return nil
	}
	_, name := api.SplitSubject(subject)
	plain := api.JoinSubject(api.DefaultContext, name)
	for _, namesake := range c.inAnyContext(plain) {
		if c.latest(namesake) == nil && (namesake != plain || c.checkWritable(plain) == nil) {
			continue
		}
		if err := c.require(protocol.OpAlterConfigs, subject); err != nil {
			return api.Errorf(api.Forbidden, "%v It would bypass the settings of subject '%s'.", err, namesake)
		}
	}
	return nil
}
