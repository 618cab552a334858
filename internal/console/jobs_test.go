package console

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/protocol"
)

func TestAJobEndsWhenItsUserIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var deleted atomic.Bool
		time.AfterFunc(time.Minute, func() { deleted.Store(true) })
		run := jobRun{ctx: ctx, newClient: func(context.Context, ...kgo.Opt) (*kgo.Client, error) { return kgo.NewClient() }}
		_, err := run.perform(func(j jobRun) (string, error) {
			select {
			case <-j.ctx.Done():
				return "", j.ctx.Err()
			case <-time.After(time.Hour):
				return "finished", nil
			}
		}, deleted.Load, cancel)
		if err != errRevoked {
			t.Errorf("the job ended with %v", err)
		}
	})
}

func TestOneUserCannotTakeAllJobs(t *testing.T) {
	var js jobs
	start := func(user string, n int) error {
		return js.add(fmt.Sprint(user, n), &job{owner: protocol.Principal{Type: "User", Name: user}}, func() {})
	}
	for n := range maxJobs {
		if err := start("greedy", n); (err == nil) != (n < maxJobsPerUser) {
			t.Fatalf("job %d: %v", n, err)
		}
	}
	if err := start("other", 0); err != nil {
		t.Error(err)
	}
}
