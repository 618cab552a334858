package archive

// This file copies the backup to another store while its cluster runs.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/frame"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
)

// copyMarkerPrefix and the id of the original store make the key of an object that only a copy has.
const copyMarkerPrefix = "copy-of/"

// maxCopyRounds bounds how often a run begins again because the cluster has deleted objects that it was to copy.
const maxCopyRounds = 20

// CopyReport is the result of Copy, and the JSON output of `ottla backup copy`.
type CopyReport struct {
	Oldest   time.Time `json:"oldest_moment"`
	Newest   time.Time `json:"newest_moment"`
	Copied   int       `json:"copied_objects"`
	Bytes    int64     `json:"copied_bytes"`
	Deleted  int       `json:"deleted_objects"`
	Problems []string  `json:"problems"` // the objects that older moments need, and both stores lack
}

// copier is one run of Copy.
type copier struct {
	CopyReport
	from     bucket.Reader
	to       bucket.Bucket
	progress func(bytes int64)
	present  map[string]int64 // the sizes of the objects in to
	lost     map[string]error // why objects of from could not be read
}

// item is an object that a ledger needs.
type item struct {
	bucket.Info
	verify func(context.Context, bucket.Bucket) error
}

// Copy gives the store to the moments of the store from, and deletes what they do not need. It stores their objects,
// then their checkpoint, and then deletes. So an interrupted run leaves the moments of the last one.
func Copy(ctx context.Context, from, to bucket.Bucket, progress func(bytes int64)) (*CopyReport, error) {
	c := &copier{from: from, to: to, progress: progress, present: map[string]int64{}, lost: map[string]error{}}
	id, err := prefix.ReadID(ctx, from)
	if errors.Is(err, bucket.ErrNotFound) {
		return nil, errors.New("no cluster has used the store of --from: give its ottla.storage.url, with the whole prefix")
	}
	if err != nil {
		return nil, err
	}
	marker := fmt.Sprintf("%s%x", copyMarkerPrefix, id[:])
	if err := c.checkTarget(ctx, marker); err != nil {
		return nil, err
	}
	if err := put(ctx, to, marker, frame.New(marker).Finish()); err != nil {
		return nil, err
	}
	if err := prefix.CopyVotes(ctx, from, to); err != nil {
		return nil, err
	}
	l, err := c.copyMoments(ctx, from)
	if err != nil {
		return nil, err
	}
	keep, err := c.publish(ctx, l)
	if err != nil {
		return nil, err
	}
	return &c.CopyReport, c.deleteAllBut(ctx, keep)
}

func isCopied(key string) bool {
	return strings.HasPrefix(key, KeyPrefix) || strings.HasPrefix(key, object.KeyPrefix)
}

// checkTarget lists the target, which must be empty or a copy of the same store.
func (c *copier) checkTarget(ctx context.Context, marker string) error {
	var foreign string
	err := bucket.Each(ctx, c.to, "", func(info bucket.Info) {
		c.present[info.Key] = info.Size
		if info.Key != marker && !isCopied(info.Key) && !prefix.IsVote(info.Key) {
			foreign = info.Key
		}
	})
	if err != nil || len(c.present) == 0 {
		return err
	}
	if _, isCopy := c.present[marker]; !isCopy || foreign != "" {
		return fmt.Errorf("the store of --to is in use, or is no copy of this backup: it has %s. Choose an empty one",
			cmp.Or(foreign, slices.Min(slices.Collect(maps.Keys(c.present)))))
	}
	return nil
}

// copyMoments returns a ledger whose objects the target has, except the lost ones. An object counts as lost only if a
// ledger still lists it after the attempt. Otherwise the coordinator has replaced it, or it has expired.
func (c *copier) copyMoments(ctx context.Context, from bucket.Bucket) (*ledger, error) {
	before, _, err := load(ctx, c.to, nil)
	if isDamage(err) { // the first run was interrupted, or this one repairs the copy
		before, err = emptyLedger(), nil
	}
	if err != nil {
		return nil, err
	}
	for range maxCopyRounds {
		l, _, err := load(ctx, from, nil)
		switch {
		case err != nil:
			return nil, err
		case l.window().Moments == 0:
			return nil, fmt.Errorf("%v, so the copy stays as it is", l.window())
		case !l.mayContinue(before):
			return nil, fmt.Errorf("the backup has begun again, or the store of --from is outdated. The copy stays as it "+
				"is: %v. Choose an empty store for a new copy", before.window())
		}
		known := len(c.lost)
		if err := c.copyItems(ctx, l.items()); err != nil || len(c.lost) == known {
			return l, err
		}
	}
	return nil, errors.New("the cluster replaces objects faster than they are copied. The copy keeps its moments, " +
		"and the next run continues with what this one has copied")
}

// mayContinue is false if l is an earlier state than before, or has given the numbers of its steps to later ones.
func (l *ledger) mayContinue(before *ledger) bool {
	if len(before.steps) == 0 {
		return true
	}
	first, last := l.steps[0], before.steps[len(before.steps)-1]
	isRenumbered := first.id <= last.id && first.timeMs > last.timeMs
	return l.clock >= before.clock && !isRenumbered
}

