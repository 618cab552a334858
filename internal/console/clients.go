package console

import (
	"errors"
	"slices"
	"strings"

	"ottla/internal/admin/usageadmin"
)

func clientRoutes() []route { return []route{get(Prefix+"clients", listClients)} }

// loadColumn is a column of ottla top.
type loadColumn struct {
	usageadmin.Column
	Name string // for the parameter "sort"
}

// loadViews are the tabs of the page: a label, and the value of the parameter "by".
var loadViews = [][2]string{
	{"Clients", ""}, {"Users", "user"}, {"Client ids", "client-id"}, {"Addresses", "address"}, {"Topics", "topic"},
}

// listClients shows what ottla top does.
func listClients(r *request) error {
	u, err := usageadmin.Read(r.ctx, r.client)
	if err != nil && !errors.Is(err, usageadmin.ErrNoAnswer) { // then the gaps say why
		return err
	}
	by := r.arg("by")
	var rows []usageadmin.Row
	shown := usageadmin.ClientColumns
	if by == "topic" {
		u.ReadSizes(r.ctx, r.client)
		rows, shown = u.Topics(), usageadmin.TopicColumns
	} else {
		rows = u.Clients(by)
	}
	search := strings.ToLower(strings.TrimSpace(r.arg("q")))
	matches := func(name string) bool { return strings.Contains(strings.ToLower(name), search) }
	rows = slices.DeleteFunc(rows, func(row usageadmin.Row) bool {
		names := slices.Concat(row.Users, row.ClientIDs, row.Addresses, []string{row.Topic, row.Software})
		return !slices.ContainsFunc(names, matches)
	})
	heads, keys := loadColumns(usageadmin.InUse(shown, rows))
	var tabs []tab
	for _, view := range loadViews {
		tabs = append(tabs, tab{view[0], r.linkWith("by", view[1], "sort", "", "page", "", "q", ""), by == view[1]})
	}
	return r.render(page{
		Template: "clients", Section: "clients", Title: "Clients", Tabs: tabs,
		Subtitle: "Who has loaded the cluster in the last 10 to 15 seconds. Clients that have left stay for a minute.",
		Data: struct {
			listing[usageadmin.Row]
			Columns     []loadColumn
			Notes, Gaps []string
		}{paged(r, sorted(r, rows, keys)), heads, u.Notes(), u.Gaps},
	})
}

// Of returns the text of a row's cell.
func (c loadColumn) Of(row usageadmin.Row) string { return c.Text(&row) }

func loadColumns(shown []usageadmin.Column) (heads []loadColumn, keys columns[usageadmin.Row]) {
	keys = columns[usageadmin.Row]{}
	for _, c := range shown {
		name, _, _ := strings.Cut(strings.ReplaceAll(strings.ToLower(c.Title), " ", "-"), "/")
		heads = append(heads, loadColumn{c, name})
		keys[name] = func(row usageadmin.Row) sortKey {
			if c.Value != nil {
				return byNumber(c.Value(&row))
			}
			return byText(c.Text(&row))
		}
	}
	return heads, keys
}
