package console

// This file makes a form act once, however often a double click or a reload sends it. Only the node that
// has shown a page carries out its forms.

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// pageField holds the id of the page that a form was on: "NODE.TIME.RANDOM", with Unix nanoseconds.
	pageField = "form-page"
	// hopSuffix ends the query of a form that handOn has redirected, before the number of redirects.
	hopSuffix = "&form-hop="
	// maxHops leaves room for the action's own redirect: browsers follow about 20.
	maxHops            = 15
	maxSubmissionBytes = 4 << 20
	// resultPageLifetime is how long the node keeps a result page, which may show a password.
	resultPageLifetime = 10 * time.Minute
)

var (
	errAlreadySent = newProblem(http.StatusConflict, "The form was already sent",
		"It was not carried out again, and its result is no longer available.", "")
	errFormTooOld = newProblem(http.StatusConflict, "The form is too old",
		"This node cannot tell whether the form was already sent, so it did nothing this time.",
		"Check whether the change has been made. If not, try again.")
)

// outcome is how an action has ended. It is zero if the action has only asked a question or shown a preview.
type outcome struct {
	target, notice string // of a redirect
	page           *page  // in place of a redirect
	problem        *problem
}

// finish answers with the outcome of an action that has made its change.
func (r *request) finish(o outcome) error {
	r.outcome = o
	if o.page != nil {
		r.problem = o.problem
		return r.render(*o.page)
	}
	r.setNotice(o.notice)
	http.Redirect(r.w, r.http, o.target, http.StatusSeeOther)
	return nil
}

// mayHaveChanged is false after a question, and after a refusal that the person may try again.
func (o outcome) mayHaveChanged() bool {
	return o.target != "" || o.page != nil || (o.problem != nil && o.problem.Status >= http.StatusInternalServerError)
}

func (o outcome) size() int {
	const overhead = 512
	size := overhead + len(o.target) + len(o.notice)
	if o.page != nil {
		size += 2 * len(o.page.Title) // its data has the same name
	}
	if o.problem != nil {
		size += len(o.problem.Text)
	}
	return size
}

type digest = [sha256.Size]byte

func digestOf(parts ...string) digest {
	hash := sha256.New()
	for _, part := range parts {
		fmt.Fprintf(hash, "%d:%s", len(part), part)
	}
	return digest(hash.Sum(nil))
}

// submission is one page's form with one set of values.
type submission struct {
	key, sender digest
	ended       chan struct{}
	outcome     outcome // guarded by submissions.mu
	keptAt      int64
	size        int
}

// submissions has the actions that are running, and the latest that may have changed something.
type submissions struct {
	node  string // begins the ids of this node's pages: "NODE."
	mu    sync.Mutex
	byKey map[digest]*submission
	kept  []*submission // oldest first
	bytes int
	// horizon is when the node started, or when the last forgotten action ended. A page that is no newer may have
	// had its form sent.
	horizon int64
}

// now is after the horizon, also if the clock was set back. The caller holds mu.
func (all *submissions) now() int64 { return max(time.Now().UnixNano(), all.horizon+1) }

// elsewhere reports whether another node has shown a page.
func (all *submissions) elsewhere(pageID string) bool {
	return pageID != "" && !strings.HasPrefix(pageID, all.node)
}

// remembers reports whether every action of a page is known here. The caller holds mu.
func (all *submissions) remembers(pageID string) bool {
	rest, own := strings.CutPrefix(pageID, all.node)
	text, _, _ := strings.Cut(rest, ".")
	shown, err := strconv.ParseInt(text, 10, 64)
	return own && err == nil && shown > all.horizon
}

// pageID returns previous unless this node has forgotten that page, and otherwise a new id.
func (all *submissions) pageID(previous string) string {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.elsewhere(previous) || all.remembers(previous) {
		return previous
	}
	return fmt.Sprint(all.node, all.now(), ".", rand.Text())
}

func (all *submissions) find(key digest) *submission {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.byKey[key]
}

// begin returns the first submission with the key of s. If that is s, the caller must call end.
func (all *submissions) begin(s *submission, pageID string) (*submission, error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if first := all.byKey[s.key]; first != nil {
		return first, nil
	}
	if !all.remembers(pageID) {
		return nil, errFormTooOld
	}
	all.byKey[s.key] = s
	return s, nil
}

