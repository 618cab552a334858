package archive

// This file compares the store with the ledger, and keeps damage away from later moments.

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/frame"
	"ottla/internal/storage/object"
)

// One check reads at most this much, besides the objects that are known or seem to be damaged.
const (
	objectsPerCheck = 256
	bytesPerCheck   = 256 << 20
)

// note records what a reading of an object has found. It returns an error that is not about the object.
func (p *pass) note(key string, err error) error {
	switch {
	case err == nil:
		delete(p.damage, key)
	case isDamage(err):
		p.damage[key] = err.Error()
	default:
		return err
	}
	return nil
}

// check lists the store for orphans and missing objects, and reads some objects in turn.
func (p *pass) check(ctx context.Context) error {
	unseen := maps.Collect(p.view.contents)
	// A later step may yet list an object. A purge does not wait for one while the backup is off.
	isLast := p.upkeep.isPurging && !p.policy.Enabled
	err := bucket.Each(ctx, p.o.Bucket, KeyPrefix, func(info bucket.Info) {
		n, ok := parseName(info.Key)
		size, listed := unseen[n]
		switch {
		case !ok:
		case listed && size == info.Size && p.damage[info.Key] == "":
			unseen[n] = 0
		case !listed && (n.step <= p.view.last || isLast):
			p.orphans = append(p.orphans, info.Key)
		}
	})
	if err != nil {
		return err
	}
	if err := p.readObjects(ctx, p.view.items(p.sample(unseen))); err != nil {
		return err
	}
	return p.checkKeptRanges(ctx)
}

// sample returns the suspect objects, which have a size in unseen, and the others whose turn it is.
func (p *pass) sample(unseen map[name]int64) map[name]int64 {
	if len(unseen) == 0 || p.upkeep.readsAll {
		return maps.Collect(p.view.contents)
	}
	// A coordinator that often restarts must not read the same objects each time.
	first := cmp.Or(p.upkeep.checked, rand.IntN(len(unseen))) % len(unseen)
	if len(unseen) <= objectsPerCheck && p.view.window().Bytes <= bytesPerCheck {
		first = 0
	}
	chosen := map[name]int64{}
	i, budget := 0, int64(bytesPerCheck)
	for n, size := range p.view.contents {
		if i >= first && i < first+objectsPerCheck && budget > 0 {
			chosen[n] = size
			budget -= size
			p.upkeep.checked = i + 1
		} else if unseen[n] != 0 {
			chosen[n] = size
		}
		i++
	}
	return chosen
}

// item is an object that a ledger lists. verify reads all of it from a bucket, and checks it.
type item struct {
	bucket.Info
	verify func(context.Context, bucket.Bucket) error
}

func (i item) size() int64 { return i.Size }

// items takes some of the ledger's contents.
func (l *ledger) items(sizes map[name]int64) (all []item) {
	for _, pack := range l.packs {
		if size, wanted := sizes[pack.name()]; wanted {
			info := bucket.Info{Key: pack.name().key(), Size: size}
			all = append(all, item{info, func(ctx context.Context, b bucket.Bucket) error {
				_, err := pack.read(ctx, b, func(Run) bool { return true })
				return err
			}})
		}
	}
	for n, size := range sizes {
		if n.directory != packsPrefix {
			info := bucket.Info{Key: n.key(), Size: size}
			all = append(all, item{info, func(ctx context.Context, b bucket.Bucket) error {
				_, err := frame.Read(ctx, b, info)
				return err
			}})
		}
	}
	return all
}

func (p *pass) readObjects(ctx context.Context, all []item) error {
	fetch := func(ctx context.Context, i item) (struct{}, error) { return struct{}{}, i.verify(ctx, p.o.Bucket) }
	return prefetch(ctx, all, item.size, fetch, func(i item, _ struct{}, err error) error { return p.note(i.Key, err) })
}

// keptRanges returns the size of each range object that only older moments need. Leaders check the others.
func (l *ledger) keptRanges() map[string]int64 {
	sizes := map[string]int64{}
	for partition, refs := range l.objects {
		for _, r := range refs.unlisted() {
			sizes[object.Key(partition, r.ID, r.Base)] = r.Size()
		}
	}
	return sizes
}

func (p *pass) checkKeptRanges(ctx context.Context) error {
	sizes := p.view.keptRanges()
	if len(sizes) == 0 {
		return nil
	}
	err := bucket.Each(ctx, p.o.Bucket, object.KeyPrefix, func(info bucket.Info) {
		if sizes[info.Key] == info.Size {
			delete(sizes, info.Key)
			delete(p.damage, info.Key)
		}
	})
	for key := range sizes {
		p.damage[key] = key + " is missing or has the wrong size"
	}
	return err
}

// heal records the damage of the objects that l lists, and makes later steps independent of them.
// The caller holds turn.
func (p *pass) heal(l *ledger) {
	known := l.damage
	l.damage = map[string]string{}
	if len(p.damage) == 0 {
		return
	}
	listed := l.keptRanges()
	for n, size := range l.contents {
		listed[n.key()] = size
	}
	for key, finding := range p.damage {
		n, _ := parseName(key)
		isLostStep := n.directory == stepsPrefix && n.step >= p.baseID // see catchUp
		if listed[key] == 0 && !isLostStep {
			continue
		}
		l.damage[key] = finding
		if known[key] == "" {
			p.continues, p.image = false, imageInfo{}
		}
	}
	for _, pack := range l.packs {
		if key := pack.name().key(); l.damage[key] == "" || known[key] != "" {
			continue
		}
		for _, partition := range pack.chainsIn(l.positions) {
			position := l.positions[partition]
			position.Broken = true
			l.positions[partition] = position
		}
	}
}
