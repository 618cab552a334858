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
	limit := func() int64 { return 3 * bytesOf("id-0", &transaction{}) }
	b.shard.account = newBudget(Options{MaxBytes: limit, Logger: slog.New(slog.DiscardHandler)}).Open()
	expect := func(n int, want error) {
		t.Helper()
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID, req.TransactionTimeoutMillis = new(fmt.Sprint("id-", n)), 1000
		got := error(kerr.RequestTimedOut)
		b.c.initProducerID(req, func(resp kmsg.Response) {
			got = kerr.ErrorForCode(resp.(*kmsg.InitProducerIDResponse).ErrorCode)
		})
		if got != want {
			t.Fatalf("id-%d: error %v, want %v", n, got, want)
		}
	}
	for n := range 3 {
		expect(n, nil)
	}
	expect(3, kerr.PolicyViolation)
	expect(0, nil)
	b.advance(settings.Expiry + 2*settings.ExpiryCheck)
	expect(3, nil)
}
