package rest

// This file reads the subjects, versions and contexts that a request names.

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"ottla/internal/registry/api"
	"ottla/protocol"
)

const maxSubjectBytes = 512

// contextNamed takes the name of a context with or without its colons and its dot.
func contextNamed(name string) string { return "." + strings.TrimPrefix(strings.Trim(name, ":"), ".") }

// qualify puts a subject into the context of the request's path, unless it names its own.
func (c *Call) qualify(subject string) string {
	return api.InContextOf(api.JoinSubject(cmp.Or(c.context, api.DefaultContext), ""), subject)
}

// scope returns the subject or context whose settings the path names, if the user may do op with it.
func (c *Call) scope(op protocol.Operation) (string, error) {
	subject := c.qualify(c.params["subject"])
	return subject, c.require(op, subject)
}

// subject returns the subject that the path names, or that it is an alias of, if the user may do op with both.
func (c *Call) subject(op protocol.Operation) (string, error) {
	named, err := c.scope(op)
	if subject := c.followAlias(named); err == nil && subject != named {
		return subject, c.require(op, subject)
	}
	return named, err
}

func (c *Call) followAlias(subject string) string {
	if config, _ := c.state.Config(subject); config.Alias != "" && !isContext(subject) {
		return api.InContextOf(subject, config.Alias)
	}
	return subject
}

// inAnyContext returns a subject and, if it is in the default context, its namesakes in the others. A read
// tries them in turn, so that clients without a context find the schemas of a topic that was moved here.
// They all follow the same ACLs.
func (c *Call) inAnyContext(subject string) []string {
	context, name := api.SplitSubject(subject)
	if context != api.DefaultContext || name == "" {
		return []string{subject}
	}
	all := c.state.Contexts()
	for i := range all {
		all[i] = api.JoinSubject(all[i], name)
	}
	return all
}

func isContext(subject string) bool {
	_, name := api.SplitSubject(subject)
	return name == ""
}

// checkScope refuses a name under which nothing may be stored.
func checkScope(subject string) error {
	context, name := api.SplitSubject(subject)
	switch {
	case len(subject) > maxSubjectBytes:
		return api.Errorf(api.InvalidSubject, "A subject may have %d bytes, not %d.", maxSubjectBytes, len(subject))
	case !utf8.ValidString(subject) || strings.ContainsFunc(subject, unicode.IsControl):
		return api.Errorf(api.InvalidSubject, "The subject %q has a control character, or is not UTF-8.", subject)
	case context == api.AnyContext || context == api.GlobalContext && name != "" ||
		slices.Contains([]string{"__GLOBAL", "__EMPTY"}, name):
		return api.Errorf(api.InvalidSubject, "The subject '%s' is reserved.", subject)
	}
	return nil
}

// CheckSubject refuses a name that cannot have versions.
func CheckSubject(subject string) error {
	if isContext(subject) {
		return api.Errorf(api.InvalidSubject, "The subject '%s' has no name.", subject)
	}
	return checkScope(subject)
}

// subjectVersion is subject with the version that the path names.
func (c *Call) subjectVersion(op protocol.Operation) (api.SubjectVersion, error) {
	subject, err := c.subject(op)
	text := strings.TrimSpace(c.params["version"])
	if err != nil || strings.EqualFold(text, "latest") {
		return api.SubjectVersion{Subject: subject, Version: api.Latest}, err
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n <= 0 && n != api.Latest {
		err = invalidVersion(text)
	}
	return api.SubjectVersion{Subject: subject, Version: int32(n)}, err
}

// notFound returns cause, unless the whole subject is missing.
func (c *Call) notFound(subject string, withDeleted bool, cause error) error {
	if len(c.versions(subject, withDeleted)) == 0 {
		return subjectNotFound(subject)
	}
	return cause
}
