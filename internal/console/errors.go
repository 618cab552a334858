package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/remedy"
	"ottla/protocol"
)

// problem is an error as the console shows it.
type problem struct {
	Status int
	Title  string
	Text   string
	Hint   string // the next step; may be empty

	Remedies []remedy.Remedy // that Text shows
}

func newProblem(status int, title, text, hint string) *problem {
	return &problem{Status: status, Title: title, Text: text, Hint: hint}
}

func (p *problem) Error() string { return p.Text }

// badInput is the error for a value that the person can correct. The message is a sentence.
func badInput(format string, args ...any) error {
	return &problem{Status: http.StatusBadRequest, Title: "Check your input", Text: fmt.Sprintf(format, args...)}
}

// notFound is the error for a page about something that does not exist. The message is a sentence.
func notFound(format string, args ...any) error {
	return &problem{Status: http.StatusNotFound, Title: "Not found", Text: fmt.Sprintf(format, args...)}
}

var (
	errNoBrokers = newProblem(http.StatusServiceUnavailable, "No broker is running",
		"This node is only a controller, and it knows of no broker that is up.", "Start a broker.")
	errReadOnly = newProblem(http.StatusForbidden, "The console is read-only",
		"This node's console makes no changes, because ottla.console.read.only is true.", "Use the command line.")
	errLoggedOut = &problem{Status: http.StatusUnauthorized, Title: "Not logged in", Text: "Log in to go on."}
	errBusy      = newProblem(http.StatusTooManyRequests, "The console is busy",
		"Too many pages, large forms, searches or live tails are being served by this node.", "Try again in a moment.")
)

// denied reports whether err is a refusal by the ACLs.
func denied(err error) bool {
	if _, ok := errors.AsType[*kadm.AuthError](err); ok {
		return true
	}
	code, ok := errors.AsType[*kerr.Error](err)
	return ok && strings.HasSuffix(code.Message, "_AUTHORIZATION_FAILED")
}

// describeError turns any error into what the page says. It returns nil for nil. A page that can do
// without one of its parts passes the result to the template "problem".
func describeError(err error) *problem {
	if p, ok := errors.AsType[*problem](err); ok || err == nil {
		return p
	}
	code, fromBroker := errors.AsType[*kerr.Error](err)
	text := asSentence(admin.PlainText(err.Error()))
	switch {
	case denied(err):
		return newProblem(http.StatusForbidden, "Permission denied", text,
			"The broker's audit log has the denied request.")
	case code == kerr.UnknownTopicOrPartition, code == kerr.GroupIDNotFound, code == kerr.TransactionalIDNotFound,
		code == kerr.ResourceNotFound:
		return newProblem(http.StatusNotFound, "Not found", text, "It may have been deleted.")
	case errors.Is(err, context.DeadlineExceeded):
		return newProblem(http.StatusGatewayTimeout, "The cluster did not answer in time", text,
			"The overview shows which nodes are down.")
	case admin.Unavailable(err), errors.Is(err, context.Canceled), errors.Is(err, kgo.ErrClientClosed):
		return newProblem(http.StatusServiceUnavailable, "A part of the cluster is unavailable", text, "")
	case fromBroker && !code.Retriable:
		return newProblem(http.StatusUnprocessableEntity, "The cluster refused the request", text, "")
	}
	return newProblem(http.StatusBadGateway, "The request failed", text, "")
}

// problemOf is describeError with the user's name in the ACL that a refusal suggests.
func (r *request) problemOf(err error) *problem { return problemFor(r.caller.Principal, err) }

func problemFor(user protocol.Principal, err error) *problem {
	p := describeError(err)
	if p == nil {
		return nil
	}
	named := *p
	if m, ok := errors.AsType[*remedy.Message](err); ok {
		named.Remedies = m.Remedies
	} else if refused, ok := errors.AsType[*admin.BrokerError](err); ok && refused.Allow != nil {
		allow := *refused.Allow
		allow.Subject = admin.Principal(user.Name)
		named.Remedies = []remedy.Remedy{allow}
	}
	named.Text = admin.NamePrincipal(p.Text, user.Name)
	return &named
}

// asSentence capitalizes a message, unless it may begin with a name.
func asSentence(message string) string {
	switch first, _, _ := strings.Cut(message, " "); first {
	case "cannot", "mirror", "node", "nodes", "table", "tables", "the", "no", "unable":
		return strings.ToUpper(message[:1]) + message[1:]
	}
	return message
}

// showError answers with the error page.
func (r *request) showError(err error) {
	r.problem = r.problemOf(err)
	if err := r.render(page{Template: "error", Title: r.problem.Title, Plain: true}); err != nil {
		http.Error(r.w, r.problem.Text, r.problem.Status)
	}
}
