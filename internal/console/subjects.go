package console

// This file refuses a form that is older than a change of its subject. A page notes what it has read of its subjects,
// and each of its forms carries those notes. The action reads the same, and compares.

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"ottla/internal/admin"
	"ottla/internal/admin/accessadmin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/registry/api"
	"ottla/protocol"
	"ottla/protocol/config"
)

// seenField holds "SUBJECT.STATE" for each subject of a form's page, both as hashes.
const seenField = "form-seen"

// subject is something that a form acts on.
type subject struct {
	change  string // names the subject and its change: "Topic orders has been deleted and created again"
	state   any    // is compared as JSON
	unknown error  // why the state could not be read
	// prefills says that forms show the state in their fields, so what was typed is outdated with it.
	prefills bool
}

// subjectReaders has, by path, what to read for a route and for those below it. A reader returns the zero subject if
// the request names none. withTopic, the reset of offsets and the pages of schemas observe what they
// read anyway.
var subjectReaders = []struct {
	paths []string
	read  func(*request) subject
}{
	{[]string{"/console/group", "/console/queue"}, groupSubject},
	{[]string{"/console/group/configs", "/console/queue/configs"}, groupConfigsSubject},
	{[]string{deadLettersPath, "/console/queue/redrive"}, deadLetterTopicSubject},
	{[]string{topicPath + "/config"}, topicConfigsSubject},
	{[]string{brokerConfigsPath}, brokerConfigSubject},
	{[]string{"/console/quota"}, quotasSubject},
	{[]string{"/console/acl", "/console/acls/new"}, aclsSubject},
	{[]string{"/console/user"}, userSubject},
	{[]string{schemaPath + "/delete"}, schemaSubject},
	{[]string{"/console/reassignment"}, reassignmentSubject},
}

// observeSubjects runs before the handler, so that a page never shows an older state than it has noted.
func (r *request) observeSubjects() error {
	covers := func(path string) bool { return strings.HasPrefix(r.http.URL.Path+"/", path+"/") }
	var refusal error
	for _, reader := range subjectReaders {
		if !r.console.ReadOnly && slices.ContainsFunc(reader.paths, covers) {
			refusal = cmp.Or(refusal, r.observe(reader.read(r)))
		}
	}
	return refusal
}

// observe notes a subject's state for the page's forms. It fails if the posted form has noted another state. That a
// state cannot be read is a state too, since a user may have the right to act without the right to describe.
func (r *request) observe(s subject) error {
	if s.change == "" {
		return nil
	}
	if s.unknown != nil {
		s.state = "unknown"
	}
	encoded, err := json.Marshal(s.state)
	if err != nil {
		return err
	}
	name, state := sha256.Sum256([]byte(s.change)), sha256.Sum256(encoded)
	prefix := fmt.Sprintf("%x.", name[:8])
	note := fmt.Sprintf("%s%x", prefix, state[:8])
	if !slices.Contains(r.seen, note) {
		r.seen = append(r.seen, note)
	}
	differs := func(posted string) bool { return strings.HasPrefix(posted, prefix) && posted != note }
	switch {
	case !slices.ContainsFunc(r.http.PostForm[seenField], differs):
		return nil
	case s.prefills:
		maps.DeleteFunc(r.http.PostForm, func(field string, _ []string) bool { return field != seenField })
	}
	if r.problem != nil { // the form is being shown again
		return nil
	}
	return cmp.Or[error](s.unknown, newProblem(http.StatusConflict, "The form is out of date",
		s.change+" since the previous page.", "Nothing was changed. Check the present state, and try again."))
}

// observeTopic is readTopic for a page or an action.
func (r *request) observeTopic() (*topicLayout, error) {
	t, err := r.readTopic()
	if err != nil {
		return nil, err
	}
	return t, r.observe(subject{change: "Topic " + t.Name + " has been deleted and created again", state: t.ID})
}

func groupSubject(r *request) subject {
	name := r.arg("name")
	incarnation, err := groupadmin.Incarnation(r.ctx, r.client, name)
	return subject{state: incarnation, unknown: err, change: "Group " + protocol.Printable(name) +
		" has been deleted and created again, or has got another coordinator,"}
}

