package txn

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/config"
)

func TestNewTransactionalIDsAreRefusedAtTheLimitUntilOldOnesExpire(t *testing.T) {
	settings := SettingsOf(config.Values{})
	b := newBench(t, settings)
	limit := func() int64 { return 8 * bytesOf("id-0", &transaction{}) }
	b.shard.account = newBudget(Options{MaxBytes: limit, Logger: slog.New(slog.DiscardHandler)}).Open()
	expect := func(id string, want error) {
		t.Helper()
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID, req.TransactionTimeoutMillis = &id, 1000
		got := error(kerr.RequestTimedOut)
		b.c.initProducerID(req, func(resp kmsg.Response) {
			got = kerr.ErrorForCode(resp.(*kmsg.InitProducerIDResponse).ErrorCode)
		})
		if got != want {
			t.Fatalf("%s: error %v, want %v", id, got, want)
		}
	}
	for n := range 7 {
		expect(fmt.Sprint("id-", n), nil)
	}
	expect("id-7", kerr.PolicyViolation)
	expect("ours", nil) // the last eighth is for other applications
	expect("mine", kerr.PolicyViolation)
	expect("id-0", nil)
	b.advance(settings.Expiry + 2*settings.ExpiryCheck)
	expect("id-7", nil)
}