func (l *ledger) items() (all []item) {
	packs := map[name]Pack{}
	for _, pack := range l.packs {
		packs[pack.name()] = pack
	}
	for n, size := range l.contents {
		info := bucket.Info{Key: n.key(), Size: size}
		all = append(all, item{info, func(ctx context.Context, b bucket.Bucket) (err error) {
			if pack, isPack := packs[n]; isPack {
				_, err = pack.read(ctx, b, func(Run) bool { return true })
			} else {
				_, err = frame.Read(ctx, b, info)
			}
			return err
		}})
	}
	for p, refs := range l.objects {
		for _, r := range refs {
			if r.ID.Generation > 0 { // the others stand for lost records
				all = append(all, item{bucket.Info{Key: object.Key(p, r.ID, r.Base), Size: r.Size()},
					func(ctx context.Context, b bucket.Bucket) error { return object.Verify(ctx, b, p, r.Range) }})
			}
		}
	}
	return all
}

func (c *copier) copyItems(ctx context.Context, all []item) error {
	seen := map[string]bool{} // several chains can refer to one range object
	all = slices.DeleteFunc(all, func(i item) bool {
		skipped := seen[i.Key] || c.present[i.Key] == i.Size || c.lost[i.Key] != nil
		seen[i.Key] = true
		return skipped
	})
	transfer := func(ctx context.Context, i item) (damage, _ error) {
		data := make([]byte, i.Size)
		err := c.from.Get(ctx, i.Key, 0, data)
		if err == nil {
			err = i.verify(ctx, download{data: data})
		}
		if isDamage(err) {
			return err, nil
		}
		if err != nil {
			return nil, err
		}
		return nil, bucket.PutBytes(ctx, c.to, i.Key, data)
	}
	return prefetch(ctx, all, func(i item) int64 { return i.Size }, transfer, func(i item, damage, err error) error {
		if damage != nil {
			c.lost[i.Key] = damage
		} else if err == nil {
			c.present[i.Key], c.Copied, c.Bytes = i.Size, c.Copied+1, c.Bytes+i.Size
			c.progress(c.Bytes)
		}
		return err
	})
}

// download serves one object to the functions that verify it, which only call Get.
type download struct {
	bucket.Bucket
	data []byte
}

func (d download) Get(_ context.Context, _ string, position int64, p []byte) error {
	if position+int64(len(p)) > int64(len(d.data)) {
		return bucket.ErrShort
	}
	copy(p, d.data[position:])
	return nil
}

// publish stores the ledger as a checkpoint, unless its newest moment is damaged. It returns the keys that it needs.
func (c *copier) publish(ctx context.Context, l *ledger) (keep map[string]bool, _ error) {
	keep, c.Problems = map[string]bool{}, []string{}
	for _, i := range l.items() {
		if err := c.lost[i.Key]; err != nil && !keep[i.Key] {
			c.Problems = append(c.Problems, fmt.Sprintf("%s: %v", i.Key, err))
		}
		keep[i.Key] = true
	}
	w := l.window()
	if len(c.Problems) > 0 {
		newest, err := (&Archive{c.to, l}).Newest(ctx)
		if err == nil {
			_, err = newest.Verify(ctx)
		}
		if err != nil {
			return nil, fmt.Errorf("%w. The copy keeps its moments. Run `ottla backup verify`, so that the brokers "+
				"store again what later moments need. Copy again once `ottla backup status` shows a newer moment", err)
		}
	}
	if err := prefix.CopyVotes(ctx, c.from, c.to); err != nil { // either store may have been claimed meanwhile
		return nil, err
	}
	// No step has the nonce, and the revision rises with each step. So of two runs the later state wins.
	l = l.clone()
	l.nonce, l.head.revision = 0, l.head.revision+int64(l.last)
	for copyNumber := range checkpointCopies {
		key := l.head.key(copyNumber)
		if err := put(ctx, c.to, key, l.encode(key)); err != nil {
			return nil, err
		}
		keep[key] = true
	}
	c.Oldest, c.Newest = w.Oldest.UTC(), w.Newest.UTC()
	return keep, nil
}

// deleteAllBut deletes the earlier checkpoints first.
func (c *copier) deleteAllBut(ctx context.Context, keep map[string]bool) error {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(c.present)), func(key string) bool { // heads sort first
		_, isHead := parseHead(key)
		_, isNamed := parseName(key)
		_, _, _, isRange := object.ParseKey(key)
		return keep[key] || !(isHead || isNamed || isRange)
	})
	return bucket.DeleteInBatches(keys, keysPerDelete, func(some []string) error {
		if err := c.to.Delete(ctx, some); err != nil {
			return fmt.Errorf("the copy has the new moments, but its expired objects remain: %w", err)
		}
		c.Deleted += len(some)
		return nil
	})
}
