package queues

import (
	"context"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol/config"
)

// setDelay changes DelaySeconds. As in SQS, that moves the waiting messages only in a FIFO queue. A standard queue
// remembers the old delay for the timestamps up to now, which also covers dead letters and Kafka producers' records.
func (e *edit) setDelay(ctx context.Context, delay time.Duration) error {
	e.set(delayConfig, delay.Milliseconds())
	oldMs := e.q.group.Int(delayConfig)
	exists := config.IsQueue(e.q.group.Override)
	if !exists || e.q.FIFO || oldMs == delay.Milliseconds() || !e.d.hasQueueState() {
		return nil
	}
	nowMs := time.Now().UnixMilli()
	earlier, err := config.ParseEarlierDelays(e.q.group.String(config.SQSEarlierDelays))
	if err != nil {
		return err
	}
	earlier = withoutElapsed(append(earlier, config.EarlierDelay{UntilMs: nowMs, DelayMs: oldMs}), nowMs)
	if len(earlier) > config.MaxEarlierDelays {
		return api.OverLimit.Errorf("DelaySeconds has changed %d times within the longest delay. Try again later.",
			config.MaxEarlierDelays)
	}
	e.set(config.SQSEarlierDelays, config.FormatEarlierDelays(earlier))
	retry.Sleep(ctx, time.Millisecond) // so that a message sent after the response has a later timestamp
	return context.Cause(ctx)
}

// withoutElapsed drops the oldest entries if their messages are due under every delay that could apply instead.
func withoutElapsed(earlier []config.EarlierDelay, nowMs int64) []config.EarlierDelay {
	longestMs := api.MaxDelay.Milliseconds()
	for _, d := range earlier {
		longestMs = max(longestMs, d.DelayMs)
	}
	for len(earlier) > 0 && nowMs-earlier[0].UntilMs > longestMs {
		earlier = earlier[1:]
	}
	return earlier
}
