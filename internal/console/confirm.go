package console

import (
	"errors"
	"maps"
	"net/url"
)

// confirmation is the question that precedes a destructive action.
type confirmation struct {
	Section string   // of the sidebar
	Title   string   // "Delete topic orders?"
	Text    string   // what will happen
	Details []string // optional list under the text
	Button  string   // "Delete topic"
	Cancel  string   // the URL to go back to
	Type    string   // if not empty, the person must type this to go on
}

// errAsked is the result of an action that has answered with a question.
var errAsked = errors.New("waiting for a confirmation")

// confirm returns nil if the person has confirmed the action. Otherwise it shows the question, whose
// button posts the same form again, and returns an error that the action must return.
func (r *request) confirm(c confirmation) error {
	if r.field("confirmed") != "" {
		if r.field("confirmation") == c.Type {
			return nil
		}
		r.problem = describeError(badInput("Type %s to confirm.", c.Type))
	}
	fields := maps.Clone(r.http.PostForm)
	fields.Del("confirmed")
	fields.Del("confirmation")
	err := r.render(page{Template: "confirm", Section: c.Section, Title: c.Title, Plain: true, Data: struct {
		confirmation
		Fields url.Values
	}{c, fields}})
	if err != nil {
		return err
	}
	return errAsked
}
