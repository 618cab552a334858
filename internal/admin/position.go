package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/phrase"
	"ottla/internal/base/retry"
)

// Position is a place in each partition of a topic.
type Position struct {
	// Text is start, end, an offset, -N (N before the end) or @TIME (see phrase.ParseTime).
	Text string
	// Name is what errors call the position, such as the flag that gave it.
	Name string
}

// specialTimes are the negative timestamps to which ListOffsets gives a meaning.
var specialTimes = map[string]func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error){
	"@-1": (*kadm.Client).ListEndOffsets,
	"@-2": (*kadm.Client).ListStartOffsets,
	"@-3": (*kadm.Client).ListMaxTimestampOffsets,
	"@-4": (*kadm.Client).ListLocalLogStartOffsets,
	"@-5": (*kadm.Client).ListLatestRemoteOffsets,
}

// Span is the offsets of a partition from a position up to the end, which is exclusive.
type Span struct{ Next, End int64 }

// Resolve returns the spans of the given partitions, or of all if none is given. A position before
// the start of a partition means its start; one past its end is an error.
func (p Position) Resolve(ctx context.Context, adm *kadm.Client, topic string,
	partitions []int32) (map[int32]Span, error) {
	return awaitHighWatermark(ctx, func() (map[int32]Span, error) { return p.resolve(ctx, adm, topic, partitions) })
}

// awaitHighWatermark repeats list while a new leader waits for its followers' first fetch.
func awaitHighWatermark[T any](ctx context.Context, list func() (T, error)) (T, error) {
	patience, cancel := context.WithTimeout(ctx, LeaderWait(ctx, 5*time.Second))
	defer cancel()
	for {
		result, err := list()
		if !errors.Is(err, kerr.OffsetNotAvailable) || !retry.Sleep(patience, 100*time.Millisecond) {
			return result, err
		}
	}
}

func (p Position) resolve(ctx context.Context, adm *kadm.Client, topic string,
	partitions []int32) (map[int32]Span, error) {
	starts, err := adm.ListStartOffsets(ctx, topic)
	if err := listError(topic, partitions, starts, err); err != nil {
		return nil, err
	}
	at, err := p.locator(ctx, adm, topic, partitions) // before the ends, which a producer may be moving
	if err != nil {
		return nil, err
	}
	ends, err := adm.ListEndOffsets(ctx, topic)
	if err := listError(topic, partitions, ends, err); err != nil {
		return nil, err
	}
	if len(partitions) == 0 {
		partitions = slices.Sorted(maps.Keys(starts[topic]))
	}
	spans := map[int32]Span{}
	for _, n := range partitions {
		start, exists := starts.Lookup(topic, n)
		if !exists {
			return nil, fmt.Errorf("topic %s has no partition %d: its partitions are 0 to %d",
				topic, n, len(starts[topic])-1)
		}
		end := ends[topic][n].Offset
		next := max(start.Offset, at(n, end))
		if next > end { // a client would take it for lost data, and begin somewhere else
			return nil, fmt.Errorf("%s %d is past the end of partition %s-%d, whose end offset is %d",
				p.Name, next, topic, n, end)
		}
		spans[n] = Span{next, end}
	}
	return spans, nil
}

// listError ignores the failures of other partitions, if some are chosen.
func listError(topic string, chosen []int32, listed kadm.ListedOffsets, err error) error {
	missing := func(n int32) bool {
		offset, found := listed.Lookup(topic, n)
		return !found || offset.Err != nil
	}
	if len(chosen) > 0 && !slices.ContainsFunc(chosen, missing) {
		return nil
	}
	return ToDescribe.Topic(topic).Cannot("list the offsets of topic", cmp.Or(err, listed.Error()), "")
}

// locator returns the function that gives the position's offset in a partition.
func (p Position) locator(ctx context.Context, adm *kadm.Client,
	topic string, partitions []int32) (func(partition int32, end int64) int64, error) {
	if strings.HasPrefix(p.Text, "@") {
		list := specialTimes[p.Text]
		if list == nil {
			t, err := phrase.ParseTime(p.Text, time.Now())
			if err != nil {
				return nil, fmt.Errorf("invalid %s %q: %w", p.Name, p.Text, err)
			}
			list = func(adm *kadm.Client, ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
				return adm.ListOffsetsAfterMilli(ctx, max(t.UnixMilli(), 0), topics...)
			}
		}
		at, err := list(adm, ctx, topic)
		return func(n int32, _ int64) int64 { return at[topic][n].Offset }, listError(topic, partitions, at, err)
	}
	n, err := strconv.ParseInt(p.Text, 10, 64)
	switch {
	case p.Text == "start":
		n = 0
	case p.Text == "end":
		return func(_ int32, end int64) int64 { return end }, nil
	case err != nil:
		return nil, fmt.Errorf("invalid %s %q: use start, end, an offset, -N or @TIME", p.Name, p.Text)
	case n < 0:
		return func(_ int32, end int64) int64 { return end + n }, nil
	}
	return func(int32, int64) int64 { return n }, nil
}
