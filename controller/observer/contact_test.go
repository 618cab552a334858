package observer

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestContactIsLostOnlyAfterTheGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		o := Options{Logger: slog.New(slog.NewTextHandler(&logged, nil))}
		o.setDefaults()
		w := newContactWatch(&o)
		defer w.stop()
		expect := func(after time.Duration, message string) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			lines := min(len(message), 1)
			if got := logged.String(); strings.Count(got, "\n") != lines || !strings.Contains(got, message) {
				t.Errorf("logged %q, want %d lines with %q", got, lines, message)
			}
			logged.Reset()
		}

		w.searching()
		expect(w.grace, "waiting for the metadata quorum")
		w.answered()
		expect(time.Minute, "")

		w.searching() // one member fails and another takes over
		expect(w.grace-1, "")
		w.answered()
		expect(time.Minute, "")

		w.searching()
		expect(w.grace-1, "")
		w.searching() // further failures do not extend the grace period
		expect(1, "lost contact with the metadata quorum")
		w.searching()
		expect(time.Minute, "")
		w.answered()
		expect(0, "contact with the metadata quorum restored")
	})
}
