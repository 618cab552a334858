package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/internal/base/phrase"
	"ottla/internal/meta/finding"
	"ottla/internal/storage/status"
	"ottla/protocol/config"
)

// AcrossStores raises the findings that take the statuses of all brokers. It looks at their partitions only if there
// are OtherCopyWriters.
func AcrossStores(stores []Store) []finding.Raised {
	found := append(OfBackup(stores), differingSettings(stores)...)
	if slices.ContainsFunc(stores, LacksObjects) {
		for _, node := range OtherCopyWriters(stores) {
			found = append(found, finding.ObjectsDamaged.SharedAt(node, WroteOtherCopy, "").Advise(OtherCopyAdvice))
		}
	}
	return found
}

// What to say about missing objects if there are OtherCopyWriters.
const (
	WroteOtherCopy  = "another copy of the object store has been written, and may have the missing objects"
	OtherCopyAdvice = "Before any trim, copy the objects that the store lacks back from that copy, and overwrite none"
)

// OtherCopyWriters returns the brokers whose endpoint has led to a copy of the store for a while.
func OtherCopyWriters(stores []Store) (nodes []int32) {
	for _, s := range stores {
		if s.Store.WroteOtherCopy {
			nodes = append(nodes, s.Node)
		}
	}
	return nodes
}

// LacksObjects reports whether a leader knows of a missing or corrupt object.
func LacksObjects(s Store) bool {
	return slices.ContainsFunc(s.Partitions, func(p status.Partition) bool {
		return len(p.Damaged) > 0 || p.Wait == status.WaitDamaged
	})
}

// differingSettings compares the settings by which brokers keep records. A difference passes the check, because every
// rolling change of such a setting passes through one.
func differingSettings(stores []Store) (found []finding.Raised) {
	byName := map[string]*phrase.Causes[int32]{}
	for _, s := range stores {
		for name, value := range s.Safeguards {
			if byName[name] == nil {
				byName[name] = new(phrase.Causes[int32])
			}
			byName[name].Add(value, s.Node)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		var values []string
		for _, value := range byName[name].Order {
			values = append(values, fmt.Sprintf("%q on %s", value, phrase.NodeList(byName[name].Affected[value])))
		}
		if len(values) < 2 {
			continue
		}
		f := finding.SettingsDiffer.At(finding.NoNode, "%s is %s. Each broker applies its own value to what it leads, so "+
			"the one that keeps the least, or admits the most, decides in the end", name, strings.Join(values, ", and "))
		isForLogins := strings.HasPrefix(name, "sasl.") // only its static value counts
		if d := config.Lookup(config.Broker, name); d != nil && d.Mode != config.ReadOnly && !isForLogins {
			f.Advice += ". A new node takes the others' value as a dynamic config, which overrides its static one until " +
				"`ottla config unset broker/ID " + name + "`"
		}
		found = append(found, f)
	}
	return found
}