func groupConfigsSubject(r *request) subject {
	set, _, err := groupadmin.GroupConfigs(r.ctx, r.client, r.arg("name"))
	return subject{"The configs of " + protocol.Printable(r.arg("name")) + " have changed", set, err, true}
}

// deadLetterTopicSubject is the topic's id, because a form selects letters by their offsets.
func deadLetterTopicSubject(r *request) subject {
	s := subject{change: "The dead-letter topic of " + protocol.Printable(r.arg("name")) + " has been replaced"}
	q, err := groupadmin.DescribeWithConfigs(r.ctx, r.client, r.arg("name"))
	var topics []*topicLayout
	if err == nil && q.DeadLetterTopic != "" {
		topics, err = r.readTopics(q.DeadLetterTopic)
	}
	if len(topics) > 0 {
		s.state = topics[0].ID
	}
	s.unknown = err
	return s
}

func topicConfigsSubject(r *request) subject {
	name := r.arg("name")
	live, err := admin.ReadLiveConfigs(r.ctx, r.client, config.Topic, name)
	set := live[name].Layers.Override
	return subject{"The configs of " + protocol.Printable(name) + " have changed", set, err, true}
}

// brokerConfigSubject has only the edited config, because the brokers keep state of their own in others.
func brokerConfigSubject(r *request) subject {
	name, id := r.arg("edit"), r.arg("id")
	if name == "" {
		return subject{}
	}
	live, err := admin.ReadLiveConfigs(r.ctx, r.client, config.Broker, id)
	values := []string{live[id].Layers.DynamicBroker[name], live[id].Layers.DynamicDefault[name]}
	return subject{"The config " + protocol.Printable(name) + " has changed", values, err, true}
}

func quotasSubject(r *request) subject {
	entity := r.entityArg()
	if len(entity) == 0 {
		return subject{}
	}
	row, err := r.findQuotas(entity)
	return subject{quotasChange(entity), row.Values, err, true}
}

func aclsSubject(r *request) subject {
	principal := cmp.Or(strings.TrimSpace(r.field("principal")), r.arg("principal"))
	if principal == "" {
		return subject{}
	}
	var acls []accessadmin.ACL
	filter, err := accessadmin.ParseACLFilter(principal, "")
	if err == nil {
		acls, err = accessadmin.ListACLs(r.ctx, r.client, filter)
	}
	var described []string
	for _, a := range acls {
		described = append(described, accessadmin.DescribeACL(a))
	}
	slices.Sort(described)
	return subject{change: "The ACLs of " + protocol.Printable(principal) + " have changed",
		state: described, unknown: err}
}

func userSubject(r *request) subject {
	users, err := accessadmin.ListUsers(r.ctx, r.client)
	users = slices.DeleteFunc(users, func(u *accessadmin.User) bool { return u.Name != r.arg("name") })
	return subject{change: "User " + protocol.Printable(r.arg("name")) + " has changed", state: users, unknown: err}
}

func schemaSubject(r *request) subject {
	name, registry := r.arg("name"), impatient(r.registry())
	versions, versionsErr := registry.Versions(r.ctx, name, true)
	latest, err := registry.Version(r.ctx, name, api.Latest)
	if api.CodeOf(err) == api.SubjectNotFound { // all versions may be soft-deleted
		err = nil
	}
	return subject{change: "Subject " + protocol.Printable(name) + " has changed",
		state: []any{versions, latest.Version, latest.ID}, unknown: cmp.Or(versionsErr, err)}
}

// levelSubject is the compatibility level that is set for a subject or, without a name, the default.
func levelSubject(name string, level api.Level, unknown error) subject {
	change := "The default compatibility level has changed"
	if name != "" {
		change = "The compatibility level of " + protocol.Printable(name) + " has changed"
	}
	return subject{change: change, state: level, unknown: unknown}
}

func reassignmentSubject(r *request) subject {
	all, err := clusteradmin.ListReassignments(r.ctx, r.client)
	s := subject{change: "The reassignment of this partition has ended or changed", unknown: err}
	for _, m := range all {
		if m.Topic == r.arg("topic") && fmt.Sprint(m.Partition) == r.arg("partition") {
			s.state = m.To
		}
	}
	return s
}
