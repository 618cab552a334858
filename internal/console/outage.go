package console

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strings"

	"ottla/internal/admin"
)

// outageNotice is the banner that every page shows in an outage.
type outageNotice struct {
	Cause, Effect string
	Stale         bool
}

// outage returns what this request has learned about brokers that do not answer and about the quorum.
func (r *request) outage() admin.Outage {
	if r.watch == nil {
		return admin.Outage{}
	}
	return r.watch.Outage()
}

// showOutage is the banner alone, which the script of every page loads. Other pages learn only of the
// brokers that they need, so this one asks all.
func showOutage(r *request) error {
	r.watch.Survey()
	return r.render(page{Template: "outage", Section: "overview", Title: "Outages"})
}

// Outage is nil if no outage is known.
func (v view) Outage() *outageNotice {
	o := v.r.outage()
	var causes []string
	if o.Any() {
		causes = append(causes, o.Cause())
	}
	switch down := slices.DeleteFunc(slices.Sorted(slices.Values(o.Fenced)), o.IsSilent); {
	case len(down) == 1:
		causes = append(causes, admin.NodeList(down)+" is down")
	case len(down) > 1:
		causes = append(causes, admin.NodeList(down)+" are down")
	case !o.Any():
		return nil
	}
	return &outageNotice{asSentence(strings.Join(causes, "; ")) + ".", o.Effect(), o.Stale()}
}

// Stale reports whether the metadata is only the last that is known.
func (v view) Stale() bool { return v.r.outage().Stale() }

// Silent reports whether a broker counts as live and does not answer.
func (v view) Silent(id int32) bool { return v.r.outage().IsSilent(id) }

// Incomplete is why a list lacks the entries of some brokers, or nil.
func (v view) Incomplete() *problem { return v.r.incomplete }

// tolerate returns nil for the error of a list that lacks only what unavailable brokers hold. The
// page then says that it is incomplete.
func (r *request) tolerate(err error) error {
	if !admin.Unavailable(err) || r.ctx.Err() != nil {
		return err
	}
	r.incomplete = cmp.Or(r.incomplete, &problem{Title: "This list is incomplete", Text: r.problemOf(err).Text})
	return nil
}

// explain is describeError for a handler's error. If the cluster has failed an action, the result
// says what became of the change.
func (r *request) explain(err error) *problem {
	if p, shown := errors.AsType[*problem](err); shown && r.watch.GaveUp() == nil {
		return p
	}
	err = r.watch.Explain(err)
	p := *r.problemOf(err)
	if r.http.Method == http.MethodPost && (admin.Unavailable(err) || r.ctx.Err() != nil) {
		p.Hint = r.watch.Outcome()
	}
	return &p
}
