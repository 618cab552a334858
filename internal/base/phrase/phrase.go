// Package phrase puts lists, counts, sizes and times into the words of a message, and reads times back.
package phrase

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ottla/internal/base/lazy"
	"ottla/protocol"
)

// Quantity returns "1 replica" or "2 replicas".
func Quantity(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Abbreviate joins names into a list that fits on a line: the first five, then how many remain.
// Names of internal topics come last, so that they do not hide the user's.
func Abbreviate(names []string) string { return AbbreviateOf(names, len(names)) }

// AbbreviateOf is Abbreviate for a list that may have only the first of total names.
func AbbreviateOf(names []string, total int) string {
	const shown = 5
	var user, internal []string
	for _, name := range names {
		if strings.HasPrefix(name, "__") {
			internal = append(internal, name)
		} else {
			user = append(user, name)
		}
	}
	names = slices.Concat(user, internal)
	names = names[:min(len(names), shown)]
	if len(names) >= total {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), total-len(names))
}

// AnyOfNodes returns "node 1 or 2".
func AnyOfNodes(ids []int32) string {
	return "node " + JoinIDs(ids, " or ")
}

// JoinIDs lists ids with a separator between them.
func JoinIDs(ids []int32, separator string) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", separator)
}

// RoundedSize returns a size in the largest binary unit that it fills, rounded down.
func RoundedSize(bytes int64) string {
	for _, unit := range []string{"bytes", "KiB", "MiB", "GiB"} {
		if bytes < 1024 {
			return fmt.Sprint(bytes, " ", unit)
		}
		bytes /= 1024
	}
	return fmt.Sprint(bytes, " TiB")
}

// RoundedDuration returns a duration to the second, and from an hour on to the minute.
func RoundedDuration(d time.Duration) string {
	if d < time.Hour {
		return max(d, 0).Round(time.Second).String()
	}
	return fmt.Sprintf("%dh%dm", int(d.Hours()), int(d.Minutes())%60)
}

// PartitionName returns TOPIC-PARTITION.
func PartitionName(topic string, partition int32) string {
	return fmt.Sprintf("%s-%d", topic, partition)
}

// NodeList returns "node 1" or "nodes 1, 2 and 3".
func NodeList(ids []int32) string {
	if len(ids) == 1 {
		return fmt.Sprint("node ", ids[0])
	}
	names := strings.Fields(JoinIDs(ids, " "))
	return "nodes " + JoinWithAnd(Abbreviate(names))
}

// Causes groups nodes or partitions by what is wrong with them, in the order of first appearance.
type Causes[T any] struct {
	Order    []string
	Affected map[string][]T
}

// Add records that cause affects subject.
func (c *Causes[T]) Add(cause string, subject T) {
	if c.Affected == nil {
		c.Affected = map[string][]T{}
	}
	if c.Affected[cause] == nil {
		c.Order = append(c.Order, cause)
	}
	c.Affected[cause] = append(c.Affected[cause], subject)
}

// Lines returns one line for each cause.
func (c *Causes[T]) Lines(name func([]T) string) []string {
	lines := []string{}
	for _, cause := range c.Order {
		lines = append(lines, name(c.Affected[cause])+": "+cause)
	}
	return lines
}

// JoinWithAnd replaces the last comma of a complete list.
func JoinWithAnd(list string) string {
	if i := strings.LastIndex(list, ", "); i >= 0 && !strings.HasSuffix(list, " more") {
		return list[:i] + " and " + list[i+2:]
	}
	return list
}

var plainShellWord = lazy.Regexp(`^[\w@%+:,./-][\w@%+=:,./-]*$`) // zsh expands a leading =

// ShellName returns the end of a suggested command: its argument, and flags that are already quoted. Nothing may be
// appended, because a name that looks like a flag comes last, after "--".
func ShellName(name string, flags ...string) string {
	if strings.HasPrefix(name, "-") {
		return strings.Join(slices.Concat(flags, []string{"--", ShellQuote(name)}), " ")
	}
	return strings.Join(append([]string{ShellQuote(name)}, flags...), " ")
}

// ShellQuote quotes a word of a command that a message suggests, if a shell would change it. The result is printable.
func ShellQuote(word string) string {
	switch {
	case plainShellWord().MatchString(word):
		return word
	case strings.Contains(word, "\x00"): // a shell would cut the word there, and so name something else
		return "NAME"
	case protocol.Printable("'"+word) != "'"+word: // the prefix keeps a leading " from counting
		return `$'\x` + strings.ReplaceAll(fmt.Sprintf("% x", word), " ", `\x`) + "'"
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// FormatMoment prints the time of a backup's moment. It keeps the milliseconds, so that the text selects that very
// moment when it is passed to --at.
func FormatMoment(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// TableList returns "table a" or "tables a, b".
func TableList(names []string) string {
	if len(names) == 1 {
		return "table " + names[0]
	}
	return "tables " + Abbreviate(names)
}

// AllOfNodes returns "node 1" or "nodes 1, 2".
func AllOfNodes(ids []int32) string {
	list := JoinIDs(ids, ", ")
	if len(ids) == 1 {
		return "node " + list
	}
	return "nodes " + list
}
