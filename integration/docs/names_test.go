package docs

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ottla/internal/meta/iceberg/state"
)

// spans returns the inline code of a page, and each line of its shell blocks.
func spans(page string) (found []string) {
	prose, blocks := parse(page)
	for _, span := range inlineCode.FindAllString(prose, -1) {
		found = append(found, strings.ReplaceAll(strings.Trim(span, "`"), "\n", " "))
	}
	for _, b := range blocks {
		if b.language == "sh" {
			found = append(found, strings.Split(strings.ReplaceAll(b.text, "\\\n", ""), "\n")...)
		}
	}
	return found
}

var (
	ownSetting = regexp.MustCompile(`(?:^|[ =])(ottla(?:\.[a-z]+){2,})(?:$|[ =])`)
	ownMetric  = regexp.MustCompile(`\bottla_\w*[a-z]\b`)
	makeTarget = regexp.MustCompile(`^(?:sudo )?make ([a-z0-9-]+)`)
	commandUse = regexp.MustCompile(`(?:^|[|;&(] *)(?:bin/)?ottla ([^|;&#]*)`)
	flagUse    = regexp.MustCompile(`^--[a-z-]+`)
	quoted     = regexp.MustCompile(`'[^']*'|"[^"]*"`)

	// In the changelog's table "Removed", only the replacements must exist.
	removedTable = regexp.MustCompile(`\n### Removed\n\n(\|.*\n)+`)
	firstCell    = regexp.MustCompile(`(?m)^\|[^|]*`)
)

func TestPagesNameSettingsMetricsAndTargetsThatExist(t *testing.T) {
	makefile, metrics := read(t, "Makefile"), read(t, "docs/reference/metrics.md")
	_, metrics, _ = strings.Cut(metrics, "<!-- metrics: generated -->")
	metrics, _, _ = strings.Cut(metrics, "<!-- end -->")
	histogramSuffix := regexp.MustCompile(`_(bucket|sum|count)$`)
	for _, page := range files(t, "*.md") {
		text := read(t, page)
		for _, name := range ownMetric.FindAllString(text, -1) {
			// A prefix counts too, as in `grep ottla_group_lag`.
			if name != state.SideNamespace && !strings.Contains(metrics, "`"+histogramSuffix.ReplaceAllString(name, "")) {
				t.Errorf("%s names the unknown metric %s", page, name)
			}
		}
		for _, span := range spans(text) {
			if m := ownSetting.FindStringSubmatch(span); m != nil && !isOwnName(m[1]) {
				t.Errorf("%s names the unknown setting %s", page, m[1])
			}
			if m := makeTarget.FindStringSubmatch(span); m != nil && !strings.Contains(makefile, "\n"+m[1]+":") {
				t.Errorf("%s names the unknown target `make %s`", page, m[1])
			}
		}
	}
}

func TestPagesNameCommandsAndFlagsThatExist(t *testing.T) {
	uses := map[string]string{} // arguments → a page that has them
	for _, page := range files(t, "*.md") {
		text := removedTable.ReplaceAllStringFunc(read(t, page), func(table string) string {
			return firstCell.ReplaceAllString(table, "|")
		})
		for _, span := range spans(text) {
			for _, m := range commandUse.FindAllStringSubmatch(quoted.ReplaceAllString(span, "TEXT"), -1) {
				uses[m[1]] = page
			}
		}
	}
	if len(uses) == 0 {
		t.Fatal("found no command in the manual")
	}
	helps := map[string]string{}
	help := func(command []string) string {
		key := strings.Join(command, " ")
		if helps[key] == "" {
			helps[key] = runOttla(t, append(slices.Clone(command), "--help")...)
		}
		return helps[key]
	}
	subcommand := regexp.MustCompile(`^[a-z][a-z-]*$`)
	for _, use := range slices.Sorted(maps.Keys(uses)) {
		var command []string
		words := strings.Fields(use)
		for len(words) > 0 && subcommand.MatchString(words[0]) && strings.Contains(help(command), "[command]") {
			if !strings.Contains(help(command), "\n  "+words[0]+" ") {
				if takesName := strings.Contains(help(command), " NAME [flags]\n"); !takesName {
					t.Errorf("%s: `ottla %s` has the unknown command %s", uses[use], use, words[0])
				}
				break
			}
			command, words = append(command, words[0]), words[1:]
		}
		for _, word := range words {
			if flag := flagUse.FindString(word); flag != "" && !strings.Contains(help(command), " "+flag+" ") {
				t.Errorf("%s: `ottla %s` has the unknown flag %s", uses[use], use, flag)
			}
		}
	}
}
