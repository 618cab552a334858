package trashadmin

// This file tells, before a deletion, whether it could be undone.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/async"
	"ottla/internal/base/marker"
	"ottla/internal/meta/trash"
)

// NotKept is the clause for a deleted topic that did not go to the trash.
const NotKept = "it is not in the trash, so only a backup can bring it back"

// Foresee is List with the Risks of the topics in req.Deleting. It asks every broker, because each purges by its own
// disks and memory. After an error the answer has what is known.
func Foresee(ctx context.Context, cl *kgo.Client, req trash.Request) (trash.Answer, error) {
	listed, err := List(ctx, cl)
	if listed.Stale {
		return listed, errStale
	}
	if err != nil || listed.KeepMs == 0 {
		return listed, err
	}
	ctx, cancel := context.WithTimeout(ctx, admin.ReportTimeout)
	defer cancel()
	brokers, err := liveBrokers(ctx, cl)
	answers, errs := make([]trash.Answer, len(brokers)), make([]error, len(brokers))
	req.Action, listed.Risks = trash.Foresee, map[string]string{}
	async.Each(brokers, func(i int, id int) { answers[i], errs[i] = call.Send(ctx, cl.Broker(id), req) })
	for i, id := range brokers {
		maps.Copy(listed.Risks, answers[i].Risks)
		if errs[i] != nil && !errors.Is(errs[i], kerr.InvalidRequest) { // release 1.0 lacks the action
			err = cmp.Or(err, fmt.Errorf("node %d: %w", id, errs[i]))
		}
	}
	return listed, err
}

// Warnings returns what a person must confirm before a deletion. It takes the results of Foresee. A cluster without a
// trash has none.
func Warnings(listed trash.Answer, err error) (warnings []string) {
	byReason := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(listed.Risks)) {
		byReason[listed.Risks[name]] = append(byReason[listed.Risks[name]], name)
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		warnings = append(warnings, fmt.Sprintf("only a backup could bring topic %s back: %s",
			admin.Abbreviate(byReason[reason]), reason))
	}
	if err != nil && !errors.Is(err, ErrNoTrash) {
		warnings = append(warnings, fmt.Sprintf("cannot tell whether this can be undone: %v", err))
	}
	return warnings
}

// OutlookOf says in a clause whether a topic that is deleted now can be restored. It takes the results of Foresee.
func OutlookOf(name string, listed trash.Answer, err error) string {
	switch {
	case listed.Risks[name] != "":
		return "only a backup can bring it back: " + listed.Risks[name]
	case errors.Is(err, ErrNoTrash):
		return "the broker has no trash, so this cannot be undone"
	case err != nil:
		return fmt.Sprintf("the deletion may be final (%v)", err)
	case listed.KeepMs == 0:
		return "the trash is off (" + marker.TrashMs + "), so only a backup can bring it back"
	}
	return "the trash keeps it for up to " + admin.FormatMillis(listed.KeepMs)
}
