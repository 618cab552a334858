package sqs

import (
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/base/usage"
	"ottla/internal/meta/report"
)

func TestSendsAndReceivesCountForTheirUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // no time passes, so rates are counts
		f := newFixture(t)
		f.o.Usage = usage.New(time.Now())
		f.call("SendMessage", `'MessageBody':'hello'`)
		f.call("ReceiveMessage", "")
		clients := f.o.Usage.Report(time.Now(), func(string) bool { return true }).Clients
		if len(clients) != 1 {
			t.Fatalf("%+v", clients)
		}
		c := clients[0]
		if c.User != "ada" || c.Written["q"] != 5 || c.Rates[report.UsedRecordsOut] != 1 || c.APIs["SQS receive"] != 1 {
			t.Errorf("%+v", c)
		}
	})
}
