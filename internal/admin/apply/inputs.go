package apply

// Several inputs make one File. Their lines are numbered in one sequence, so a line also identifies its input.

import (
	"fmt"
	"path/filepath"
	"sort"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Input is one YAML file.
type Input struct {
	Name string // paths in the text are relative to its directory
	Text string // UTF-8 with line feeds
	// Found is set for a file in a given directory, which may have only comments.
	Found bool
}

// layout says where each input's lines begin.
type layout []inputStart

type inputStart struct {
	name            string
	linesBefore     int
	isEarlierExport bool
}

func layoutOf(inputs []Input) (l layout) {
	lines := 0
	for _, in := range inputs {
		l = append(l, inputStart{in.Name, lines, isEarlierExport(in.Text)})
		lines += 2 // the last line, and the one on which the library puts an empty last document
		for _, lineBreak := range []string{"\n", "\u0085", "\u2028", "\u2029"} {
			lines += strings.Count(in.Text, lineBreak)
		}
	}
	return l
}

// inputOf takes a positive line.
func (l layout) inputOf(line int) inputStart {
	return l[sort.Search(len(l), func(i int) bool { return l[i].linesBefore >= line })-1]
}

// place returns FILE:LINE. Line 0 stands for all inputs.
func (l layout) place(line int) string {
	switch {
	case line > 0:
		in := l.inputOf(line)
		return fmt.Sprintf("%s:%d", in.name, line-in.linesBefore)
	case len(l) == 1:
		return l[0].name
	}
	return fmt.Sprintf("%s and %d more", l[0].name, len(l)-1)
}

// mention names a line in a message about the line from.
func (l layout) mention(line, from int) string {
	in := l.inputOf(line)
	if in != l.inputOf(from) {
		return fmt.Sprintf("line %d of %s", line-in.linesBefore, in.name)
	}
	return fmt.Sprintf("line %d", line-in.linesBefore)
}

// path resolves a path that stands on a line.
func (l layout) path(line int, name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Dir(l.inputOf(line).name) + string(filepath.Separator) + name
}

func shiftLines(n *yaml.Node, by int) {
	n.Line += by
	for _, child := range n.Content {
		shiftLines(child, by)
	}
}
