package operator

// This file has the mistakes that a command guards against: a wrong retention, and a reset.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/loss"
	"ottla/protocol/config"
)

// recordsExpire says that retention deletes a record, whatever its timestamp.
const recordsExpire invariant = "RecordsExpire"

const (
	wrongRetention = "7" // for 7d
	// The consumer group and the queue.
	readers, workers = "readers", "workers"
)

var countedLoss = regexp.MustCompile(`the change deletes \D*(\d+) of`)

// forecast returns the warning of `ottla config set`, or "".
func (h *history) forecast(scope config.Scope, resource, name string, value any) (warning string) {
	h.must(h.call(commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
		warning = strings.Join(loss.Forecast(ctx, cl, scope, resource, loss.Edits{name: new(fmt.Sprint(value))}), "; ")
		return nil
	}))
	h.say("# the warning for %s=%v: %s", name, value, cmp.Or(warning, "none"))
	return warning
}

// setWrongRetention releases only as many records as the warning counts.
func (h *history) setWrongRetention(t *topic) {
	if !h.health() {
		return
	}
	h.awaitController()
	for range 3 { // so that the topic has records from several clocks
		h.produce(t)
	}
	time.Sleep(time.Second)
	h.remember()
	warning := h.forecast(config.Topic, t.name, "retention.ms", wrongRetention)
	start, end, err := h.bounds(t)
	count := countedLoss.FindStringSubmatch(warning)
	if err != nil || (warning != "" && count == nil) { // the operator declines
		return
	}
	if h.set(t, "retention.ms="+wrongRetention) != nil {
		return
	}
	t.past.set(snapshot{records: t.past.at(time.Now()).records}) // the configs change twice in this step
	if count != nil {
		n, err := strconv.ParseInt(count[1], 10, 64)
		h.must(err)
		t.release(start+n, "a wrong retention")
		h.achieved("loss warning")
	}
	time.Sleep(3 * time.Second)
	if t.kind != compacted && start < end {
		h.eventually(recordsExpire, noticeWithin, func() error {
			now, _, err := h.bounds(t)
			if err == nil && now < end {
				return fmt.Errorf("%s starts at offset %d, but all records below %d have expired", t.name, now, end)
			}
			return err
		})
		h.achieved("expiry")
	}
	h.must(h.set(t, "retention.ms=-1"))
	time.Sleep(propagation)
}

// correctRetention is for a cluster that the operator has restored to a time with the wrong retention.
func (h *history) correctRetention(t *topic) {
	if t.kind != compacted {
		t.release(math.MaxInt64, "a wrong retention")
	}
	h.must(h.set(t, "retention.ms=-1"))
}

type position struct {
	offset   int64
	metadata string
}

var noPosition = position{offset: -1}

// positions are those of one topic, by group. A group is absent if its position is not known.
type positions map[string]position

// move runs a command that changes a position, and reports whether it has succeeded.
func (h *history) move(t *topic, group string, to position, f func(context.Context, *kgo.Client) error) bool {
	known := positions{}
	maps.Copy(known, t.positions.at(time.Now()))
	delete(known, group)
	t.positions.set(maps.Clone(known))
	line := fmt.Sprintf("# %s goes to %v in %s", group, to, t.name)
	if h.command(line, commandTimeout, f) != nil {
		return false
	}
	time.Sleep(2 * time.Millisecond) // a moment of the same time may have either position
	known[group] = to
	t.positions.set(known)
	return true
}

func (h *history) commitPosition(t *topic) {
	owed := t.owed()
	if len(owed) == 0 {
		return
	}
	to := position{pick(h, owed...).offset + 1, fmt.Sprint("time=", h.rng.IntN(100), ",a/b")}
	h.move(t, readers, to, func(ctx context.Context, cl *kgo.Client) error {
		offsets := kadm.OffsetsList{{Topic: t.name, At: to.offset, Metadata: to.metadata, LeaderEpoch: -1}}
		return kadm.NewClient(cl).CommitAllOffsets(ctx, readers, offsets.Offsets())
	})
}

func (h *history) createQueuePosition(t *topic) {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: workers, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: t.name, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 1}}},
	}}
	h.move(t, workers, position{offset: 1}, func(ctx context.Context, cl *kgo.Client) error {
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		for _, answer := range resp.Topics {
			resp.ErrorCode = cmp.Or(resp.ErrorCode, answer.Partitions[0].ErrorCode)
		}
		return admin.ToAlter.CannotCode("set the queue's position", resp.ErrorCode, resp.ErrorMessage)
	})
}

func positionBefore(plan groupadmin.ResetPlan, t *topic) position {
	if o, found := plan.Before.Lookup(t.name, 0); found && o.At >= 0 {
		return position{o.At, o.Metadata}
	}
	return noPosition
}

// checkPositions takes the log start offset, up to which a queue or a restore may advance a position.
func (h *history) checkPositions(t *topic, start int64) {
	for group, want := range t.positions.at(time.Now()) {
		_ = h.call(3*time.Second, func(ctx context.Context, cl *kgo.Client) error {
			plan, err := groupadmin.PlanExactReset(ctx, cl, group, nil, groupadmin.LogStart)
			if err != nil {
				return err
			}
			got := positionBefore(plan, t)
			hasAdvanced := want != noPosition && want.offset < got.offset && got.offset <= start
			if got != want && !hasAdvanced {
				h.fail(undoIsExact, "%s was at %v in %s, and is at %v", group, want, t.name, got)
			}
			h.achieved("positions compared")
			return nil
		})
	}
}

// resetPosition most often goes on with the command that the reset prints.
func (h *history) resetPosition(t *topic) {
	group, to := pick(h, readers, workers), admin.Position{Text: pick(h, "start", "end", "-1")}
	var plan groupadmin.ResetPlan
	line := fmt.Sprintf("ottla group reset-offsets %s --topic %s --to %s", group, t.name, to.Text)
	err := h.command(line, commandTimeout, func(ctx context.Context, cl *kgo.Client) (err error) {
		plan, err = groupadmin.PlanReset(ctx, cl, group, []string{t.name}, to, groupadmin.LogStart)
		return err
	})
	reset := func(ctx context.Context, cl *kgo.Client) error {
		return groupadmin.ApplyReset(ctx, cl, group, plan)
	}
	if err != nil || !h.move(t, group, position{offset: plan.After[t.name][0].At}, reset) || h.chance(30) {
		return
	}
	h.say("%s", plan.UndoCommand(group))
	offsets, err := groupadmin.ParseOffsets(plan.Undo())
	h.must(err)
	undone := h.move(t, group, positionBefore(plan, t), func(ctx context.Context, cl *kgo.Client) (err error) {
		if plan, err = groupadmin.PlanExactReset(ctx, cl, group, offsets, groupadmin.LogStart); err != nil {
			return err
		}
		return reset(ctx, cl)
	})
	if !undone {
		h.fail(undoIsExact, "the command that a reset has printed fails")
	}
	if start, _, err := h.bounds(t); err == nil {
		h.checkPositions(t, start)
		h.achieved("reset undone: " + group)
	}
}
