package prefix

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/storage/bucket"
)

// A vote is an object named DIRECTORY/KIND.HEX, where HEX is its value. Readers only list, and writers
// never replace one value with another, so the store needs no conditional writes.
const (
	decided   = "decided"
	maxRounds = 50
)

func proposed(round int) string { return "proposed-" + strconv.Itoa(round) }
func accepted(round int) string { return "accepted-" + strconv.Itoa(round) }

// votes holds the values of each kind of vote in one directory.
type votes map[string][]string

// add records the object with the given name, unless it is not a vote.
func (v votes) add(name string) {
	kind, encoded, _ := strings.Cut(name, ".")
	if value, err := hex.DecodeString(encoded); err == nil && len(value) > 0 {
		v[kind] = append(v[kind], string(value))
	}
}

// decision returns the decided value, or "" if there is none yet.
func (v votes) decision(dir string) (string, error) {
	switch values := slices.Compact(slices.Sorted(slices.Values(v[decided]))); len(values) {
	case 0:
		return "", nil
	case 1:
		return values[0], nil
	default:
		return "", fmt.Errorf("%s in the store names both %s and %s: two stores were copied into one; "+
			"set ottla.storage.url to an unmixed copy", dir, values[0], values[1])
	}
}

// only reports whether no value other than the given one has a vote of this kind.
func (v votes) only(kind, value string) bool {
	return !slices.ContainsFunc(v[kind], func(other string) bool { return other != value })
}

func listVotes(ctx context.Context, b bucket.Bucket, dir string) (votes, error) {
	v := votes{}
	err := b.List(ctx, dir, func(info bucket.Info) error {
		v.add(strings.TrimPrefix(info.Key, dir))
		return nil
	})
	return v, err
}

func putVote(ctx context.Context, b bucket.Bucket, dir, kind, value string) error {
	return bucket.PutBytes(ctx, b, dir+kind+"."+hex.EncodeToString([]byte(value)), []byte(value+"\n"))
}

// agree returns the same value to every caller with the same directory: one that some caller proposed.
// It never waits for another caller, and a caller may fail at any point. DESIGN.md has the argument.
func agree(ctx context.Context, b bucket.Bucket, dir, value string) (string, error) {
	for round := 1; round <= maxRounds; round++ {
		seen, err := propose(ctx, b, dir, round, value)
		if err != nil {
			return "", err
		}
		if decision, err := seen.decision(dir); decision != "" || err != nil {
			return decision, err
		}
		switch {
		case !slices.Contains(seen[proposed(round)], value):
			return "", errNotListed(dir)
		case seen.only(proposed(round), value):
			return value, putVote(ctx, b, dir, decided, value)
		case len(seen[accepted(round)]) > 0:
			value = seen[accepted(round)][0] // it may have been decided
		default:
			value = slices.Min(seen[proposed(round)])
		}
	}
	return "", fmt.Errorf("no agreement on %s in the store after %d rounds with other writers", dir, maxRounds)
}

// propose casts the votes of one round, and returns the votes that the store has afterwards.
func propose(ctx context.Context, b bucket.Bucket, dir string, round int, value string) (votes, error) {
	if err := putVote(ctx, b, dir, proposed(round), value); err != nil {
		return nil, err
	}
	seen, err := listVotes(ctx, b, dir)
	switch {
	case err != nil:
		return nil, err
	case !slices.Contains(seen[proposed(round)], value):
		return nil, errNotListed(dir)
	case !seen.only(proposed(round), value):
		// A list is no snapshot: it may show a rival's proposal and miss an earlier acceptance.
		return listVotes(ctx, b, dir)
	}
	if err := putVote(ctx, b, dir, accepted(round), value); err != nil {
		return nil, err
	}
	return listVotes(ctx, b, dir)
}

func errNotListed(dir string) error {
	return fmt.Errorf("the store does not list an object that was just written under %s: "+
		"tiered storage needs a store with strongly consistent lists", dir)
}
