package console

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/admin"
	"ottla/internal/admin/accessadmin"
	"ottla/protocol"
)

func quotaRoutes() []route {
	return []route{
		get("/console/quotas", listQuotas),
		get("/console/quota", showQuotaForm),
		post("/console/quota", saveQuota, showQuotaForm),
		post("/console/quota/delete", deleteQuota, nil),
	}
}

// quotaKind is one of Kafka's quotas.
type quotaKind struct {
	Key, Label, Unit string
	OfAddress        bool // an address has only this one, and no other entity has it
}

var quotaKinds = []quotaKind{
	{"producer_byte_rate", "Produce", "Bytes per second, per broker, such as 10MB", false},
	{"consumer_byte_rate", "Fetch", "Bytes per second, per broker, such as 10MB", false},
	{"request_percentage", "Request time", "Percent of one thread, per broker", false},
	{"controller_mutation_rate", "Partition changes", "Created or deleted per second", false},
	{"connection_creation_rate", "New connections", "Per second, per broker; only for an address", true},
}

var entityTypes = []string{"user", "client-id", "ip"}

// entityQuery names an entity in a URL: user=alice&default=client-id.
func entityQuery(entity kadm.ClientQuotaEntity) string {
	query := url.Values{}
	for _, c := range entity {
		if c.Name == nil {
			query.Add("default", c.Type)
		} else {
			query.Set(c.Type, *c.Name)
		}
	}
	return query.Encode()
}

// entityArg is the inverse of entityQuery. The entity is empty if the query names none.
func (r *request) entityArg() (entity kadm.ClientQuotaEntity) {
	for _, kind := range entityTypes {
		if r.query.Has(kind) {
			entity = append(entity, kadm.ClientQuotaEntityComponent{Type: kind, Name: new(r.arg(kind))})
		} else if slices.Contains(r.query["default"], kind) {
			entity = append(entity, kadm.ClientQuotaEntityComponent{Type: kind})
		}
	}
	return entity
}

// quotaRow is the quotas of one entity.
type quotaRow struct {
	Entity       kadm.ClientQuotaEntity
	Values       map[string]float64
	Edit, Delete string // URLs
}

func (r *request) quotaRows() ([]*quotaRow, error) {
	quotas, err := accessadmin.ListQuotas(r.ctx, r.client)
	var rows []*quotaRow
	byQuery := map[string]*quotaRow{}
	for _, q := range quotas {
		admin.Sort(q.Entity, func(a, b kadm.ClientQuotaEntityComponent) int {
			return slices.Index(entityTypes, a.Type) - slices.Index(entityTypes, b.Type)
		})
		query := entityQuery(q.Entity)
		if byQuery[query] == nil {
			byQuery[query] = &quotaRow{q.Entity, map[string]float64{},
				"/console/quota?" + query, "/console/quota/delete?" + query}
			rows = append(rows, byQuery[query])
		}
		byQuery[query].Values[q.Key] = q.Value
	}
	return rows, err
}

func listQuotas(r *request) error {
	rows, err := r.quotaRows()
	if err != nil {
		return err
	}
	found := slices.DeleteFunc(rows, func(row *quotaRow) bool { return !r.matches(accessadmin.FormatEntity(row.Entity)) })
	found = sorted(r, found, quotaColumns())
	return r.render(page{Template: "quotas", Section: "quotas", Title: "Quotas", Data: paged(r, found)})
}

func entityName(entity kadm.ClientQuotaEntity) string {
	return protocol.Printable(accessadmin.FormatEntity(entity))
}

// findQuotas returns the quotas of an entity. They have no Values if it has none.
func (r *request) findQuotas(entity kadm.ClientQuotaEntity) (quotaRow, error) {
	rows, err := r.quotaRows()
	wanted := "/console/quota?" + entityQuery(entity)
	if at := slices.IndexFunc(rows, func(row *quotaRow) bool { return row.Edit == wanted }); at >= 0 {
		return *rows[at], err
	}
	return quotaRow{Entity: entity}, err
}

// quotasArg returns the quotas of the entity in the query, which must have some.
func (r *request) quotasArg() (quotaRow, error) {
	row, err := r.findQuotas(r.entityArg())
	if err == nil && len(row.Values) == 0 {
		err = notFound("%s has no quotas.", entityName(row.Entity))
	}
	return row, err
}

// showQuotaForm edits the quotas of the entity in the query, or without one adds some.
func showQuotaForm(r *request) error {
	type field struct {
		quotaKind
		Value string
	}
	row, title := quotaRow{}, "Add quota"
	if entity := r.entityArg(); len(entity) > 0 {
		var err error
		if row, err = r.quotasArg(); err != nil {
			return err
		}
		title = "Quotas of " + entityName(entity)
	}
	var fields []field
	for _, kind := range quotaKinds {
		f := field{quotaKind: kind}
		if value, set := row.Values[kind.Key]; set {
			f.Value = strconv.FormatFloat(value, 'f', -1, 64)
		}
		if len(row.Entity) == 0 || kind.OfAddress == (row.Entity[0].Type == "ip") {
			fields = append(fields, f)
		}
	}
	return r.render(page{Template: "quota_form", Section: "quotas", Title: title,
		Crumbs: []crumb{{"Quotas", "/console/quotas"}},
		Data: struct {
			New    bool
			Fields []field
		}{len(row.Entity) == 0, fields}})
}

