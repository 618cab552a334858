//go:build keycloak

package keycloak

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

func (s *site) testConsole(t *testing.T) {
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath("chromium"))
	if os.Getuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	allocator, stop := chromedp.NewExecAllocator(context.Background(), options...)
	defer stop()
	chromium, cancel := chromedp.NewContext(allocator)
	defer cancel()
	must(t, chromedp.Do(chromium))

	t.Run("a member sees the team", func(t *testing.T) {
		b := s.logIn(t, chromium, "alice")
		must(t, b.shows("payments Yours", true)) // the name alone is also in the empty page's example
		b.open("/console/topics")
		must(t, b.shows("pay.java", true))
		must(t, b.shows("hr.salaries", false))
	})
	t.Run("another person does not", func(t *testing.T) {
		b := s.logIn(t, chromium, "bob")
		must(t, b.shows("No teams that you can see", true))
		b.open("/console/topics")
		must(t, b.shows("No topics to show", true))
	})
	t.Run("Keycloak ends a membership and a session", func(t *testing.T) { // the console's tokens live 10 seconds
		b := s.logIn(t, chromium, "carol")
		await := func(text string) {
			eventually(t, patience, func() error {
				b.open("/console/topics")
				return b.shows(text, true)
			})
		}
		await("pay.java")
		s.administer(t, http.MethodDelete, "/users/carol/groups/payments")
		await("No topics to show")
		s.administer(t, http.MethodPost, "/users/carol/logout")
		await("Log in with single sign-on")
	})
}

// tab is a browser tab with its own cookies. Its methods end the test if they fail.
type tab struct {
	t      *testing.T
	ctx    context.Context
	origin string
}

// logIn asks for the page of teams, and comes back to it through Keycloak's login page.
func (s *site) logIn(t *testing.T, chromium context.Context, user string) tab {
	ctx, closeTab := chromedp.NewContext(chromium, chromedp.WithNewBrowserContext())
	t.Cleanup(closeTab)
	must(t, chromedp.Do(ctx))
	b := tab{t, ctx, s.consoleURL}
	b.open("/console/teams")
	b.load(chromedp.Evaluate[chromedp.Void](`document.querySelector("#sso").click()`))
	b.load(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`document.querySelector("#username").value = %q;
		document.querySelector("#password").value = %q;
		document.querySelector("#kc-login").click()`, user, user+"-password")))
	at, page := b.evaluate("location.href"), b.evaluate("document.body.textContent")
	if at != s.consoleURL+"/console/teams" || !strings.Contains(page, user) {
		t.Fatalf("%s has arrived at %s:\n%s", user, at, page)
	}
	return b
}

func (b tab) open(path string) { b.t.Helper(); b.load(chromedp.Navigate(b.origin + path)) }

// load runs an action that loads a page, and waits for the page.
func (b tab) load(action chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	if _, err := chromedp.RunResponse(ctx, action); err != nil {
		b.t.Fatalf("%v\n%s", err, b.evaluate("document.body.innerText"))
	}
}

func (b tab) evaluate(expression string) string {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	result, err := chromedp.Run(ctx, chromedp.Evaluate[string](expression))
	must(b.t, err)
	return result
}

// shows returns an error unless the page's content has the text exactly if that is wanted.
func (b tab) shows(text string, want bool) error {
	b.t.Helper()
	if page := b.evaluate(`document.querySelector("main").innerText`); strings.Contains(page, text) != want {
		return fmt.Errorf("the page shows %q: %t, want %t\n%s", text, !want, want, page)
	}
	return nil
}