func (all *submissions) end(s *submission, o outcome) {
	all.mu.Lock()
	defer all.mu.Unlock()
	defer close(s.ended)
	s.outcome = o
	if !o.mayHaveChanged() {
		delete(all.byKey, s.key)
		return
	}
	s.keptAt, s.size = all.now(), o.size()
	all.kept = append(all.kept, s)
	all.bytes += s.size
	for all.bytes > maxSubmissionBytes {
		oldest := all.kept[0]
		all.kept[0], all.kept = nil, all.kept[1:]
		all.bytes -= oldest.size
		all.horizon = max(all.horizon, oldest.keptAt)
		delete(all.byKey, oldest.key)
	}
	if o.page != nil {
		key := s.key
		time.AfterFunc(resultPageLifetime, func() { all.dropResult(key) })
	}
}

func (all *submissions) dropResult(key digest) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if s := all.byKey[key]; s != nil {
		s.outcome = outcome{problem: errAlreadySent}
	}
}

// submission describes the posted form. Its sender is the credentials as they were presented, valid or not.
func (r *request) submission() *submission {
	var certificate string
	if state := r.http.TLS; state != nil && len(state.PeerCertificates) > 0 {
		certificate = string(state.PeerCertificates[0].Raw)
	}
	return &submission{
		key:    digestOf(r.http.URL.Path, r.http.URL.RawQuery, r.http.PostForm.Encode()),
		sender: digestOf(r.cookie("session"), r.http.Header.Get("Authorization"), certificate),
		ended:  make(chan struct{}),
	}
}

// outcomeFor waits for the first submission of a form. Only its sender gets to see the outcome.
func (r *request) outcomeFor(again, first *submission) outcome {
	select {
	case <-first.ended:
	case <-r.http.Context().Done():
		return outcome{problem: errAlreadySent}
	}
	r.console.submissions.mu.Lock()
	defer r.console.submissions.mu.Unlock()
	if again.sender != first.sender && first.outcome != (outcome{}) {
		return outcome{problem: errAlreadySent}
	}
	return first.outcome
}

// handOn has the browser post the form of another node's page again, so that a load balancer chooses the next node.
// It reports false if this node must answer. After maxHops, runOnce refuses the form as too old.
func (r *request) handOn() bool {
	if !r.console.submissions.elsewhere(r.field(pageField)) || r.hops >= maxHops {
		return false
	}
	r.w.Header().Set("Connection", "close") // a Kubernetes Service chooses a node for each connection
	target := fmt.Sprint(r.http.URL.Path, "?", r.http.URL.RawQuery, hopSuffix, r.hops+1)
	http.Redirect(r.w, r.http, target, http.StatusTemporaryRedirect)
	return true
}

// run runs a route's handler, and returns why it has failed.
func (r *request) run(route route) *problem {
	err := r.observeSubjects()
	if err == nil {
		err = route.handle(r)
	}
	if err == nil || errors.Is(err, errAsked) {
		return nil
	}
	return r.explain(err)
}

// runOnce is run, unless the form was sent before. It then answers as the first request did. A request that no page
// of the console has sent has no page id, and always runs.
func (r *request) runOnce(route route) *problem {
	if !route.changes || r.field(pageField) == "" {
		return r.run(route)
	}
	s := r.submission()
	first, err := r.console.submissions.begin(s, r.field(pageField))
	if err != nil {
		return describeError(err)
	}
	if first == s {
		defer func() { r.console.submissions.end(s, r.outcome) }()
		failure := r.run(route)
		if r.outcome == (outcome{}) {
			r.outcome.problem = failure
		}
		return failure
	}
	switch o := r.outcomeFor(s, first); {
	case o.target != "" || o.page != nil:
		return describeError(r.finish(o))
	case o.problem != nil:
		return o.problem
	}
	return r.runOnce(route) // to get the same question
}

// answerLoggedOut sends a person to the login page. But a change of one's own password ends the session, and the
// second request of its double click must still show the new password.
func (r *request) answerLoggedOut(route route) error {
	if route.changes && r.mayCarryCredentials() && r.readForm(maxLoginFormBytes) == nil {
		s := r.submission()
		if first := r.console.submissions.find(s.key); first != nil {
			if o := r.outcomeFor(s, first); o.page != nil {
				return r.finish(o)
			}
		}
	}
	return r.askToLogIn()
}
