package finding

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/base/phrase"
	"ottla/internal/base/remedy"
)

// Finding is one problem in a cluster, or one operation in progress. Its JSON form is the output of
// `ottla cluster health`.
type Finding struct {
	Kind       Kind     `json:"kind"`
	Severity   Severity `json:"severity"`
	Node       int32    `json:"node"` // NoNode: none in particular
	Partitions []string `json:"partitions"`
	// SecondsLeft estimates the time to recovery at the current rate; nil if there is no estimate.
	SecondsLeft *float64 `json:"seconds_left"`
	// Message states the fact, its consequence and the next step.
	Message string `json:"says"`
	// Notice marks a finding that does not make the cluster unhealthy.
	Notice bool `json:"notice,omitempty"`

	SetUp    bool            `json:"-"` // see Row
	Events   []string        `json:"-"` // to dismiss; see Raised.Event
	Remedies []remedy.Remedy `json:"-"` // that Message may show
}

// Problems counts the findings that make the cluster unhealthy.
func Problems(findings []Finding) (n int) {
	for _, f := range findings {
		if !f.Notice {
			n++
		}
	}
	return n
}

// Caveat says why not all is well although no finding is a problem, or returns "".
func Caveat(findings []Finding) string {
	for _, f := range findings {
		if caveat := f.Kind.Row().Caveat; caveat != "" {
			return caveat
		}
	}
	return ""
}

// WithoutSetUp removes the advice about the set-up.
func WithoutSetUp(findings []Finding) []Finding {
	return slices.DeleteFunc(findings, func(f Finding) bool { return f.SetUp })
}

// maxDismissed keeps the config of dismissed events within the 32 KiB that a value may have.
const maxDismissed = 2000

// Dismiss returns the value of marker.Dismissed with further events. The oldest make way for them.
func Dismiss(dismissed string, events []string) string {
	all := append(splitEvents(dismissed), events...)
	return strings.Join(all[max(0, len(all)-maxDismissed):], ",")
}

func splitEvents(dismissed string) []string {
	return strings.FieldsFunc(dismissed, func(c rune) bool { return c == ',' || c == ' ' })
}

// List returns one finding for each cause, however many nodes have raised it: first the problems, in the order of
// the table, and then the notices. dismissed is the value of marker.Dismissed.
func List(raised []Raised, dismissed string) []Finding {
	hidden := splitEvents(dismissed)
	var groups []*group
	byCause := map[cause]*group{}
	for _, r := range raised {
		if r.Event != "" && slices.Contains(hidden, r.Event) {
			continue
		}
		c := causeOf(r)
		if byCause[c] == nil {
			byCause[c] = &group{first: r}
			groups = append(groups, byCause[c])
		}
		byCause[c].add(r)
	}
	var findings []Finding
	for _, g := range groups {
		findings = append(findings, g.finding())
	}
	slices.SortStableFunc(findings, func(a, b Finding) int {
		switch {
		case a.Notice == b.Notice:
			return cmp.Compare(a.Kind.rank(), b.Kind.rank())
		case a.Notice:
			return 1
		}
		return -1
	})
	return findings
}

// cause is what the findings of one group have in common.
type cause struct {
	kind         Kind
	passes       bool
	fact, advice string
}

func causeOf(r Raised) cause { return cause{r.Kind, r.Passes, r.Fact, r.Advice} }

// group collects the findings of one cause.
type group struct {
	first                      Raised
	nodes                      []int32
	partitions, tables, events []string
	detail                     string
}

func (g *group) add(r Raised) {
	if !slices.Contains(g.nodes, r.Node) {
		g.nodes = append(g.nodes, r.Node)
	}
	if r.Event != "" && !slices.Contains(g.events, r.Event) {
		g.events = append(g.events, r.Event)
	}
	g.partitions, g.tables = append(g.partitions, r.Partitions...), append(g.tables, r.Tables...)
	g.detail = cmp.Or(g.detail, r.Detail)
}

func (g *group) finding() Finding {
	r := g.first
	f := Finding{
		Kind: r.Kind, Severity: r.Severity, Notice: r.Passes, SetUp: r.SetUp, Events: g.events,
		Node: r.Node, Partitions: r.Partitions, SecondsLeft: r.SecondsLeft, Remedies: r.Remedies,
	}
	if action := r.Kind.Row().Remedy; action != "" {
		f.Remedies = append(f.Remedies, action.On(cmp.Or(r.Name, strconv.Itoa(int(r.Node)))))
	}
	sentences := []string{r.Fact}
	if r.Shared {
		f.Partitions = slices.Compact(slices.Sorted(slices.Values(g.partitions))) // replicas may report the same
		if len(g.nodes) > 1 {
			f.Node = NoNode
		}
		sentences[0] = g.subject(f.Partitions) + ": " + r.Fact
	}
	if g.detail != "" {
		sentences[0] += ": " + strings.TrimSuffix(g.detail, ".")
	}
	if r.Advice != "" {
		values := strings.NewReplacer("{node}", strconv.Itoa(int(r.Node)), "{name}", phrase.ShellName(r.Name))
		sentences = append(sentences, values.Replace(r.Advice))
	}
	if len(g.events) > 0 {
		sentences = append(sentences, "To dismiss this, run `ottla cluster dismiss "+string(r.Kind)+"`")
	}
	f.Message = strings.Join(sentences, ". ")
	return f
}

func (g *group) subject(partitions []string) string {
	nodes := phrase.NodeList(slices.Sorted(slices.Values(g.nodes)))
	switch {
	case len(partitions) > 0:
		return phrase.Abbreviate(partitions) + " on " + nodes
	case len(g.tables) > 0: // unsorted, so that the detail is about the first
		return phrase.TableList(g.tables) + " on " + nodes
	}
	return nodes
}
