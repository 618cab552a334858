package console

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// countedForm sends a form to an action that takes a second and shows how often it has run.
type countedForm struct {
	console *Console
	mu      sync.Mutex
	runs    int
	failure *problem
}

func (f *countedForm) send(pageID, value, session string) string {
	w, form := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/console/act", nil)
	form.PostForm = url.Values{pageField: {pageID}, "value": {value}}
	r := f.console.newRequest(w, form)
	form.AddCookie(&http.Cookie{Name: r.cookieName("session"), Value: session})
	failure := r.runOnce(post("/console/act", func(r *request) error {
		time.Sleep(time.Second)
		f.mu.Lock()
		defer f.mu.Unlock()
		f.runs++
		if f.failure != nil {
			r.outcome.problem = f.failure
			return nil
		}
		if value == "password" {
			shown := struct{ Name, Password string }{"a", fmt.Sprint("secret-", f.runs)}
			return r.finish(outcome{page: &page{Template: "user_password", Data: shown}})
		}
		return r.done(fmt.Sprint("/run-", f.runs, value), "Done.")
	}, nil))
	if failure != nil {
		return failure.Title
	}
	return w.Header().Get("Location") + w.Body.String()
}

func (f *countedForm) newPage() string { return f.console.submissions.pageID("") }

func TestConcurrentRequestsOfAFormShareOneAction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &countedForm{console: guardedConsole(Options{})}
		id := f.newPage()
		var clicks sync.WaitGroup
		for range 3 {
			clicks.Go(func() {
				if got := f.send(id, "a", ""); got != "/run-1a" {
					t.Errorf("got %q", got)
				}
			})
		}
		clicks.Wait()
		if otherValue, otherPage := f.send(id, "b", ""), f.send(f.newPage(), "a", ""); f.runs != 3 {
			t.Errorf("another value got %q, and another page %q", otherValue, otherPage)
		}
	})
}

func TestOnlyAFailureThatMayHaveChangedSomethingIsRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for status, want := range map[int]int{http.StatusForbidden: 2, http.StatusGatewayTimeout: 1} {
			f := &countedForm{console: guardedConsole(Options{}), failure: &problem{Status: status}}
			id := f.newPage()
			f.send(id, "a", "")
			if f.send(id, "a", ""); f.runs != want {
				t.Errorf("status %d: %d runs", status, f.runs)
			}
		}
	})
}

func TestAPasswordIsShownAgainOnlyToItsSessionAndForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &countedForm{console: guardedConsole(Options{})}
		id := f.newPage()
		f.send(id, "password", "mine")
		again, foreign := f.send(id, "password", "mine"), f.send(id, "password", "other")
		time.Sleep(resultPageLifetime + time.Second)
		late := f.send(id, "password", "mine")
		if !strings.Contains(again, "secret-1") || foreign != errAlreadySent.Title || late != foreign || f.runs != 1 {
			t.Errorf("%d runs; another session got %.40q, and a late request %.40q", f.runs, foreign, late)
		}
	})
}

func TestAFormThatTheNodeMayHaveForgottenIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &countedForm{console: guardedConsole(Options{})}
		id := f.newPage()
		f.send(id, "a", "")
		for range 5 {
			f.send(f.newPage(), strings.Repeat("x", maxSubmissionBytes/4), "")
		}
		all := &f.console.submissions
		got := f.send(id, "a", "")
		if got != errFormTooOld.Title || all.bytes > maxSubmissionBytes || len(all.byKey) > 3 {
			t.Errorf("got %.40q, with %d bytes in %d submissions", got, all.bytes, len(all.byKey))
		}
		id = f.newPage()
		time.Sleep(time.Second)
		f.console = guardedConsole(Options{})
		if got := f.send(id, "a", ""); got != errFormTooOld.Title {
			t.Errorf("after a restart: %q", got)
		}
	})
}

func TestARefreshByAnotherNodeKeepsThePageID(t *testing.T) {
	id := guardedConsole(Options{Node: 11}).submissions.pageID("")
	other := &guardedConsole(Options{Node: 1}).submissions
	if got := other.pageID(id); got != id || other.remembers(id) {
		t.Errorf("%s became %s, or counts as the other node's own", id, got)
	}
}

func TestFormsTakeNumbersAsPagesPrintThem(t *testing.T) {
	for text, want := range map[string]int64{"1234567": 1234567, " 1,234,567 ": 1234567, "1,5": 0, "12,34": 0} {
		if got, err := parseInt("It", text, 0, 1<<40); got != want || (err != nil) != (want == 0) {
			t.Errorf("%q: %d, %v", text, got, err)
		}
	}
}
