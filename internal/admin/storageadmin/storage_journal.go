package storageadmin

import (
	"context"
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
	var repaired, failed admin.Causes[int32]
	for _, a := range AskBrokers(ctx, cl, brokers, status.Request{Op: status.VerifyJournal}) {
		if a.err != nil {
			failed.Add("cannot check the journal: "+health.WithoutObjectKeys(a.err.Error()), a.node)
		}
		if a.Repaired != "" {
			repaired.Add("wrote a part of the journal again, because "+a.Repaired+". "+
				finding.JournalDamaged.Row().Advice, a.node)
		}
	}
	warnings, problems = repaired.Lines(admin.NodeList), failed.Lines(admin.NodeList)
	if len(problems) > 0 || len(brokers) == 0 {
		return warnings, problems
	}
	a := AskBrokers(ctx, cl, brokers[:1], status.Request{Op: status.Inspect, Deep: rangeObjects})[0]
	if a.err != nil {
		return warnings, []string{fmt.Sprintf("node %d cannot read the store as a restore would: %v", a.node, a.err)}
	}
	for _, damage := range a.Damage {
		problems = append(problems, "a restore would refuse: "+damage+". If a node is down, start it: the partitions' "+
			"leaders write a lost journal again")
	}
	return warnings, problems
}
