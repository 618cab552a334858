package server

import (
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/base/usage"
	"ottla/internal/meta/report"
)

func TestAConnectionCountsOnceUnderItsUserOrItsAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := usage.New(time.Now())
		f := startMemListener(t, Options{Dispatcher: dispatcherFunc(loggingIn), Usage: table},
			ListenerOptions{LoginRequired: true})
		defer f.shutdown()
		good, stranger := f.dial(), f.dial()
		for _, body := range []string{"before", "login", "one", "two"} {
			ask(t, good, body)
		}
		ask(t, stranger, "wrong password")
		if err := stranger.Close(); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()

		type counts struct{ connections, requests, bytesOut, open int }
		got := map[string]counts{}
		for _, l := range table.Report(time.Now(), nil).Clients { // no time has passed, so rates are counts
			got[l.User] = counts{
				int(l.Rates[report.UsedConnections]), int(l.Rates[report.UsedRequests]),
				int(l.Rates[report.UsedBytesOut]), l.Open,
			}
		}
		if len(got) != 2 || got["ANONYMOUS"] != (counts{1, 2, 6, 1}) || got[""] != (counts{1, 0, 0, 0}) {
			t.Errorf("%+v", got)
		}
	})
}
