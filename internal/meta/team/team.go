// Package team has teams and groups of users as values: what the metadata stores, and what tools exchange with brokers.
//
// A team is a name prefix, its owners, its limits and its rules. Prefixes do not overlap, so a name belongs to at most
// one team.
package team

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"

	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/config"
)

const (
	// DeadLetterPrefix is the default beginning of a dead-letter topic. dlq.NAME belongs to the team of NAME.
	DeadLetterPrefix = "dlq."
	// DefaultMaxPartitions applies to a team that has no limit of its own.
	DefaultMaxPartitions = 1000

	// separators are the characters in which a prefix may end, so that "pay" cannot take "payroll".
	separators        = "._-"
	subjectSeparators = separators + "/"

	maxNameBytes      = 64
	maxPrincipalBytes = 1024
	maxListed         = 64 // owners, rules or subject prefixes of a team
)

// Team is the stored form of a team. A limit of 0 is not set.
type Team struct {
	Name   string `json:"name"`
	Prefix string `json:"prefix"`
	// SubjectPrefixes begin further schema subjects of the team, such as the names of its records.
	SubjectPrefixes []string `json:"subject_prefixes,omitempty"`
	Owners          []string `json:"owners,omitempty"` // principals, with their types
	Rules           []string `json:"rules,omitempty"`  // see config.Rule

	MaxPartitions int64 `json:"max_partitions,omitempty"`
	MaxBytes      int64 `json:"max_bytes,omitempty"`    // of one replica of each partition, on the brokers' disks
	ProduceRate   int64 `json:"produce_rate,omitempty"` // bytes a second, on each broker
	FetchRate     int64 `json:"fetch_rate,omitempty"`   // likewise

	// CreatedMs tells the team from an earlier one of its name. The controller sets it.
	CreatedMs int64 `json:"created_ms,omitempty"`
}

// PartitionLimit is how many partitions the team's topics may have.
func (t *Team) PartitionLimit() int64 { return cmp.Or(t.MaxPartitions, DefaultMaxPartitions) }

// Normalize sorts the lists, and spells the rules alike. It returns an error if the team cannot be stored.
func (t *Team) Normalize() error {
	if !isName(t.Name, "_-") {
		return fmt.Errorf("a team's name has 1 to %d letters, digits, '_' and '-', and begins with a letter or a digit",
			maxNameBytes)
	}
	if min(t.MaxPartitions, t.MaxBytes, t.ProduceRate, t.FetchRate) < 0 {
		return errors.New("a limit cannot be negative")
	}
	if t.MaxPartitions > math.MaxInt32 {
		return fmt.Errorf("the limit of partitions is at most %d", math.MaxInt32)
	}
	if max(len(t.Owners), len(t.Rules), len(t.SubjectPrefixes)) > maxListed {
		return fmt.Errorf("a team has at most %d owners, rules and subject prefixes each", maxListed)
	}
	errs := []error{checkPrefix(t.Prefix, separators)}
	for _, prefix := range t.SubjectPrefixes {
		errs = append(errs, checkPrefix(prefix, subjectSeparators))
	}
	for _, owner := range t.Owners {
		errs = append(errs, checkOwner(owner))
	}
	var rules []string
	for _, text := range t.Rules {
		parsed, err := config.ParseRules(text)
		errs = append(errs, err)
		for _, r := range parsed {
			rules = append(rules, r.String())
		}
	}
	t.Owners, t.SubjectPrefixes, t.Rules = sortedSet(t.Owners), sortedSet(t.SubjectPrefixes), sortedSet(rules)
	return cmp.Or(errs...)
}

// Equal compares what an administrator has chosen for two normalized teams. Nil equals only nil.
func (t *Team) Equal(other *Team) bool {
	if t == nil || other == nil {
		return t == other
	}
	return t.Name == other.Name && t.Prefix == other.Prefix && slices.Equal(t.SubjectPrefixes, other.SubjectPrefixes) &&
		slices.Equal(t.Owners, other.Owners) && slices.Equal(t.Rules, other.Rules) &&
		t.MaxPartitions == other.MaxPartitions && t.MaxBytes == other.MaxBytes &&
		t.ProduceRate == other.ProduceRate && t.FetchRate == other.FetchRate
}

// CheckApart returns an error if a name could belong to both teams.
func (t *Team) CheckApart(other *Team) error {
	for _, mine := range t.prefixes() {
		for _, theirs := range other.prefixes() {
			if overlap(mine, theirs) {
				return fmt.Errorf("the prefix %s overlaps the prefix %s of team %s", mine, theirs, other.Name)
			}
		}
	}
	return nil
}

func (t *Team) prefixes() []string { return append([]string{t.Prefix}, t.SubjectPrefixes...) }

// overlap takes '.' and '_' for the same, because topics whose names differ only in those collide.
func overlap(a, b string) bool {
	a, b = strings.ReplaceAll(a, ".", "_"), strings.ReplaceAll(b, ".", "_")
	return strings.HasPrefix(a, b) || strings.HasPrefix(b, a)
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

func isName(name, punctuation string) bool {
	for i, r := range name {
		isAlphanumeric := r < unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r))
		if !isAlphanumeric && (i == 0 || !strings.ContainsRune(punctuation, r)) {
			return false
		}
	}
	return name != "" && len(name) <= maxNameBytes
}

func checkPrefix(prefix, endings string) error {
	switch {
	case !isName(prefix, endings):
		return fmt.Errorf("invalid prefix %q: it has 2 to %d letters, digits and %q, and begins with a letter or a digit",
			prefix, maxNameBytes, endings)
	case !strings.ContainsAny(prefix[len(prefix)-1:], endings):
		return fmt.Errorf("the prefix %s must end in one of %q, as in %[1]s., or it would take other teams' names",
			prefix, endings)
	case overlap(prefix, DeadLetterPrefix), overlap(prefix, protocol.RedrivePrefix):
		return fmt.Errorf("the prefix %s is reserved for the queues of all teams", prefix)
	}
	return nil
}

func checkOwner(owner string) error {
	p := protocol.ParsePrincipal(owner)
	if p.Type != protocol.Anonymous.Type && p.Type != protocol.GroupType {
		return fmt.Errorf("invalid owner %q: write User:NAME or Group:NAME", owner)
	}
	return CheckMemberName(p.Name)
}

// CheckMemberName returns an error for the name of a user or a group that cannot own a team, or be in a group.
func CheckMemberName(name string) error {
	switch {
	case name == "" || len(name) > maxPrincipalBytes || name != strings.TrimSpace(name) ||
		strings.ContainsFunc(name, unicode.IsControl):
		return fmt.Errorf("invalid name %q: it has 1 to %d bytes, no control characters, and no blanks around it",
			name, maxPrincipalBytes)
	case name == acl.Wildcard || name == protocol.Anonymous.Name:
		return fmt.Errorf("%s stands for everybody: name a user or a group", name)
	}
	return nil
}

// Group is a group of users whose members the metadata lists.
type Group struct {
	Name    string   `json:"name"`
	Members []string `json:"members"` // names of users, sorted
}
