package console

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"fmt"
	"html/template"
	"io/fs"
	"net/http"
	"slices"
	"sync"

	"ottla/internal/base/lazy"
	"ottla/protocol"
)

//go:embed templates assets
var files embed.FS

// page is what a handler shows.
type page struct {
	// Template names templates/NAME.html, which defines "content" and may define "actions" (buttons
	// beside the title) and "badges" (after the title). It can use what templates/shared defines.
	Template string
	Section  string  // the sidebar entry to mark; see navigation
	Title    string  // any bytes
	Subtitle string  // one sentence under the title
	Crumbs   []crumb // the pages above this one
	Tabs     []tab
	Plain    bool // the template shows the title and the problem itself
	Data     any
}

type crumb struct{ Label, URL string }

type tab struct {
	Label, URL string
	Current    bool
}

// view is the dot of a page's template.
type view struct {
	page
	r *request
}

func (v view) ReadOnly() bool          { return v.r.console.ReadOnly }
func (v view) Node() protocol.BrokerID { return v.r.console.Node }
func (v view) Notice() string          { return v.r.notice }
func (v view) Problem() *problem       { return v.r.problem }
func (v view) HasSession() bool        { return v.r.session }
func (v view) AnswersAction() bool     { return v.r.http.Method == http.MethodPost }
func (v view) Navigation() []navLink   { return navigation }

// User is the name of who is logged in, or empty.
func (v view) User() string {
	if v.r.caller.Principal == protocol.Anonymous {
		return ""
	}
	return v.r.caller.Principal.Name
}

// Arg is a parameter of the query.
func (v view) Arg(name string) string { return v.r.arg(name) }

// With is this page's URL with some parameters replaced.
func (v view) With(pairs ...any) string { return v.r.linkWith(pairs...) }

// Field is what was typed into a field of the form that has just failed, or else initial.
func (v view) Field(name string, initial any) string {
	if v.r.http.PostForm.Has(name) {
		return v.r.field(name)
	}
	return fmt.Sprint(initial)
}

// render answers with a page. It writes nothing if the template fails.
func (r *request) render(p page) error {
	t, err := parsed(p.Template, r.console.ReadOnly)
	var body bytes.Buffer
	if err == nil {
		err = t.ExecuteTemplate(&body, "layout", view{p, r})
	}
	if err != nil {
		r.console.Logger.Error("the console cannot render a page", "page", p.Template, "error", err)
		return &problem{Status: http.StatusInternalServerError, Title: "The page cannot be shown", Text: err.Error()}
	}
	markup := r.stampForms(body.Bytes())
	r.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	if r.problem != nil {
		r.w.WriteHeader(r.problem.Status)
	}
	_, _ = r.w.Write(markup) // fails only if the browser has gone
	return nil
}

// postedForm matches only a template's own markup, because all other text is escaped.
var postedForm = lazy.Regexp(`<form [^>]*method="post"[^>]*>`)

// stampForms adds pageField and seenField to every form that is posted, so that no template can forget them.
func (r *request) stampForms(markup []byte) []byte {
	if r.client == nil || r.console.ReadOnly {
		return markup
	}
	// A refresh repeats the id of the browser's latest page, or every part with a form would count as changed.
	var previous string
	if r.fromScript() {
		previous = r.cookie("page")
	}
	id := r.console.submissions.pageID(previous)
	if id != previous {
		r.setCookie("page", id, 0)
	}
	const hidden = `<input type="hidden" name="%s" value="%s">`
	fields := fmt.Appendf(nil, hidden, pageField, template.HTMLEscapeString(id))
	for _, note := range r.seen {
		fields = fmt.Appendf(fields, hidden, seenField, note)
	}
	return postedForm().ReplaceAllFunc(markup, func(tag []byte) []byte { return slices.Concat(tag, fields) })
}

var templates sync.Map // templateKey → *template.Template

type templateKey struct {
	name     string
	readOnly bool
}

func parsed(name string, readOnly bool) (*template.Template, error) {
	key := templateKey{name, readOnly}
	if t, ok := templates.Load(key); ok {
		return t.(*template.Template), nil
	}
	funcs := templateFuncs()
	if readOnly {
		funcs["advise"] = links(nil).advise
	}
	t, err := template.New(name).Funcs(funcs).
		ParseFS(files, "templates/shared/*.html", "templates/"+name+".html")
	if err == nil {
		templates.Store(key, t)
	}
	return t, err
}

// assetVersion is part of the assets' URLs, so that browsers may cache them for good.
var assetVersion = sync.OnceValue(func() string {
	hash := sha256.New()
	names, _ := fs.Glob(files, "assets/*") // embedded files cannot fail
	for _, name := range names {
		content, _ := files.ReadFile(name)
		hash.Write(content)
	}
	return hex.EncodeToString(hash.Sum(nil)[:6])
})

func assetURL(name string) string { return link(Prefix+"assets/"+name, "v", assetVersion()) }

func serveAsset(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Get("v") == assetVersion() {
		w.Header().Set("Cache-Control", "max-age=31536000, immutable")
	}
	http.ServeFileFS(w, r, files, "assets/"+r.PathValue("name"))
}
