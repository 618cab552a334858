package prefix

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/storage/bucket"
)

const generationsDir = "generations/"

func generationDir(g Generation) string { return fmt.Sprintf("%s%d/", generationsDir, g) }

// Latest returns the newest generation and the id of the cluster that owns it, or 0 and "" if no cluster
// has claimed the prefix. If the store has lost all claims, the generation is the highest that has left an
// object there, and the id is "".
func Latest(ctx context.Context, b bucket.Bucket) (Generation, string, error) {
	o, err := readOwners(ctx, b)
	return o.latest, o.owner, err
}

// owners is the history of a prefix.
type owners struct {
	latest Generation
	owner  string // of latest
	all    map[Generation]votes
}

// includes reports whether a cluster owns or has owned the prefix.
func (o owners) includes(clusterID string) bool {
	for _, v := range o.all {
		if slices.Contains(v[decided], clusterID) {
			return true
		}
	}
	return false
}

func readOwners(ctx context.Context, b bucket.Bucket) (owners, error) {
	o, err := readClaims(ctx, b)
	if err != nil || o.latest > 0 {
		return o, err
	}
	g, err := traced(ctx, b)
	if err != nil || g == 0 {
		return o, err
	}
	o, err = readClaims(ctx, b) // the first owner may have begun to write just now
	if err == nil && o.latest == 0 {
		o.latest = g
	}
	return o, err
}

func readClaims(ctx context.Context, b bucket.Bucket) (owners, error) {
	var latest Generation
	all := map[Generation]votes{}
	err := b.List(ctx, generationsDir, func(info bucket.Info) error {
		number, name, _ := strings.Cut(strings.TrimPrefix(info.Key, generationsDir), "/")
		if n, err := strconv.ParseInt(number, 10, 32); err == nil && n > 0 {
			g := Generation(n)
			if all[g] == nil {
				all[g] = votes{}
			}
			if all[g].add(name); len(all[g][decided]) > 0 {
				latest = max(latest, g)
			}
		}
		return nil
	})
	if err != nil {
		return owners{}, fmt.Errorf("read the store's owner: %w", err)
	}
	clusterID, err := all[latest].decision(generationDir(latest))
	if err != nil {
		return owners{}, err
	}
	return owners{latest, clusterID, all}, nil
}

// Claim takes the generation that follows after, which the caller got from Latest, and so fences the
// previous owner. It fails with ErrForeign if another cluster gets that generation or has a later one. A
// cluster may repeat the call, also from several nodes at once.
func Claim(ctx context.Context, b bucket.Bucket, after Generation, clusterID string) (Generation, error) {
	if clusterID == "" {
		return 0, errors.New("claim the store: the cluster has no id yet")
	}
	latest, owner, err := Latest(ctx, b)
	if err != nil {
		return 0, err
	}
	if latest < after {
		return 0, errLost(after)
	}
	if latest == after {
		if err := Assign(ctx, b, after+1, clusterID); err != nil {
			return 0, err
		}
		return after + 1, nil
	}
	if owner != clusterID {
		return 0, errForeign(latest, owner, clusterID)
	}
	return latest, nil
}

// Assign records that a cluster owns generation g, whatever earlier ones the store shows. It fails with
// ErrForeign if another cluster has that generation.
func Assign(ctx context.Context, b bucket.Bucket, g Generation, clusterID string) error {
	owner, err := agree(ctx, b, generationDir(g), clusterID)
	if err != nil {
		return fmt.Errorf("claim generation %d of the store: %w", g, err)
	}
	if owner != clusterID {
		return errForeign(g, owner, clusterID)
	}
	return nil
}

func errForeign(g Generation, owner, clusterID string) error {
	return fmt.Errorf("%w: cluster %s owns it (generation %d), and this is cluster %s; if that cluster was "+
		"restored or recovered from this one, stop this one, otherwise give each cluster its own ottla.storage.url",
		ErrForeign, owner, g, clusterID)
}

func errLost(g Generation) error {
	return fmt.Errorf("%w: generation %d is missing under %s, so the store was emptied, or replaced by an older "+
		"copy. Put its objects back, or correct ottla.storage.url. If it is this cluster's store, `ottla storage "+
		"reclaim` goes on with it. If its cluster is gone, run `ottla cluster restore`", ErrLost, g, generationsDir)
}
