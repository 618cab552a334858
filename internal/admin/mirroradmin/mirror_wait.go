package mirroradmin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/wording"
)

// A fresh status makes every broker ask the source, so AwaitMirror asks for one less and less often.
const mirrorPollInterval, maxFreshInterval = time.Second, 10 * time.Second

// AwaitMirror waits until a fresh status of the mirror that r names has caught up, without a problem or a group
// that is behind. Meanwhile it polls the brokers' memory, and tells progress what it waits for. After the timeout,
// or if a partition has stopped, it returns the last status with the error.
func AwaitMirror(
	ctx context.Context, cl kmsg.Requestor, r api.Request, timeout time.Duration, progress func(string),
) (*api.Mirror, error) {
	deadline := time.Now().Add(timeout)
	freshInterval := retry.Backoff{First: mirrorPollInterval, Max: maxFreshInterval}
	var nextFresh time.Time
	for fresh := true; ; {
		m, err := DescribeMirror(ctx, cl,
			api.Request{Mirror: r.Mirror, Topics: r.Topics, Fresh: fresh, Partitions: fresh && r.Partitions})
		if err != nil && (ctx.Err() != nil || !admin.Unavailable(err)) {
			return nil, err
		}
		if m != nil {
			if stopped := wording.MirrorTopics(m, wording.IsStopped); len(stopped) > 0 {
				return m, fmt.Errorf("mirror %s cannot catch up: partitions of %s have stopped", m.Name, admin.Abbreviate(stopped))
			}
			err = checkCaughtUp(m)
		}
		switch {
		case fresh && err == nil:
			return m, nil
		case fresh && !time.Now().Before(deadline):
			return m, fmt.Errorf("gave up waiting after %s: %w", timeout, err)
		case fresh:
			nextFresh = time.Now().Add(freshInterval.Next())
		}
		if err != nil {
			progress(err.Error())
		}
		if fresh = m != nil && m.CaughtUp && !time.Now().Before(nextFresh); fresh {
			continue
		}
		if !retry.Sleep(ctx, min(mirrorPollInterval, time.Until(deadline))) {
			return nil, ctx.Err()
		}
		fresh = !time.Now().Before(deadline)
	}
}

// checkCaughtUp returns the first reason why m is not level with its source.
func checkCaughtUp(m *api.Mirror) error {
	problems, behind := MirrorProblems(m), mirrorGroups(m, isBehind)
	switch {
	case len(problems) > 0:
		return fmt.Errorf("%s: %s", admin.Quantity(len(problems), "problem"), problems[0])
	case !m.CaughtUp:
		return errors.New(wording.MirrorProgress(m.Lag))
	case len(behind) > 0:
		return fmt.Errorf("group offsets are behind: %s", admin.Abbreviate(behind))
	}
	return nil
}
