//go:build browser

package browser

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// markup is text that does harm if a page takes it for HTML. Every page load checks for its element.
const markup = `'"><img id=injected src=x onerror=alert(1)>&amp;`

// tab is a browser tab with cookies of its own. Its methods end the test if they fail.
type tab struct {
	t       *testing.T
	ctx     context.Context
	cluster *cluster
	origin  string
	status  int // of the page that was loaded last

	mu     sync.Mutex
	faults []string
}

// visit opens a tab on node 1, logged in as the administrator if the cluster has logins.
func (c *cluster) visit(t *testing.T) *tab { t.Helper(); return c.visitNode(t, 1) }

func (c *cluster) visitNode(t *testing.T, id int) *tab {
	t.Helper()
	b := c.newTab(t, id)
	if c.secured {
		b.logIn("admin", c.adminPassword)
	}
	return b
}

// visitAs opens a tab as a new user of the secured cluster; allowed is as for createUser.
func (c *cluster) visitAs(t *testing.T, user string, allowed ...string) *tab {
	t.Helper()
	password := c.createUser(t, user, allowed...)
	b := c.newTab(t, 1)
	b.logIn(user, password)
	return b
}

// newTab opens a blank tab for the console of a node.
func (c *cluster) newTab(t *testing.T, id int) *tab {
	t.Helper()
	b := &tab{t: t, cluster: c, origin: "http://" + c.nodes[id-1].HTTP}
	ctx, cancel := chromedp.NewContext(chromium, chromedp.WithNewBrowserContext(), chromedp.WithListener(b.observe))
	b.ctx = ctx
	t.Cleanup(func() {
		cancel()
		b.mu.Lock()
		defer b.mu.Unlock()
		for _, fault := range b.faults {
			t.Error(fault)
		}
	})
	must(t, chromedp.Do(ctx, wideWindow()))
	return b
}

// observe notes the routes that the tab requests, and everything that a page must never cause.
func (b *tab) observe(event any) {
	var fault string
	switch e := event.(type) {
	case *network.EventRequestWillBeSent:
		if path, own := strings.CutPrefix(e.Request.URL, b.origin+"/"); own {
			path, _, _ = strings.Cut(path, "?")
			b.cluster.driven.Store(e.Request.Method+" /"+path, true)
		} else if !strings.HasPrefix(e.Request.URL, "data:") { // the browser's own icons in form controls
			fault = "request to another origin: " + e.Request.URL
		}
	case *runtime.EventExceptionThrown:
		fault = fmt.Sprint("script error: ", e.ExceptionDetails.Text)
		if thrown := e.ExceptionDetails.Exception; thrown != nil {
			fault += " " + thrown.Description
		}
	case *runtime.EventConsoleAPICalled:
		if e.Type == "error" {
			fault = "a script called console.error"
		}
	case *page.EventJavascriptDialogOpening:
		fault = "a script opened a dialog: " + e.Message
	case *log.EventEntryAdded:
		// The browser also logs the status of an error page, which tests ask for on purpose.
		errorPage := e.Entry.Source == "network" && !strings.Contains(e.Entry.URL, "/assets/")
		if e.Entry.Level == "error" && !errorPage {
			fault = fmt.Sprintf("%s error at %s: %s", e.Entry.Source, e.Entry.URL, e.Entry.Text)
		}
	}
	if fault != "" {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.faults = append(b.faults, fault)
	}
}

func (b *tab) logIn(user, password string) {
	b.t.Helper()
	eventually(b.t, func() error { // a new user takes a moment to reach every node
		b.open("/console/login")
		b.fill("user", user, "password", password)
		b.click("form:has(input[name=password]) button")
		if !b.has("#logout") {
			return fmt.Errorf("%s cannot log in: %s", user, b.text("body"))
		}
		return nil
	})
}

// do runs actions that load no page.
func (b *tab) do(actions ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	must(b.t, chromedp.Do(ctx, actions...))
}

// script is a call of a JavaScript function whose arguments are Go values.
func script[T any](function string, args ...any) chromedp.Action[T] {
	encoded, _ := json.Marshal(append([]any{}, args...)) // tests pass strings and numbers
	return chromedp.Evaluate[T](fmt.Sprintf("(%s)(...%s)", function, encoded))
}

// evaluate calls a JavaScript function in the page.
func evaluate[T any](b *tab, function string, args ...any) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	result, err := chromedp.Run(ctx, script[T](function, args...))
	must(b.t, err)
	return result
}

// load runs an action that loads a page, and waits for the page.
func (b *tab) load(action chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	response, err := chromedp.RunResponse(ctx, action)
	if err != nil {
		b.t.Fatalf("%v\n%s", err, b.text("body"))
	}
	b.status = int(response.Status)
	if b.has("#injected") {
		b.t.Errorf("%s shows markup as HTML", response.URL)
	}
	if b.status == 500 {
		b.t.Fatalf("%s: %s", response.URL, b.text("body"))
	}
	b.screenshotOnce(response.URL)
}

