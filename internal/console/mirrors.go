package console

import (
	"cmp"
	"slices"
	"time"

	"ottla/internal/admin"
	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/meta/mirror/wording"
)

const mirrorsPath = Prefix + "mirrors"

func mirrorRoutes() []route {
	return []route{get(mirrorsPath, listMirrors), get(Prefix+"mirror", showMirror)}
}

// copyProgress is the argument of the templates in shared/mirror.html, for a mirror or one of its topics.
type copyProgress struct {
	api.Lag
	Copies                    bool // something is not promoted
	Stopped, Troubled, Forced bool
}

func newCopyProgress(lag api.Lag, topics ...api.Topic) copyProgress {
	p := copyProgress{Lag: lag}
	for _, t := range topics {
		p.Copies = p.Copies || t.State != state.Promoted
		p.Stopped = p.Stopped || wording.IsStopped(t)
		p.Troubled = p.Troubled || len(t.Problems) > 0
		p.Forced = p.Forced || t.Forced
	}
	switch {
	case !p.Copies:
		p.Lag = api.Lag{LagRecords: api.Unknown, LagMs: api.Unknown}
	case !p.CaughtUp && p.LagRecords == 0: // level with the last answer of a source that is silent
		p.LagRecords = api.Unknown
	}
	return p
}

// Percent is the share of the source's records that is here, or api.Unknown.
func (p copyProgress) Percent() int64 {
	switch {
	case p.CaughtUp:
		return 100
	case p.LagRecords < 0 || p.SourceRecords < p.LagRecords:
		return api.Unknown
	}
	return (p.SourceRecords - p.LagRecords) * 100 / p.SourceRecords
}

// LagTime is negative if it is not known.
func (p copyProgress) LagTime() time.Duration { return time.Duration(p.LagMs) * time.Millisecond }

// TimeLeft is 0 if there is no estimate.
func (p copyProgress) TimeLeft() time.Duration {
	if p.CaughtUp || p.RemainingMs <= 0 {
		return 0
	}
	return max(time.Duration(p.RemainingMs)*time.Millisecond, time.Second)
}

// urgency puts first what most needs attention.
func (p copyProgress) urgency() sortKey {
	return byFirst(p.Stopped, p.Troubled, p.Copies && !p.CaughtUp, p.Copies)
}

// copyRow is a mirror, or one of its topics, in a list.
type copyRow struct {
	Name     string
	State    state.Phase
	Parts    int // a mirror's topics, or a topic's partitions
	Source   []string
	Progress copyProgress
}

func mirrorRow(m *api.Mirror) copyRow {
	row := copyRow{m.Name, m.State, len(m.Topics), m.Source, newCopyProgress(m.Lag, m.Topics...)}
	row.Progress.Troubled = row.Progress.Troubled || len(m.Problems) > 0
	return row
}

func copyColumns() columns[copyRow] {
	return columns[copyRow]{
		"name":     func(c copyRow) sortKey { return byText(c.Name) },
		"state":    func(c copyRow) sortKey { return byText(string(c.State)) },
		"size":     func(c copyRow) sortKey { return byNumber(c.Parts) },
		"lag":      func(c copyRow) sortKey { return byNumber(c.Progress.LagRecords) },
		"lag-time": func(c copyRow) sortKey { return byNumber(c.Progress.LagMs) },
		"progress": func(c copyRow) sortKey { return c.Progress.urgency() },
	}
}

func mirrorGroupColumns() columns[api.Group] {
	return columns[api.Group]{
		"group":   func(g api.Group) sortKey { return byText(g.Name) },
		"offsets": func(g api.Group) sortKey { return byText(string(g.State)) },
		"active":  func(g api.Group) sortKey { return byFirst(g.ActiveOnSource) },
		"as-of":   func(g api.Group) sortKey { return byNumber(g.CopiedMs).onlyIf(g.CopiedMs > 0) },
	}
}

func listMirrors(r *request) error {
	resp, err := mirroradmin.AskMirror(r.ctx, r.client, api.Request{Op: api.Describe})
	if err != nil {
		return err
	}
	var rows []copyRow
	for i := range resp.Mirrors {
		rows = append(rows, mirrorRow(&resp.Mirrors[i]))
	}
	return r.render(page{
		Template: "mirrors", Section: "mirrors", Title: "Mirrors", Data: sorted(r, rows, copyColumns()),
	})
}

func showMirror(r *request) error {
	if r.arg("name") == "" { // which would ask for all
		return notFound("The address names no mirror.")
	}
	m, err := mirroradmin.DescribeMirror(r.ctx, r.client, api.Request{Mirror: r.arg("name")})
	if err != nil {
		return err
	}
	return r.render(mirrorPage(r, m))
}

// mirrorDetails is the data of a mirror's page.
type mirrorDetails struct {
	Mirror   *api.Mirror
	Progress copyProgress
	NextStep string
	Topics   listing[copyRow]
	Groups   listing[api.Group]

	Problems, Blockers, Warnings, Users shortList
}

// Time converts the timestamps of a status.
func (mirrorDetails) Time(ms int64) time.Time { return time.UnixMilli(ms) }

// shortList is the beginning of a list, and the number of its other entries.
type shortList struct {
	Shown []string
	More  int
}

func firstOf(all []string, most int) shortList {
	shown := min(len(all), most)
	return shortList{all[:shown], len(all) - shown}
}

func mirrorPage(r *request, m *api.Mirror) page {
	const findings = 10
	d := mirrorDetails{
		Mirror: m, Progress: mirrorRow(m).Progress, NextStep: mirroradmin.NextMirrorStep(m, nil),
		Topics:   paged(r, sorted(r, mirrorTopicRows(r, m), copyColumns())),
		Problems: firstOf(mirroradmin.MirrorProblems(m), findings), Blockers: firstOf(mirroradmin.MirrorBlockers(m), findings),
		Warnings: firstOf(wording.FindingTexts(m.Warnings), findings), Users: firstOf(m.UsersToCreate, pageSize),
	}
	groups := slices.DeleteFunc(slices.Clone(m.Groups), func(g api.Group) bool { return !r.matches(g.Name) })
	d.Groups.Rows, d.Groups.Pager = paginateBy(r, "groups-page", sorted(r, groups, mirrorGroupColumns()))
	return page{Template: "mirror", Section: "mirrors", Title: m.Name, Crumbs: []crumb{{"Mirrors", mirrorsPath}}, Data: d}
}

func mirrorTopicRows(r *request, m *api.Mirror) (rows []copyRow) {
	for _, t := range m.Topics {
		if r.matches(t.Name) {
			rows = append(rows,
				copyRow{Name: t.Name, State: t.State, Parts: t.PartitionCount, Progress: newCopyProgress(t.Lag, t)})
		}
	}
	admin.SortStable(rows, func(a, b copyRow) int {
		return cmp.Compare(a.Progress.urgency().number, b.Progress.urgency().number)
	})
	return rows
}
