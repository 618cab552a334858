package main

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"ottla/internal/admin"
)

func TestACommandDoesNotWarnOfTheNodeThatItRemoves(t *testing.T) {
	one, two := &admin.NoAnswerError{Node: 1}, &admin.NoAnswerError{Node: 2}
	for _, test := range []struct {
		command string
		outage  admin.Outage
		warns   bool
	}{
		{"decommission", admin.Outage{Silent: []*admin.NoAnswerError{one}}, false},
		{"decommission", admin.Outage{Silent: []*admin.NoAnswerError{two}}, true},
		{"decommission", admin.Outage{Silent: []*admin.NoAnswerError{one, two}}, true},
		{"decommission", admin.Outage{Silent: []*admin.NoAnswerError{one}, OutOfContact: time.Minute}, true},
		{"add-voter", admin.Outage{Silent: []*admin.NoAnswerError{one}}, true},
	} {
		var stderr strings.Builder
		w := commandWatch{command: &cobra.Command{Use: test.command}, stderr: &stderr}
		if err := w.command.ParseFlags([]string{"1"}); err != nil {
			t.Fatal(err)
		}
		if w.warn(test.outage); (stderr.Len() > 0) != test.warns {
			t.Errorf("%s 1 when %s: %q", test.command, test.outage.Cause(), &stderr)
		}
	}
}