// open loads a path with a query of name and value pairs.
func (b *tab) open(path string, pairs ...string) {
	b.t.Helper()
	query := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		query.Add(pairs[i], pairs[i+1])
	}
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	b.load(chromedp.Navigate(b.origin + path))
}

// location is the path and query of the page.
func (b *tab) location() string {
	b.t.Helper()
	return evaluate[string](b, `() => location.pathname + location.search`)
}

func (b *tab) reload() { b.t.Helper(); b.open(b.location()) }

// click clicks a link or button that loads a page.
func (b *tab) click(selector string) {
	b.t.Helper()
	b.load(script[chromedp.Void](`selector => {
		const e = document.querySelector(selector);
		if (!e?.checkVisibility()) throw new Error("nothing to click at " + selector);
		e.click();
	}`, selector))
}

// press clicks the link or button in the page's content that has this label, and waits for the next page.
func (b *tab) press(label string) { b.t.Helper(); b.pressInRow("", label) }

// pressInRow is press within the first table row that contains a text.
func (b *tab) pressInRow(text, label string) {
	b.t.Helper()
	b.load(script[chromedp.Void](`(text, label) => {
		const within = text ? [...document.querySelectorAll("main tr")].find(r => r.innerText.includes(text))
			: document.querySelector("main") ?? document.body;
		const e = [...within?.querySelectorAll("a[href], button") ?? []]
			.find(e => e.checkVisibility() && e.innerText.trim() === label);
		if (!e) throw new Error("no link or button " + label + (text && " beside " + text));
		if (e.form && !e.form.checkValidity()) throw new Error("the browser refuses the form of " + label);
		e.click();
	}`, text, label))
}

// confirm answers the question before a destructive action, typing what it asks for.
func (b *tab) confirm() {
	b.t.Helper()
	if b.has("#confirm input[name=confirmation]") {
		b.fill("confirmation", b.text("#confirm label code"))
	}
	b.click("#confirm button.danger")
}

// fill sets form fields from name and value pairs. For checkboxes and radio buttons the value lists
// the values to check, with commas between them.
func (b *tab) fill(pairs ...string) {
	b.t.Helper()
	b.do(script[chromedp.Void](`pairs => {
		for (let i = 0; i < pairs.length; i += 2) {
			const fields = [...document.getElementsByName(pairs[i])].filter(e => e.form && e.type !== "hidden");
			if (!fields.length) throw new Error("no field " + pairs[i]);
			for (const e of fields) {
				if (e.type === "checkbox" || e.type === "radio") e.checked = pairs[i+1].split(",").includes(e.value);
				else if (e.value = pairs[i+1], e.value !== pairs[i+1]) throw new Error(pairs[i] + " refuses its value");
			}
		}
	}`, pairs))
}

// search types into the search box and presses Enter.
func (b *tab) search(text string) {
	b.t.Helper()
	b.fill("q", text)
	b.load(script[chromedp.Void](`() => document.querySelector("[name=q]").form.requestSubmit()`))
}

func (b *tab) has(selector string) bool {
	b.t.Helper()
	return evaluate[bool](b, `s => document.querySelector(s) !== null`, selector)
}

// text is what the elements display, with one space for any white space.
func (b *tab) text(selector string) string {
	b.t.Helper()
	text := evaluate[string](b, `s => [...document.querySelectorAll(s)].map(e => e.innerText).join(" ")`, selector)
	return strings.Join(strings.Fields(text), " ")
}

func (b *tab) missing(texts []string) error {
	b.t.Helper()
	shown := b.text("body")
	for _, text := range texts {
		if !strings.Contains(shown, text) {
			return fmt.Errorf("%s does not show %q:\n%s", b.location(), text, shown)
		}
	}
	return nil
}

// see checks that the page displays all the texts. Table cells are separated by one space.
func (b *tab) see(texts ...string) { b.t.Helper(); must(b.t, b.missing(texts)) }

// seeNo checks that the page has none of the texts, displayed or hidden.
func (b *tab) seeNo(texts ...string) {
	b.t.Helper()
	all := evaluate[string](b, `() => document.documentElement.outerHTML + document.body.innerText`)
	for _, text := range texts {
		if strings.Contains(all, text) {
			b.t.Fatalf("%s has %q:\n%s", b.location(), text, b.text("body"))
		}
	}
}

// await reloads the page until it displays all the texts.
func (b *tab) await(texts ...string) {
	b.t.Helper()
	eventually(b.t, func() error {
		err := b.missing(texts)
		if err != nil {
			b.reload()
		}
		return err
	})
}

// watch waits until the page displays all the texts, without reloading it.
func (b *tab) watch(texts ...string) {
	b.t.Helper()
	eventually(b.t, func() error { return b.missing(texts) })
}
