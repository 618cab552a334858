package storageadmin

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/storage/status"
)

// verifyJournal has each broker verify and repair its journal, and then one read all of it as a restore would.
// rangeObjects includes a listing of the objects that the journal refers to.
func verifyJournal(ctx context.Context, cl *kgo.Client, brokers []int32, rangeObjects bool) (
	warnings, problems []string,
) {
	var repaired, skipped, failed admin.Causes[int32]
	var able []int32
	for _, a := range AskBrokers(ctx, cl, brokers, status.Request{Op: status.VerifyJournal}) {
		switch {
		case a.err == nil:
			able = append(able, a.node)
		case errors.Is(a.err, ErrNoTiering):
			skipped.Add("the journal was not checked, because this version cannot; upgrade it", a.node)
		default:
			failed.Add("cannot check the journal: "+health.WithoutObjectKeys(a.err.Error()), a.node)
		}
		if a.Repaired != "" {
			repaired.Add("wrote a part of the journal again, because "+a.Repaired+". "+
				finding.JournalDamaged.Row().Advice, a.node)
		}
	}
	warnings, problems = append(repaired.Lines(admin.NodeList), skipped.Lines(admin.NodeList)...), failed.Lines(admin.NodeList)
	if len(problems) > 0 || len(able) == 0 {
		return warnings, problems
	}
	a := AskBrokers(ctx, cl, able[:1], status.Request{Op: status.Inspect, Deep: rangeObjects})[0]
	if a.err != nil {
		return warnings, []string{fmt.Sprintf("node %d cannot read the store as a restore would: %v", a.node, a.err)}
	}
	for _, damage := range a.Damage {
		problems = append(problems, "a restore would refuse: "+damage+". If a node is down, start it: the partitions' "+
			"leaders write a lost journal again")
	}
	return warnings, problems
}
