// Package finding has the table of all that health can report, and turns what nodes raise into the list that an
// operator reads.
//
// A node keeps no list of findings. Whenever a client or a scrape asks, its parts raise what holds at that moment,
// so a finding ends with its cause. Only a past event needs more: a time limit, or a dismissal.
//
//	kind.go     what a row of the table says
//	kinds_*.go  the table
//	raised.go   a finding as a node raises it
//	list.go     dismissing, merging, ordering and wording
package finding

import (
	"slices"
	"strings"

	"ottla/internal/base/remedy"
)

// Severity says how urgent a finding is. It is a label of ottla_health_findings, and the status in `ottla doctor`.
type Severity string

// The severities.
const (
	Problem Severity = "problem" // something does not work
	Warning Severity = "warning" // the cluster works, but is degraded or will fail
	Notice  Severity = "notice"  // worth a look, at any time
)

// Kind is the name of a row. Names are part of the JSON output and of the metrics, and never change their meaning.
type Kind string

// Row describes a kind. Meaning and Ends are Markdown for docs/reference/health.md.
type Row struct {
	Kind     Kind
	Severity Severity
	// Passes says that the finding does not fail `ottla cluster health --check`.
	Passes bool
	// Mild is the severity during a grace period or in a harmless form, in which the finding passes. The default
	// is Notice.
	Mild Severity
	// SetUp marks advice about the set-up. Only `ottla doctor` shows it.
	SetUp bool
	// Caveat takes the place of "all is well" while a finding of the kind passes.
	Caveat string

	Meaning string
	// Advice ends the message, unless the cause has its own. {node} and {name} stand for the finding's values,
	// and {remedy} for Remedy, whose subject is the finding's name, or else its node.
	Advice string
	Remedy remedy.Action
	Ends   string

	area *area
}

// area is a part of the table. Findings are listed by area, and within one in the order of its rows.
type area struct {
	title string
	rows  []*Row
}

var (
	cluster = &area{title: "Nodes and partitions"}
	service = &area{title: "Groups, queues and clients"}
	storage = &area{title: "The object store, the backup and tables"}
	mirrors = &area{title: "Mirrors"}
	upkeep  = &area{title: "Recovery, the trash and upgrades"}
	areas   = []*area{cluster, service, storage, mirrors, upkeep}

	rows = map[Kind]*Row{}
)

func (a *area) add(name Kind, r Row) Kind {
	r.Kind, r.area, r.Advice = name, a, strings.Replace(r.Advice, "{remedy}", string(r.Remedy), 1)
	a.rows, rows[name] = append(a.rows, &r), &r
	return name
}

// Rows returns the table in its order.
func Rows() (all []Row) {
	for _, a := range areas {
		for _, r := range a.rows {
			all = append(all, *r)
		}
	}
	return all
}

// Area returns the title of the row's part of the table.
func (r Row) Area() string { return r.area.title }

// Row returns the kind's row. A kind of a newer release is a notice without advice, which comes last.
func (k Kind) Row() Row {
	if r := rows[k]; r != nil {
		return *r
	}
	return Row{Kind: k, Severity: Notice, Passes: true, area: upkeep}
}

// IsKnown reports whether the table has the kind.
func (k Kind) IsKnown() bool { return rows[k] != nil }

// IsAboutStorage reports whether the kind concerns the object store, the backup or tables.
func (k Kind) IsAboutStorage() bool { return k.Row().area == storage }

func (k Kind) rank() int {
	const rowsPerArea = 1000
	a := k.Row().area
	within := slices.Index(a.rows, rows[k])
	if within < 0 {
		within = len(a.rows)
	}
	return slices.Index(areas, a)*rowsPerArea + within
}
