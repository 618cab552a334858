package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/earlier"
)

// namedTopics returns the topics that a command line names. It leaves out the commands that work on the trash or the
// backup themselves.
func namedTopics(c *cobra.Command, args []string) []string {
	switch strings.TrimPrefix(c.CommandPath(), "ottla ") {
	case "produce", "consume", "topic create", "topic describe", "topic alter", "topic trim", "topic delete",
		"topic accept-loss", "schema infer", "storage flush", "storage status", "storage verify", "table retry":
		return args
	case "config list", "config get", "config set", "config unset":
		if topic, isTopic := strings.CutPrefix(args[0], "topic/"); isTopic {
			return []string{topic}
		}
	case "group reset-offsets":
		return c.Flag("topic").Value.(pflag.SliceValue).GetSlice()
	case "group skip":
		return []string{c.Flag("topic").Value.String()}
	case "queue create":
		return []string{cmp.Or(c.Flag("topic").Value.String(), args[0])}
	}
	return nil
}

// noteEarlierTopics says, once for each command, which of its topics' names the trash or the backup has too.
func (w *commandWatch) noteEarlierTopics(cl *kgo.Client) {
	if w == nil {
		return
	}
	w.noted.Do(func() {
		notes := earlier.Notes(w.command.Context(), cl, w.topics...)
		for _, name := range slices.Sorted(maps.Keys(notes)) {
			fmt.Fprintf(w.stderr, "note: %s.\n", notes[name])
		}
	})
}