// saveQuota sets the filled-in quotas. For an entity that was being edited it also removes the others.
func saveQuota(r *request) error {
	entity := r.entityArg()
	editing := len(entity) > 0
	if !editing {
		for kind := range strings.SplitSeq(r.field("entity"), "+") {
			c := kadm.ClientQuotaEntityComponent{Type: kind}
			if name := strings.TrimSpace(r.field(kind)); name != "" {
				c.Name = &name
			}
			entity = append(entity, c)
		}
		for _, kind := range entityTypes {
			// Ignoring the name would give the quota to everybody of the chosen type.
			if r.field(kind) != "" && !slices.Contains(strings.Split(r.field("entity"), "+"), kind) {
				return badInput("You named a %s, but the quota applies to something else. Change one of the two.", kind)
			}
		}
	}
	var ops []kadm.AlterClientQuotaOp
	for _, kind := range quotaKinds {
		text := strings.TrimSpace(r.field(kind.Key))
		switch value, err := accessadmin.ParseQuota(kind.Key, text); {
		case text == "" && editing && r.http.PostForm.Has(kind.Key):
			ops = append(ops, kadm.AlterClientQuotaOp{Key: kind.Key, Remove: true})
		case text == "":
		case err != nil || !(value > 0):
			return badInput("%s must be a number greater than 0.", kind.Label)
		default:
			ops = append(ops, kadm.AlterClientQuotaOp{Key: kind.Key, Value: value})
		}
	}
	if len(ops) == 0 {
		return badInput("Fill in at least one limit.")
	}
	warnings, err := accessadmin.CheckEntity(entity)
	if err != nil {
		return badInput("%s.", asSentence(err.Error()))
	}
	if !editing {
		if err := r.confirmNewQuotas(entity, ops); err != nil {
			return err
		}
	}
	if err := accessadmin.AlterQuotas(r.ctx, r.client, entity, ops); err != nil {
		return err
	}
	return r.done("/console/quotas", "Saved the quotas of %s.%s", entityName(entity), warningText(warnings))
}

// confirmNewQuotas asks if the quotas would limit everyone, or replace some that the form has not shown.
func (r *request) confirmNewQuotas(entity kadm.ClientQuotaEntity, ops []kadm.AlterClientQuotaOp) error {
	present, err := r.findQuotas(entity)
	if err != nil {
		return err
	}
	if err := r.observe(subject{change: quotasChange(entity), state: present.Values}); err != nil {
		return err
	}
	question := confirmation{
		Section: "quotas", Title: "Set the quotas of " + entityName(entity) + "?", Button: "Set quotas",
		Cancel: "/console/quotas",
	}
	if !slices.ContainsFunc(entity, func(c kadm.ClientQuotaEntityComponent) bool { return c.Name != nil }) {
		question.Title = "Limit every " + strings.ReplaceAll(r.field("entity"), "+", " and ") + "?"
		question.Text = "You gave no name, so this is the default for all that have no quota of their own."
	}
	for _, op := range ops {
		line := op.Key + " becomes " + formatQuota(op.Key, op.Value)
		if old, replaces := present.Values[op.Key]; replaces && old != op.Value {
			line += " instead of " + formatQuota(op.Key, old)
			question.Text = cmp.Or(question.Text, "This replaces a quota that exists.")
		}
		question.Details = append(question.Details, line)
	}
	if question.Text == "" {
		return nil
	}
	return r.confirm(question)
}

func quotasChange(entity kadm.ClientQuotaEntity) string {
	return "The quotas of " + entityName(entity) + " have changed"
}

func formatQuota(key string, value float64) string {
	if strings.HasSuffix(key, "_byte_rate") {
		return formatBytes(value) + "/s"
	}
	return strconv.FormatFloat(value, 'f', -1, 64)
}

func deleteQuota(r *request) error {
	row, err := r.quotasArg()
	if err != nil {
		return err
	}
	name := entityName(row.Entity)
	err = r.confirm(confirmation{
		Section: "quotas", Title: "Delete the quotas of " + name + "?", Button: "Delete quotas", Cancel: "/console/quotas",
		Text: "Its clients fall back to a default quota, or have no limit if there is none.",
	})
	if err != nil {
		return err
	}
	var ops []kadm.AlterClientQuotaOp
	for key := range row.Values {
		ops = append(ops, kadm.AlterClientQuotaOp{Key: key, Remove: true})
	}
	if err := accessadmin.AlterQuotas(r.ctx, r.client, row.Entity, ops); err != nil {
		return err
	}
	return r.done("/console/quotas", "Deleted the quotas of %s.", name)
}
