package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"ottla/controller/recovery"
)

func TestARecoverySaysWhatItMayUndoBeforeItIsConfirmed(t *testing.T) {
	for _, format := range []string{"table", "json"} {
		var stdout, stderr strings.Builder
		c, f := &cobra.Command{}, recoverFlags{dryRun: true}
		f.out.flag(c)
		c.SetOut(&stdout)
		c.SetErr(&stderr)
		if err := c.Flags().Set("output", format); err != nil {
			t.Fatal(err)
		}
		report := &recovery.Report{Action: recovery.ActionRecover, UsesStore: true, Trash: []string{"orders"}}
		if _, err := f.confirm(c, report); err != nil {
			t.Fatal(err)
		}
		said := stdout.String()
		if format == "json" {
			said = stderr.String()
		}
		for _, want := range []string{
			"deleted topics come back", "revoked ACLs", "no longer be atomic", "old values", "in use again: orders",
		} {
			if !strings.Contains(said, want) {
				t.Errorf("%s: the output lacks %q:\n%s", format, want, said)
			}
		}
	}
}
