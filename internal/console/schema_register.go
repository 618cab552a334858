package console

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"ottla/internal/admin/infer"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
)

// schemaForm is the form of a new schema: its initial values, and the result of a check.
type schemaForm struct {
	Type             schema.Type
	Text, References string
	Verdict          *api.Verdict
}

// showNewSchema starts from the latest version of the subject that the parameter "name" names, if any.
func showNewSchema(r *request) error {
	var form schemaForm
	if r.arg("name") != "" && r.http.Method == http.MethodGet {
		latest, err := r.registry().Version(r.ctx, r.arg("name"), api.Latest)
		if err != nil && api.CodeOf(err) != api.SubjectNotFound {
			return registryError("read the latest version", err)
		}
		form.Type, form.Text = latest.Type, indentedSchema(latest.Text)
		for _, ref := range latest.References {
			form.References += fmt.Sprintf("%s=%s:%d\n", ref.Name, ref.Subject, ref.Version)
		}
	}
	return r.renderSchemaForm(form)
}

func (r *request) renderSchemaForm(form schemaForm) error {
	p := page{Template: "schema_new", Section: "schemas", Title: "Register a schema", Data: form,
		Crumbs: []crumb{{"Schemas", schemasPath}}}
	if name := r.arg("name"); name != "" {
		p.Title, p.Crumbs = "New version", append(p.Crumbs, crumb{name, link(schemaPath, "name", name)})
	}
	if r.console.ReadOnly {
		p.Title = "Check a schema"
	}
	return r.render(p)
}

// proposeSchema shows a schema that fits a topic's values, in a form that registers it.
func proposeSchema(r *request, t *topicLayout) error {
	end, err := r.beginScan()
	if err != nil {
		return err
	}
	defer end()
	proposal, err := infer.Schema(r.ctx, r.client, r.registry(), t.Name, "value")
	if err == nil && len(proposal.References) > 0 { // the form has none
		proposal.Refusal = errors.New("the subject's schema has references, so use `ottla schema infer --register`")
	}
	if errors.Is(err, infer.ErrNoSample) || proposal.Refusal != nil {
		err = cmp.Or(err, proposal.Refusal)
		return &problem{Status: http.StatusConflict, Title: "No schema to propose", Text: asSentence(err.Error())}
	} else if err != nil {
		return err
	}
	proposal.Text = indentedSchema(proposal.Text)
	for i, note := range proposal.Notes {
		proposal.Notes[i] = visible([]byte(note))
	}
	r.readRemoteSizes(t.Partitions) // for the badges
	return r.render(topicPage(t, "topic_infer", topicTablePath, struct {
		infer.Proposal
		Topic *topicLayout
	}{proposal, t}))
}

func checkSchema(r *request) error {
	s, err := r.schemaOfForm()
	if err != nil {
		return err
	}
	return r.showVerdict(r.registry(), s, r.field("normalize") != "")
}

func registerSchema(r *request) error {
	s, err := r.schemaOfForm()
	if err != nil {
		return err
	}
	registry, normalize := r.registry(), r.field("normalize") != ""
	registered, err := registry.Register(r.ctx, s, normalize)
	if api.CodeOf(err) == api.Incompatible {
		r.problem = newProblem(http.StatusConflict, "The schema was not registered",
			"It breaks the subject’s compatibility level.", "")
		return r.showVerdict(registry, s, normalize)
	} else if err != nil {
		return registryError("register the schema", err)
	}
	if registered.Version == 0 { // not every registry tells
		return r.done(link(schemaPath, "name", s.Subject), "The schema is registered.")
	}
	return r.done(link(schemaPath, "name", s.Subject, "version", registered.Version),
		"The schema is registered as version %d.", registered.Version)
}

func (r *request) showVerdict(registry client.Client, s api.Schema, normalize bool) error {
	verdict, err := registry.Check(r.ctx, s, normalize)
	if err != nil {
		return registryError("check the schema", err)
	}
	verdict.Messages = client.Sentences(verdict.Messages)
	for i, m := range verdict.Messages {
		verdict.Messages[i] = visible([]byte(m))
	}
	return r.renderSchemaForm(schemaForm{Verdict: &verdict})
}

func (r *request) schemaOfForm() (api.Schema, error) {
	s := api.Schema{Subject: cmp.Or(r.arg("name"), strings.TrimSpace(r.field("subject")))}
	s.Type, s.Text = schema.Type(r.field("format")), r.textArea("schema")
	if s.Subject == "" {
		return s, errNoSubject
	}
	references, err := parseNameValueLines("References", r.field("references"))
	for _, pair := range references {
		colon := strings.LastIndex(pair[1], ":")
		version, err := parseVersion(pair[1][colon+1:], 0)
		if colon < 1 || version == 0 || err != nil {
			return s, badInput("The reference %q must have the form NAME=SUBJECT:VERSION.", pair[0])
		}
		subject := strings.TrimSpace(pair[1][:colon])
		s.References = append(s.References, api.Reference{Name: pair[0], Subject: subject, Version: version})
	}
	return s, err
}
