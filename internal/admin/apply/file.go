// Package apply makes a cluster match a YAML file, and writes the file of a cluster.
//
// Parse finds the mistakes that need no cluster. NewPlan compares the file with a cluster, and has the brokers
// validate each change. Only Plan.Run changes anything.
package apply

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"sort"
	"strings"

	"go.yaml.in/yaml/v3"

	"ottla/internal/admin"
	"ottla/internal/registry/schema"
	"ottla/protocol/config"
)

// File is the wanted state of a cluster. A section that the file does not have is nil.
type File struct {
	Cluster       settings     `yaml:"cluster,omitempty"`
	Teams         []*teamEntry `yaml:"teams,omitempty"`
	Topics        []*topic     `yaml:"topics,omitempty"`
	Queues        []*queue     `yaml:"queues,omitempty"`
	Users         []*user      `yaml:"users,omitempty"`
	UserGroups    []*userGroup `yaml:"user-groups,omitempty"`
	ACLs          []*rule      `yaml:"acls,omitempty"`
	Quotas        []*quota     `yaml:"quotas,omitempty"`
	Compatibility setting      `yaml:"schema-compatibility,omitempty"`
	Schemas       []*subject   `yaml:"schemas,omitempty"`

	layout    layout
	complete  bool     // its last input ends with YAML's end marker, so it is not truncated
	unmanaged []string // topics that are neither changed nor pruned
	warnings  []string
}

// Sources reads what a file refers to, by the rules of the command line.
type Sources struct {
	Variable func(name string) string
	Password func(path string) (string, error)
	Schema   func(path string) (string, error)
	// SchemaType returns "" if neither the path, which may be empty, nor the text tells the type.
	SchemaType func(path, text string) schema.Type
}

// findings collects mistakes and warnings, so that one run reports them all.
type findings struct {
	layout
	mistakes []mistake
	warnings []string
}

type mistake struct {
	line int // 0 if it is about something that the file leaves out
	err  error
}

// check records err, and reports whether it is nil.
func (f *findings) check(line int, err error) bool {
	if err != nil {
		f.mistakes = append(f.mistakes, mistake{line, err})
	}
	return err == nil
}

func (f *findings) failf(line int, format string, args ...any) {
	f.check(line, fmt.Errorf(format, args...))
}

func (f *findings) warn(line int, warnings ...string) {
	for _, warning := range warnings {
		f.warnings = append(f.warnings, f.place(line)+": "+warning)
	}
}

func (f *findings) err() error {
	const most = 50
	admin.SortStable(f.mistakes, func(a, b mistake) int { return cmp.Compare(a.line, b.line) })
	var all []error
	for _, m := range f.mistakes[:min(most, len(f.mistakes))] {
		all = append(all, fmt.Errorf("%s: %w", f.place(m.line), m.err))
	}
	if len(f.mistakes) > most {
		all = append(all, fmt.Errorf("and %d more", len(f.mistakes)-most))
	}
	return errors.Join(all...)
}

type parser struct {
	findings
	sources Sources
	nodes   int            // visited so far, counting each use of an anchor
	defined map[string]int // the line of each entry, by kind and name

	strimziCluster string // that the KafkaTopics are labeled with
	applicable     int    // counts the KafkaTopics, and the documents in ottla's own format
}

// Parse reads one or more inputs as one file.
func Parse(inputs []Input, sources Sources) (*File, error) {
	f := &File{layout: layoutOf(inputs)}
	p := &parser{findings: findings{layout: f.layout}, sources: sources, defined: map[string]int{}}
	for i, in := range inputs {
		if err := p.decodeInput(in, f.layout[i].linesBefore, f); err != nil {
			return nil, fmt.Errorf("%s: %w", in.Name, err)
		}
	}
	if len(p.mistakes) == 0 && p.applicable == 0 {
		p.failf(0, "there is nothing to apply: no section, and no KafkaTopic")
	}
	if len(p.mistakes) > 0 {
		return nil, p.err()
	}
	p.checkConfigs(config.Broker, f.Cluster)
	p.dropExportedMinISR(f.Cluster)
	p.checkTopics(f.Topics)
	p.checkQueues(f.Queues)
	p.checkUsers(f.Users)
	p.checkTeams(f.Teams)
	p.checkUserGroups(f.UserGroups)
	p.checkACLs(f.ACLs)
	p.checkQuotas(f.Quotas)
	p.checkSchemas(f)
	f.warnings = p.warnings
	return f, p.err()
}

// decodeInput returns an error about the input as a whole, and records the mistakes in its lines.
func (p *parser) decodeInput(in Input, linesBefore int, f *File) error {
	if strings.HasPrefix(in.Text, exportHeader) && !strings.Contains(in.Text, "\n"+exportFooter) {
		return fmt.Errorf("the export is truncated: it lacks the line %q", exportFooter)
	}
	f.complete = strings.HasSuffix(strings.TrimSpace(in.Text), "\n...")
	text := strings.ReplaceAll(in.Text, "\n\uFEFF", "\n") // the byte order marks of concatenated files
	documents, err := readDocuments(text)
	if err != nil {
		p.syntaxError(text, linesBefore, err)
		return nil
	}
	documents = slices.DeleteFunc(documents, func(root *yaml.Node) bool { return root.Tag == "!!null" })
	if len(documents) == 0 && in.Found {
		p.warn(linesBefore+1, "the file is skipped, because it has only comments")
	} else if len(documents) == 0 {
		return errors.New("the file is empty")
	}
	for _, root := range documents {
		shiftLines(root, linesBefore)
		p.decodeDocument(root, f)
	}
	return nil
}

func readDocuments(text string) (roots []*yaml.Node, _ error) {
	decoder := yaml.NewDecoder(strings.NewReader(text))
	for {
		var document yaml.Node
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return roots, nil
		} else if err != nil {
			return nil, err
		}
		roots = append(roots, document.Content[0])
	}
}

// syntaxError blames the first line up to which the text gives the same error. The library names the start of the
// enclosing section, or no line at all.
func (p *parser) syntaxError(text string, linesBefore int, err error) {
	lines := slices.Collect(strings.Lines(text))
	line := sort.Search(len(lines), func(count int) bool {
		_, early := readDocuments(strings.Join(lines[:count], ""))
		return early != nil && early.Error() == err.Error()
	})
	message := regexp.MustCompile(`^yaml: (line \d+: )?`).ReplaceAllString(err.Error(), "")
	for _, hint := range []struct{ pattern, cause string }{
		{`(?m)^ *\t`, "is indented with a tab, and YAML needs spaces"},
		{`\x{a0}`, "has a non-breaking space"},
		{"(?m)^```", "is a Markdown fence"},
		{`: \*[\s,}]`, "has a * that needs quotes"},
	} {
		if at := regexp.MustCompile(hint.pattern).FindStringIndex(text); at != nil {
			message += fmt.Sprintf("; line %d %s", 1+strings.Count(text[:at[0]], "\n"), hint.cause)
		}
	}
	p.failf(linesBefore+line, "invalid YAML: %s", message)
}

// define refuses an entry that has no name, or that of an earlier one.
func (p *parser) define(line int, kind, name string) {
	if name == "" {
		p.failf(line, "the %s has no name", kind)
	} else if first, twice := p.defined[kind+" "+name]; twice {
		p.failf(line, "%s %q is already on %s", kind, name, p.mention(first, line))
	}
	p.defined[kind+" "+name] = line
}
