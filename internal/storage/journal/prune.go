package journal

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"ottla/controller/image"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
)

// keptImages includes one for a restore to fall back on.
const keptImages = 2

// errDamaged stops the pruner until the partitions' leaders have replaced what is lost.
var errDamaged = errors.New("a broker's last objects are lost")

// pruner deletes the objects that two successive runs have found superseded. The time between the runs
// lets late uploads land, and readers finish.
type pruner struct {
	superseded map[string]bool
	tails      tailPruner
}

// run needs img to be in the store.
func (p *pruner) run(ctx context.Context, b bucket.Bucket, owner prefix.Owner, img *image.Image) error {
	v, err := Open(ctx, b)
	if err != nil {
		return err
	}
	generation, err := owner.Confirm(ctx)
	if err != nil {
		return err
	}
	v.IgnoreAbandoned(img)
	v.dropReplaced(img, generation)
	if len(v.Problems) > 0 { // what looks superseded may be all that is left
		p.superseded = nil
		return fmt.Errorf("%w: %s", errDamaged, v.Problems[0])
	}
	kept, err := inherited(ctx, b, img)
	if err != nil {
		return err
	}
	var heartbeats, objects []string
	found := map[string]bool{}
	collect := func(keys *[]string, key string) {
		if found[key] = true; p.superseded[key] {
			*keys = append(*keys, key)
		}
	}
	for _, s := range v.sessions {
		if s.id.generation <= kept {
			continue
		}
		needed, whole := v.needed(s, generation, img)
		if whole && s.beatInfo.Key != "" {
			collect(&heartbeats, s.beatInfo.Key)
		}
		for _, n := range slices.Sorted(maps.Keys(s.objects)) {
			if whole || !needed(n) {
				collect(&objects, s.objects[n].Key)
			}
		}
	}
	for _, listed := range v.images[min(keptImages, len(v.images)):] {
		if listed.id.generation > kept {
			collect(&objects, listed.info.Key)
		}
	}
	p.superseded = found
	tails, err := p.tails.garbage(ctx, v, generation, img)
	if err != nil {
		return err
	}
	// A heartbeat that outlived its session's objects would have them reported as missing.
	for _, keys := range [][]string{heartbeats, objects, tails} {
		if len(keys) == 0 {
			continue
		}
		if _, err := owner.Confirm(ctx); err != nil {
			return err
		}
		if err := b.Delete(ctx, keys); err != nil {
			return err
		}
	}
	return nil
}

// inherited returns the last generation whose journal a recovered cluster keeps, or 0. A partition that has had no
// leader since needs its catalog, for as long as the objects are spared.
func inherited(ctx context.Context, b bucket.Bucket, img *image.Image) (prefix.Generation, error) {
	g := prefix.Generation(img.InheritedGeneration())
	if g <= 0 {
		return 0, nil
	}
	if before, err := prefix.SparedBefore(ctx, b); err != nil || before <= g {
		return 0, err
	}
	return g, nil
}

// needed tells which objects of a session a restore may read, now or later. superseded is true if the
// session has ended and holds nothing of use.
func (v *View) needed(s *session, current prefix.Generation, img *image.Image) (_ func(int64) bool, superseded bool) {
	m, b := s.manifest, img.Broker(s.id.broker)
	// An image that is older than the session's proves neither that it has ended nor that a topic is deleted.
	informed := s.id.generation < current || s.id.generation == current && (m == nil || m.metadataOffset <= img.Offset())
	ended := informed && (s.id.generation < current || b == nil || b.Incarnation != s.id.incarnation)
	if m == nil {
		return func(int64) bool { return true }, ended
	}
	exists := func(p protocol.TopicIDPartition) bool { return !informed || img.Partition(p.ID, p.Partition) != nil }
	var chains []chain
	for p, c := range m.chains {
		if v.chains[p] == s && exists(p) {
			chains = append(chains, c)
		}
	}
	useful := len(chains) > 0
	for p := range m.marks {
		useful = useful || (v.marks[p] == s || v.estimates[p] == s) && exists(p)
	}
	return func(n int64) bool {
		return n >= min(m.floor, s.manifestN) ||
			slices.ContainsFunc(chains, func(c chain) bool { return c.first <= n && n <= c.last })
	}, ended && !useful
}
