package storageadmin

// This file reports on the journal in the object store, and on the settings that a restore takes from it.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/storage/status"
	"ottla/protocol/config"
)

// Kinds of Finding about what a restore needs.
const (
	KindJournalDamaged = "journal_damaged" // a notice once the broker has repaired it
	KindSettingsDiffer = "settings_differ" // a notice: brokers disagree on what they keep
)

// repairNotice is how long health mentions a repair of the journal.
const repairNotice = time.Hour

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
		case errors.Is(a.err, ErrNoTiering) || strings.Contains(a.err.Error(), "does not know the storage operation"):
			skipped.Add("the journal was not checked, because this version cannot; upgrade it", a.node)
		default:
			failed.Add("cannot check the journal: "+withoutObjectKeys(a.err.Error()), a.node)
		}
		if a.Repaired != "" {
			repaired.Add("wrote a part of the journal again, because "+a.Repaired+". "+lostJournalAdvice, a.node)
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
		if strings.Contains(damage, "journal") {
			damage += ". A partition's leader writes its journal again, so start any node that is down"
		}
		problems = append(problems, "a restore would refuse: "+damage)
	}
	return warnings, problems
}

const lostJournalAdvice = "Check the bucket's lifecycle rules, and who else may delete there"

func (s storageSurvey) addJournalChecks(node int32, c status.JournalChecks) {
	switch {
	case c.Damage != "":
		s.add(storageCause{KindJournalDamaged, false,
			"the store has lost a part of the journal, so a restore would refuse, and unused objects are kept",
			"The partitions' leaders write it again, so each needs one; `ottla storage flush` waits for that. " +
				lostJournalAdvice}, node, c.Damage)
	case c.Repaired != "" && c.RepairedMs < repairNotice.Milliseconds():
		s.add(storageCause{KindJournalDamaged, true, "the store had lost a part of the journal, which is written again",
			lostJournalAdvice}, node, c.Repaired)
	}
}

// differingSettings compares the settings by which brokers keep records. A difference is only a notice, because every
// rolling change of such a setting passes through one.
func differingSettings(answers []storageAnswer) (findings []admin.Finding) {
	byName := map[string]*admin.Causes[int32]{}
	for _, a := range answers {
		if a.Broker == nil {
			continue
		}
		for name, value := range a.Broker.Safeguards {
			if byName[name] == nil {
				byName[name] = new(admin.Causes[int32])
			}
			byName[name].Add(value, a.node)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		var values []string
		for _, value := range byName[name].Order {
			values = append(values, fmt.Sprintf("%q on %s", value, admin.NodeList(byName[name].Affected[value])))
		}
		if len(values) > 1 {
			text := fmt.Sprintf("%s is %s. Each broker applies its own value to what it leads, so the one that keeps the "+
				"least, or admits the most, decides in the end. Give all brokers the same value",
				name, strings.Join(values, ", and "))
			isForLogins := strings.HasPrefix(name, "sasl.") // only its static value counts
			if d := config.Lookup(config.Broker, name); d != nil && d.Mode != config.ReadOnly && !isForLogins {
				text += ". A new node takes the others' value as a dynamic config, which overrides its static one until " +
					"`ottla config unset broker/ID " + name + "`"
			}
			findings = append(findings, admin.Finding{Kind: KindSettingsDiffer, Node: -1, Notice: true, Message: text})
		}
	}
	return findings
}
