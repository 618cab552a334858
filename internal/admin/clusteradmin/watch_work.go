package clusteradmin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/retry"
	"ottla/internal/health"
)

// watchInterval is the pause between two questions of WatchWork.
const watchInterval = 2 * time.Second

// WatchWork tells the user of a waiting command what the controller's work of the given kinds is
// waiting for, until ctx ends. It explains each reason once, when it has lasted for two questions.
func WatchWork(ctx context.Context, r kmsg.Requestor, explain func(string), kinds ...string) {
	seen := map[string]int{} // in how many answers in a row
	for retry.Sleep(ctx, watchInterval) {
		sentences := currentReasons(ctx, r, kinds)
		before := seen
		seen = map[string]int{}
		for _, s := range sentences {
			if seen[s.reason] > 0 || ctx.Err() != nil {
				continue
			}
			if seen[s.reason] = before[s.reason] + 1; seen[s.reason] == 2 {
				explain(s.text)
			}
		}
	}
}

// explanation is a sentence, and the part of it that stays the same while counts and times change.
type explanation struct{ reason, text string }

func currentReasons(ctx context.Context, r kmsg.Requestor, kinds []string) (all []explanation) {
	ctx, cancel := context.WithTimeout(ctx, firstRoundTimeout)
	defer cancel()
	q, err := describeQuorum(ctx, r)
	if err != nil {
		return []explanation{{"no answer", fmt.Sprintf(
			"the active controller, which does this work, gives no answer (%v); see `ottla cluster health`", err)}}
	}
	for _, w := range q.facts.Work {
		// Work without partitions is the controller's own balancing, for which no command waits.
		if slices.Contains(kinds, w.Kind) && w.Count > 0 {
			all = append(all, explanation{w.Reason, health.DescribeWork(w)})
		}
	}
	return all
}
