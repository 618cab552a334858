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
		listed.Expiry.Partitions += answers[i].Expiry.Partitions
		listed.Expiry.Records += answers[i].Expiry.Records
		listed.Expiry.Expired += answers[i].Expiry.Expired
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

// ForecastRestore returns what a person must confirm before a Restore: the records that its retention deletes, and
// the Warnings for a topic that it replaces.
func ForecastRestore(ctx context.Context, cl *kgo.Client, e trash.Entry, req trash.Request) (warnings []string) {
	expires := req.RetentionMs != nil && *req.RetentionMs >= 0
	if !expires && !req.Replace {
		return nil
	}
	req.ID = e.ID
	if req.Replace {
		req.Deleting = []string{req.As}
	}
	listed, err := Foresee(ctx, cl, req)
	warnings = Warnings(listed, err)
	if !expires {
		return warnings
	}
	counted, limit := listed.Expiry, admin.FormatMillis(*req.RetentionMs)
	if counted.Expired > 0 {
		warnings = append(warnings, fmt.Sprintf("the restore deletes up to %d of %s for good, because they are older "+
			"than %s", counted.Expired, admin.Quantity(int(counted.Records), "record"), limit))
	}
	if missing := e.Partitions - counted.Partitions; missing > 0 {
		warnings = append(warnings, fmt.Sprintf("the restore may delete records older than %s in %s whose leader has "+
			"not counted them", limit, admin.Quantity(missing, "partition")))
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
