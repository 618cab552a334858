package console

import (
	"errors"
	"maps"
	"net/url"

	"ottla/internal/admin/loss"
	"ottla/protocol/config"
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
	Option  string   // if not empty, the label of a checkbox that sets the field "option"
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
	fields.Del("option")
	err := r.render(page{Template: "confirm", Section: c.Section, Title: c.Title, Plain: true, Data: struct {
		confirmation
		Fields url.Values
	}{c, fields}})
	if err != nil {
		return err
	}
	return errAsked
}

// confirmLoss is confirm with a list of what the action would delete. It asks only if there is such a list, or if
// the question has a text of its own.
func (r *request) confirmLoss(c confirmation, forecast func() []string) error {
	if r.field("confirmed") != "" {
		return r.confirm(c)
	}
	for _, line := range forecast() {
		c.Details = append(c.Details, asSentence(line))
	}
	if c.Text == "" && len(c.Details) == 0 {
		return nil
	}
	return r.confirm(c)
}

// confirmConfigs is confirmLoss for a change of configs.
func (r *request) confirmConfigs(c confirmation, scope config.Scope, name string, e loss.Edits) error {
	return r.confirmLoss(c, func() []string { return loss.Forecast(r.ctx, r.client, scope, name, e) })
}
