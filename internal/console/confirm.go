package console

import (
	"errors"
	"maps"
	"net/http"
	"net/url"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/loss"
	"ottla/protocol"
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

// errAsked is the result of an action that has answered with a question or a preview.
var errAsked = errors.New("waiting for a confirmation")

// confirm returns nil if the person has confirmed the action. Otherwise it shows the question, whose
// button posts the same form again, and returns an error that the action must return.
func (r *request) confirm(c confirmation) error {
	if caution := r.redriveCaution(c); caution != "" {
		c.Details, c.Type = append(c.Details, caution), protocol.Printable(r.arg("name"))
	}
	if r.field("confirmed") != "" {
		if r.field("confirmation") == c.Type {
			return nil
		}
		r.problem = describeError(badInput("Type %s to confirm.", c.Type))
	}
	fields := maps.Clone(r.http.PostForm)
	for _, name := range []string{"confirmed", "confirmation", "option", pageField, seenField} {
		fields.Del(name)
	}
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
	if c.Text == "" && len(c.Details) == 0 && r.redriveCaution(c) == "" {
		return nil
	}
	return r.confirm(c)
}

// confirmConfigs is confirmLoss for a change of configs.
func (r *request) confirmConfigs(c confirmation, scope config.Scope, name string, e loss.Edits) error {
	return r.confirmLoss(c, func() []string { return loss.Forecast(r.ctx, r.client, scope, name, e) })
}

// redriveCaution is not empty if the question is about a group that only keeps the position of a redrive.
func (r *request) redriveCaution(c confirmation) string {
	if (c.Section != "groups" && c.Section != "queues") || !groupadmin.IsRedriveGroup(r.arg("name")) {
		return ""
	}
	return "This group records which dead letters of its queue were redriven or discarded. If it is deleted or " +
		"reset, they wait again, and the next redrive sends them a second time."
}

// previewAgain is for a form that holds a choice and its preview, whose URL has the previewed values of the named
// fields. It returns nil if the person wants to apply just that. Otherwise it leads to a preview of what was typed,
// and returns an error that the action must return.
func (r *request) previewAgain(names ...string) error {
	var edited []any
	for _, name := range names {
		if r.http.PostForm.Has(name) && r.field(name) != r.arg(name) {
			edited = append(edited, name, r.field(name))
		}
	}
	if r.field("preview") == "" {
		if len(edited) == 0 {
			return nil
		}
		r.setNotice("Nothing was applied, because you have changed the form. This is its new preview.")
	}
	http.Redirect(r.w, r.http, r.linkWith(append(edited, "page", "")...), http.StatusSeeOther)
	return errAsked
}
