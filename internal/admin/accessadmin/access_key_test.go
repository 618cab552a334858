package accessadmin

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/accesskey"
)

// lateKeyBroker applies a change at a given time.
type lateKeyBroker struct {
	change  accesskey.Change
	applied time.Time
}

func (b lateKeyBroker) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	var keys []accesskey.Description
	if behind := time.Now().Before(b.applied); behind == b.change.Delete {
		keys = append(keys, accesskey.Description{ID: b.change.ID})
	}
	resp := kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()
	accesskey.Write(&resp.UnknownTags, keys)
	return resp, nil
}

func TestAKeyChangeWaitsForABrokerThatIsBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, change := range []accesskey.Change{{ID: "key"}, {ID: "key", Delete: true}} {
			for lag, want := range map[time.Duration]bool{time.Second: true, time.Hour: false} {
				broker := lateKeyBroker{change, time.Now().Add(lag)}
				ctx, cancel := context.WithTimeout(t.Context(), keyChangeTimeout)
				err := awaitKeyChangeAt(ctx, broker, change)
				cancel()
				if applied := !time.Now().Before(broker.applied); applied != want || (err == nil) != want {
					t.Errorf("%v with a lag of %v: applied: %v, error: %v", change, lag, applied, err)
				}
			}
		}
	})
}
