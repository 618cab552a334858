package admin_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
)

func TestALongCommandNamesTheCoordinatorsThatCannotLoad(t *testing.T) {
	const failing = `{"load_failures": [{"topic": "__consumer_offsets", "partition": 7, "cause": "bad record"}]}`
	for _, test := range []struct {
		report string
		runs   time.Duration
		want   int
	}{{failing, time.Minute, 2}, {failing, time.Second, 0}, {"{}", time.Minute, 0}, {"", time.Minute, 0}} {
		var warnings []string
		admin.RunWatchedCommand(t, test.report, test.runs, func(ctx context.Context, seeds admin.Seeds) func() {
			return clusteradmin.WatchCoordinators(ctx, seeds, func(message string) { warnings = append(warnings, message) })
		})
		all := strings.Join(warnings, "\n")
		if len(warnings) != test.want || strings.Count(all, "cannot load __consumer_offsets-7") != test.want {
			t.Errorf("%+v: %s", test, all)
		}
	}
}
