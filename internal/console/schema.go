package console

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strings"
	"time"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
)

const maxShownReferrers = 20

var errNoSubject = badInput("Give the name of a subject.")

// subjectHistory is the versions of a subject, in ascending order.
type subjectHistory struct {
	Name      string
	All, Live []int32 // All has at least one, and includes the soft-deleted ones
}

// Deleted reports whether a version is soft-deleted.
func (h subjectHistory) Deleted(version int32) bool {
	_, live := slices.BinarySearch(h.Live, version)
	return !live
}

// Latest prefers a version that is not deleted.
func (h subjectHistory) Latest() int32 {
	if len(h.Live) > 0 {
		return slices.Max(h.Live)
	}
	return slices.Max(h.All)
}

// before returns the previous version, or else the first.
func (h subjectHistory) before(version int32) int32 {
	return h.All[max(0, slices.Index(h.All, version)-1)]
}

// readSubject returns the subject that the parameter "name" names.
func (r *request) readSubject(registry client.Client) (h subjectHistory, err error) {
	if h.Name = r.arg("name"); h.Name == "" {
		return h, errNoSubject
	}
	if h.All, err = registry.Versions(r.ctx, h.Name, true); len(h.All) == 0 {
		return h, cmp.Or(registryError("list the versions", err), notFound("There is no subject %q.", h.Name))
	}
	if h.Live, err = registry.Versions(r.ctx, h.Name, false); api.CodeOf(err) == api.SubjectNotFound {
		err = nil // all versions are soft-deleted
	}
	slices.Sort(h.All)
	slices.Sort(h.Live)
	return h, registryError("list the versions", err)
}

// readVersion returns the version that a parameter names, or else fallback.
func (r *request) readVersion(registry client.Client, parameter string, fallback int32) (api.Schema, error) {
	version, err := parseVersion(r.arg(parameter), fallback)
	if err != nil {
		return api.Schema{}, err
	}
	s, err := registry.Version(r.ctx, r.arg("name"), version)
	return s, registryError("read the schema", err)
}

func parseVersion(text string, fallback int32) (int32, error) {
	if text == "" {
		return fallback, nil
	}
	n, err := parseInt("The version", text, 1, math.MaxInt32)
	return int32(n), err
}

// subjectPage is a tab of a subject. data must embed the subjectHistory.
func subjectPage(template, name string, data any) page {
	return page{
		Template: template, Section: "schemas", Title: name, Crumbs: []crumb{{"Schemas", schemasPath}}, Data: data,
		Tabs: []tab{
			{"Schema", link(schemaPath, "name", name), template == "schema"},
			{"Compare versions", link(schemaPath+"/diff", "name", name), template == "schema_diff"},
		},
	}
}

// schemaDetails is the page of one version.
type schemaDetails struct {
	subjectHistory
	Schema          api.Schema
	Level, OwnLevel api.Level // in force, and set for the subject itself
	Referrers       []api.SubjectVersion
	OtherReferrers  int // schemas that are not listed
}

func (d *schemaDetails) Format() string        { return schemaTypeLabel(d.Schema.Type) }
func (d *schemaDetails) Registered() time.Time { return time.UnixMilli(d.Schema.TimestampMs) }
func (d *schemaDetails) Text() content         { return contentOf("schema", []byte(d.Schema.Text), "") }

// Contract shows the metadata and the rules.
func (d *schemaDetails) Contract() (content, error) {
	text, err := json.Marshal(map[string]any{"metadata": d.Schema.Metadata, "ruleSet": d.Schema.RuleSet})
	return contentOf("contract", text, ""), err
}

func showSchema(r *request) (err error) {
	registry, d := r.registry(), &schemaDetails{}
	if d.subjectHistory, err = r.readSubject(registry); err != nil {
		return err
	}
	if d.Schema, err = r.readVersion(registry, "version", d.Latest()); err != nil {
		return err
	}
	config, err := registry.Config(r.ctx, d.Name, true)
	own, ownErr := registry.Config(r.ctx, d.Name, false)
	d.Level, d.OwnLevel = config.Level, own.Level
	if err := cmp.Or(err, ownErr, r.readReferrers(registry, d)); err != nil {
		return registryError("describe the subject", err)
	}
	if err := r.observe(levelSubject(d.Name, own.Level, nil)); err != nil {
		return err
	}
	return r.render(subjectPage("schema", d.Name, d))
}

func (r *request) readReferrers(registry client.Client, d *schemaDetails) error {
	if d.Deleted(d.Schema.Version) {
		return nil // a version with referrers cannot be deleted
	}
	ids, err := registry.ReferencedBy(r.ctx, d.Name, d.Schema.Version)
	d.OtherReferrers = len(ids)
	for _, id := range ids[:min(len(ids), maxShownReferrers)] {
		switch uses, err := registry.UsesOf(r.ctx, id, d.Name); {
		case err == nil:
			d.Referrers = append(d.Referrers, uses[:min(len(uses), maxShownReferrers)]...)
			d.OtherReferrers--
		case api.CodeOf(err) != api.Forbidden && api.CodeOf(err) != api.SchemaNotFound:
			return err
		}
	}
	return err
}

// indentedSchema lays out a schema that is JSON, if that changes nothing but white space.
func indentedSchema(text string) string {
	var out strings.Builder
	if b := []byte(text); json.Valid(b) && visible(b) == text {
		for _, token := range indentJSON(b) {
			out.WriteString(token.Text)
		}
	}
	return cmp.Or(out.String(), text)
}
