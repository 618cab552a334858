package admin

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// quantity returns "1 replica" or "2 replicas".
func quantity(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Abbreviate joins names into a list that fits on a line: the first five, then how many remain.
// Names of internal topics come last, so that they do not hide the user's.
func Abbreviate(names []string) string {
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
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

// anyOfNodes returns "node 1 or 2".
func anyOfNodes(ids []int32) string {
	return "node " + JoinIDs(ids, " or ")
}

// JoinIDs lists ids with a separator between them.
func JoinIDs(ids []int32, separator string) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", separator)
}

// roundedSize returns a size in the largest binary unit that it fills, rounded down.
func roundedSize(bytes int64) string {
	for _, unit := range []string{"bytes", "KiB", "MiB", "GiB"} {
		if bytes < 1024 {
			return fmt.Sprint(bytes, " ", unit)
		}
		bytes /= 1024
	}
	return fmt.Sprint(bytes, " TiB")
}

// roundedDuration returns a duration to the second, and from an hour on to the minute.
func roundedDuration(d time.Duration) string {
	if d < time.Hour {
		return max(d, 0).Round(time.Second).String()
	}
	return fmt.Sprintf("%dh%dm", int(d.Hours()), int(d.Minutes())%60)
}
