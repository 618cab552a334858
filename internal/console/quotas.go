package console

import (
	"math"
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
	{"producer_byte_rate", "Produce", "Bytes per second, per broker", false},
	{"consumer_byte_rate", "Fetch", "Bytes per second, per broker", false},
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

// findQuotas returns the quotas of the entity in the query.
func (r *request) findQuotas() (*quotaRow, error) {
	rows, err := r.quotaRows()
	if err != nil {
		return nil, err
	}
	wanted := "/console/quota?" + entityQuery(r.entityArg())
	if at := slices.IndexFunc(rows, func(row *quotaRow) bool { return row.Edit == wanted }); at >= 0 {
		return rows[at], nil
	}
	return nil, notFound("%s has no quotas.", protocol.Printable(accessadmin.FormatEntity(r.entityArg())))
}

// showQuotaForm edits the quotas of the entity in the query, or without one adds some.
func showQuotaForm(r *request) error {
	type field struct {
		quotaKind
		Value string
	}
	row, title := &quotaRow{}, "Add quota"
	if entity := r.entityArg(); len(entity) > 0 {
		var err error
		if row, err = r.findQuotas(); err != nil {
			return err
		}
		title = "Quotas of " + protocol.Printable(accessadmin.FormatEntity(entity))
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
		switch value, err := strconv.ParseFloat(text, 64); {
		case text == "" && editing && r.http.PostForm.Has(kind.Key):
			ops = append(ops, kadm.AlterClientQuotaOp{Key: kind.Key, Remove: true})
		case text == "":
		case err != nil || !(value > 0) || math.IsInf(value, 0):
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
	if err := accessadmin.AlterQuotas(r.ctx, r.client, entity, ops); err != nil {
		return err
	}
	return r.done("/console/quotas", "Saved the quotas of %s.%s", protocol.Printable(accessadmin.FormatEntity(entity)),
		warningText(warnings))
}

func deleteQuota(r *request) error {
	row, err := r.findQuotas()
	if err != nil {
		return err
	}
	name := protocol.Printable(accessadmin.FormatEntity(row.Entity))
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
