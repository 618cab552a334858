package docs

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// files lists the repository's files whose names match a pattern, by their paths from its root.
func files(t *testing.T, pattern string) (found []string) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := strings.TrimPrefix(path, root+"/")
		if d.IsDir() && (name == ".git" || name == "bin" || name == "ottla-data" || d.Name() == "testdata") {
			return fs.SkipDir
		}
		matched, err := filepath.Match(pattern, d.Name())
		if matched {
			found = append(found, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(found) == 0 {
		t.Fatalf("the repository has no file named %s", pattern)
	}
	return found
}

// block is a fenced code block.
type block struct {
	language string
	heading  string // the nearest heading above it
	text     string
}

// parse splits a page into its prose and its code blocks.
func parse(page string) (prose string, blocks []block) {
	var heading string
	var open *block
	var text strings.Builder
	for line := range strings.Lines(page) {
		language, fence := strings.CutPrefix(strings.TrimSpace(line), "```")
		switch {
		case fence && open == nil:
			open = &block{language: language, heading: heading}
		case fence:
			blocks, open = append(blocks, *open), nil
		case open != nil:
			open.text += line
		default:
			if strings.HasPrefix(line, "#") {
				heading = strings.Trim(line, "# \n")
			}
			text.WriteString(line)
		}
	}
	return text.String(), blocks
}

var textEscaper = strings.NewReplacer("<", "&lt;", "__consumer_offsets", "`__consumer_offsets`",
	"__transaction_state", "`__transaction_state`")

// item formats one line of a generated list, without the parts that are empty. integration/api reads
// the name from it.
func item(name, text string, notes ...string) string {
	line := "- " + code(name)
	notes = slices.DeleteFunc(slices.Clone(notes), func(note string) bool { return note == "" })
	if len(notes) > 0 {
		line += " (" + strings.Join(notes, "; ") + ")"
	}
	if text != "" {
		line += ": " + textEscaper.Replace(text)
	}
	return line + "\n"
}

// code formats names as inline code, separated by commas.
func code(names ...string) string {
	if len(names) == 0 {
		return ""
	}
	return "`" + strings.Join(names, "`, `") + "`"
}
