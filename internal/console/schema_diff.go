package console

import (
	"fmt"
	"slices"
	"strings"

	"ottla/internal/registry/api"
)

const (
	// maxDiffCells bounds the table of a comparison. Beyond it, the differing part counts as replaced.
	maxDiffCells = 4 << 20
	maxDiffLines = 5000
	diffContext  = 8 // unchanged lines around a change
)

// diffLine is a line of either text, or stands for several that are not shown.
type diffLine struct {
	Kind     string // "same", "removed", "added" or "folded"
	Old, New int    // line numbers; 0 in the text that lacks the line
	Text     string
}

// compareVersions reads the parameters from and to.
func compareVersions(r *request) error {
	registry := r.registry()
	h, err := r.readSubject(registry)
	if err != nil {
		return err
	}
	to, err := r.readVersion(registry, "to", h.Latest())
	if err != nil {
		return err
	}
	from, err := r.readVersion(registry, "from", h.before(to.Version))
	if err != nil {
		return err
	}
	return r.render(subjectPage("schema_diff", h.Name, struct {
		subjectHistory
		From, To int32
		Lines    []diffLine
	}{h, from.Version, to.Version, foldDiff(diffLines(comparedLines(from), comparedLines(to)))}))
}

func comparedLines(s api.Schema) []string {
	const maxLines = 50_000 // the last one holds the rest
	lines := strings.SplitN(visible([]byte(strings.TrimSpace(indentedSchema(s.Text)))), "\n", maxLines)
	for _, ref := range s.References {
		lines = append(lines, fmt.Sprintf("reference %q: version %d of %q", ref.Name, ref.Version, ref.Subject))
	}
	return lines
}

// diffLines returns all lines of both texts, with a longest common subsequence as "same".
func diffLines(a, b []string) (lines []diffLine) {
	head, endA, endB := 0, len(a), len(b)
	for head < min(endA, endB) && a[head] == b[head] {
		head++
	}
	for head < min(endA, endB) && a[endA-1] == b[endB-1] {
		endA, endB = endA-1, endB-1
	}
	common := commonLengths(a[head:endA], b[head:endB])
	for i, j := 0, 0; i < len(a) || j < len(b); {
		switch {
		case i >= endA && j >= endB, i < endA && j < endB && a[i] == b[j]:
			lines, i, j = append(lines, diffLine{"same", i + 1, j + 1, a[i]}), i+1, j+1
		case j == endB, i < endA && (common == nil || common[i+1-head][j-head] >= common[i-head][j+1-head]):
			lines, i = append(lines, diffLine{"removed", i + 1, 0, a[i]}), i+1
		default:
			lines, j = append(lines, diffLine{"added", 0, j + 1, b[j]}), j+1
		}
	}
	return lines
}

// commonLengths has at [i][j] the length of the longest common subsequence of a[i:] and b[j:]. It is nil
// beyond maxDiffCells.
func commonLengths(a, b []string) [][]uint16 {
	cells := (len(a) + 1) * (len(b) + 1)
	if cells > maxDiffCells {
		return nil
	}
	table := slices.Collect(slices.Chunk(make([]uint16, cells), len(b)+1))
	for i := range slices.Backward(a) {
		for j := range slices.Backward(b) {
			if table[i][j] = max(table[i+1][j], table[i][j+1]); a[i] == b[j] {
				table[i][j] = table[i+1][j+1] + 1
			}
		}
	}
	return table
}

// foldDiff leaves out the lines that are far from a change. It returns nil if nothing has changed.
func foldDiff(lines []diffLine) (shown []diffLine) {
	changed := func(l diffLine) bool { return l.Kind != "same" }
	if !slices.ContainsFunc(lines, changed) {
		return nil
	}
	var folded int64
	for i, line := range lines {
		switch {
		case len(shown) == maxDiffLines:
			return append(shown, diffLine{Kind: "folded", Text: "The rest is too long to show"})
		case slices.ContainsFunc(lines[max(0, i-diffContext):min(len(lines), i+diffContext+1)], changed):
			shown, folded = append(shown, line), 0
		default:
			if folded++; folded == 1 {
				shown = append(shown, diffLine{Kind: "folded"})
			}
			shown[len(shown)-1].Text = plural(folded, "unchanged line")
		}
	}
	return shown
}
