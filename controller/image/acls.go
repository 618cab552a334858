package image

import (
	"hash/maphash"
	"iter"
	"slices"

	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/acl"
)

// ACLs is an immutable set of ACLs, grouped by resource pattern. Images share the same pointer
// until an ACL changes. A nil *ACLs is the empty set.
type ACLs struct {
	byPattern table[acl.Pattern, []acl.Entry] // each list is sorted and not empty
	count     int
}

// ACLs returns the cluster's ACLs; nil if there are none.
func (i *Image) ACLs() *ACLs { return i.acls }

// Len returns the number of ACLs.
func (s *ACLs) Len() int {
	if s == nil {
		return 0
	}
	return s.count
}

// Entries returns the entries of exactly that pattern, in the order of acl.CompareEntries. It does
// not allocate. The caller must not modify the result.
func (s *ACLs) Entries(p acl.Pattern) []acl.Entry {
	if s == nil {
		return nil
	}
	return s.byPattern.shard(hashPattern(p))[p]
}

// Contains reports whether a is in the set.
func (s *ACLs) Contains(a acl.ACL) bool {
	_, found := slices.BinarySearchFunc(s.Entries(a.Pattern), a.Entry, acl.CompareEntries)
	return found
}

// Patterns yields each pattern with its entries, in no particular order.
func (s *ACLs) Patterns() iter.Seq2[acl.Pattern, []acl.Entry] {
	if s == nil {
		s = &ACLs{}
	}
	return s.byPattern.all()
}

// All yields the ACLs, sorted by pattern and then by entry.
func (s *ACLs) All() iter.Seq[acl.ACL] {
	return s.Matching(&acl.Filter{Resource: acl.Any, Type: acl.Any, Operation: acl.Any, Permission: acl.Any})
}

// Matching yields the ACLs that a filter selects, sorted by pattern and then by entry.
func (s *ACLs) Matching(f *acl.Filter) iter.Seq[acl.ACL] {
	return func(yield func(acl.ACL) bool) {
		for _, p := range s.candidates(f) {
			for _, entry := range s.Entries(p) {
				if f.MatchesEntry(entry) && !yield(acl.ACL{Pattern: p, Entry: entry}) {
					return
				}
			}
		}
	}
}

// candidates returns, sorted, the patterns under which the filter may select an ACL.
func (s *ACLs) candidates(f *acl.Filter) (patterns []acl.Pattern) {
	if p, only := f.OnlyPattern(); only {
		return []acl.Pattern{p}
	}
	for p, entries := range s.Patterns() {
		if f.MatchesPattern(p) && slices.ContainsFunc(entries, f.MatchesEntry) {
			patterns = append(patterns, p)
		}
	}
	slices.SortFunc(patterns, acl.ComparePatterns)
	return patterns
}

func hashPattern(p acl.Pattern) uint64 { return maphash.String(seed, p.Name) }

// ACLRecord returns the record that adds a, or removes it.
func ACLRecord(a acl.ACL, removed bool) *record.Record {
	return record.Of(&record.AccessControlEntry{
		ResourceType: int32(a.Resource), PatternType: int32(a.Type), ResourceName: a.Name,
		Principal: a.Principal, Host: a.Host, Operation: int32(a.Operation), Permission: int32(a.Permission),
		Removed: removed,
	})
}

func (i *Image) aclRecords() (rs []*record.Record) {
	for a := range i.acls.All() {
		rs = append(rs, ACLRecord(a, false))
	}
	return rs
}

// aclEdit collects the ACL records of one Apply. It rebuilds each changed pattern's list once, so
// that a large change of one pattern does not take quadratic time.
type aclEdit struct {
	old     *ACLs
	changes map[acl.Pattern]map[acl.Entry]bool // whether the entry exists afterwards
}

// changeACL notes one record. Adding an existing ACL and removing a missing one change nothing.
func (e *editor) changeACL(k *record.AccessControlEntry) {
	if e.acls == nil {
		e.acls = &aclEdit{old: e.old.acls}
	}
	pattern := acl.Pattern{
		Resource: protocol.ResourceType(k.ResourceType), Type: acl.PatternType(k.PatternType), Name: k.ResourceName,
	}
	entry := acl.Entry{
		Principal: k.Principal, Host: k.Host,
		Operation: protocol.Operation(k.Operation), Permission: acl.Permission(k.Permission),
	}
	a := acl.ACL{Pattern: pattern, Entry: entry}
	e.acls.set(a, !k.Removed)
	e.setACLOwner(a, k.Mirror)
}

func (e *aclEdit) set(a acl.ACL, exists bool) {
	if e.changes == nil {
		e.changes = map[acl.Pattern]map[acl.Entry]bool{}
	}
	if e.changes[a.Pattern] == nil {
		e.changes[a.Pattern] = map[acl.Entry]bool{}
	}
	e.changes[a.Pattern][a.Entry] = exists
}

func (e *aclEdit) finish() *ACLs {
	var byPattern tableEdit[acl.Pattern, []acl.Entry]
	if e.old != nil {
		byPattern = edit(e.old.byPattern)
	}
	count := e.old.Len()
	for pattern, changes := range e.changes {
		before := e.old.Entries(pattern)
		var after []acl.Entry
		for _, entry := range before {
			if _, changed := changes[entry]; !changed {
				after = append(after, entry)
			}
		}
		for entry, exists := range changes {
			if exists {
				after = append(after, entry)
			}
		}
		slices.SortFunc(after, acl.CompareEntries)
		count += len(after) - len(before)
		if len(after) == 0 {
			byPattern.remove(hashPattern(pattern), pattern)
		} else {
			byPattern.set(hashPattern(pattern), pattern, after)
		}
	}
	if count == 0 {
		return nil
	}
	return &ACLs{byPattern: byPattern.table, count: count}
}
