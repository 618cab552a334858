package receive

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/retry"
)

const maxRetryPause = 250 * time.Millisecond

func retriable(err error) bool {
	return kerr.IsRetriable(err) || errors.Is(err, context.DeadlineExceeded)
}

func newBackoff() retry.Backoff { return retry.Backoff{First: time.Millisecond, Max: maxRetryPause} }
