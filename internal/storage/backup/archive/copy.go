package archive

// This file copies the backup to another store while its cluster runs.

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ottla/internal/base/phrase"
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
	Problems []string  `json:"problems"` // the damage that has not stopped the run
	// Undeleted counts the expired objects that the copy's store refuses to delete. Refusal is one of its answers.
	Undeleted int    `json:"undeleted_objects"`
	Refusal   string `json:"refusal,omitempty"`
}

// CopyOptions are the arguments of Copy.
type CopyOptions struct {
	From, To bucket.Bucket
	// SkipVerify takes an object of an earlier run for intact if it has the right size.
	SkipVerify bool
	Progress   func(bytes int64) // of the objects that are copied or verified
}

// copier is one run of Copy.
type copier struct {
	CopyOptions
	CopyReport
	present map[string]bucket.Info // the objects in To
	highest head                   // of the checkpoints among them
	intact  map[string]bool        // the objects in To that the run has accepted
	lost    map[string]error       // why the run cannot give To an intact object
	done    int64                  // see Progress
}

// Copy gives the store To the moments of the store From, and deletes what they do not need. It stores their objects,
// then their checkpoint, and then deletes. So an interrupted run leaves the moments of the last one. It overwrites only
// corrupt objects, and so works on a write-once bucket.
func Copy(ctx context.Context, o CopyOptions) (*CopyReport, error) {
	c := &copier{CopyOptions: o, present: map[string]bucket.Info{}, intact: map[string]bool{}, lost: map[string]error{}}
	if err := c.claimTarget(ctx); err != nil {
		return nil, err
	}
	if err := prefix.CopyVotes(ctx, c.From, c.To); err != nil {
		return nil, err
	}
	l, err := c.copyMoments(ctx)
	if err != nil {
		return nil, err
	}
	keep, err := c.publish(ctx, l)
	if err != nil {
		return nil, err
	}
	if err := c.deleteAllBut(ctx, keep); err != nil {
		return nil, fmt.Errorf("the copy has the new moments, but its expired objects remain: %w", err)
	}
	return &c.CopyReport, nil
}

func isCopied(key string) bool {
	return strings.HasPrefix(key, KeyPrefix) || strings.HasPrefix(key, object.KeyPrefix)
}

// claimTarget lists the target, which must be a copy of the same store. It marks an empty one as such.
func (c *copier) claimTarget(ctx context.Context) error {
	id, err := prefix.ReadID(ctx, c.From)
	if errors.Is(err, bucket.ErrNotFound) {
		return errors.New("no cluster has used the store of --from: give its ottla.storage.url, with the whole prefix")
	}
	if err != nil {
		return err
	}
	marker := fmt.Sprintf("%s%x", copyMarkerPrefix, id[:])
	var foreign string
	err = bucket.Each(ctx, c.To, "", func(info bucket.Info) {
		c.present[info.Key] = info
		if h, ok := parseHead(info.Key); ok && h.compare(c.highest) > 0 {
			c.highest = h
		}
		if info.Key != marker && !isCopied(info.Key) && !prefix.IsVote(info.Key) {
			foreign = info.Key
		}
	})
	if err != nil {
		return err
	}
	if len(c.present) == 0 {
		return put(ctx, c.To, marker, frame.New(marker).Finish())
	}
	if _, isCopy := c.present[marker]; !isCopy || foreign != "" {
		return fmt.Errorf("the store of --to is in use, or is no copy of this backup: it has %s. Choose an empty one",
			cmp.Or(foreign, slices.Min(slices.Collect(maps.Keys(c.present)))))
	}
	return nil
}

// copyMoments returns a ledger whose objects the target has, except the lost ones. An object counts as lost only if a
// ledger still lists it after the attempt. Otherwise the coordinator has replaced it, or it has expired.
func (c *copier) copyMoments(ctx context.Context) (*ledger, error) {
	before, _, err := load(ctx, c.To, nil)
	if isDamage(err) { // the first run was interrupted, or this one repairs the copy
		before, err = emptyLedger(), nil
	}
	if err != nil {
		return nil, err
	}
	for range maxCopyRounds {
		l, _, err := load(ctx, c.From, nil)
		switch {
		case err != nil:
			return nil, err
		case l.window().Moments == 0:
			return nil, fmt.Errorf("%v, so the copy stays as it is", l.window())
		case !l.mayContinue(before):
			return nil, fmt.Errorf("the backup has begun again or has lost its newest moments, or the store of --from is "+
				"outdated. The copy stays as it is: %v. Choose an empty store for a new copy", before.window())
		}
		known := len(c.lost)
		if err := c.copyItems(ctx, l.allItems()); err != nil || len(c.lost) == known {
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

// allItems returns each object that the ledger needs, once.
func (l *ledger) allItems() []item {
	all := l.items(maps.Collect(l.contents))
	for p, refs := range l.objects {
		seen := map[object.ID]bool{} // several chains can refer to one range object
		for _, r := range refs {
			if r.ID.Generation > 0 && !seen[r.ID] { // generation 0 stands for lost records
				all = append(all, item{bucket.Info{Key: object.Key(p, r.ID, r.Base), Size: r.Size()},
					func(ctx context.Context, b bucket.Bucket) error { return object.Verify(ctx, b, p, r.Range) }})
			}
			seen[r.ID] = true
		}
	}
	return all
}

// copyItems handles the items that no earlier round has.
func (c *copier) copyItems(ctx context.Context, all []item) error {
	all = slices.DeleteFunc(all, func(i item) bool { return c.intact[i.Key] || c.lost[i.Key] != nil })
	present := maps.Clone(c.present) // for the concurrent transfers
	transfer := func(ctx context.Context, i item) (bool, error) { return c.transfer(ctx, i, present[i.Key]) }
	return prefetch(ctx, all, item.size, transfer, func(i item, isCopied bool, err error) error {
		if isDamage(err) {
			c.lost[i.Key] = err
			return nil
		}
		if err != nil {
			return err
		}
		if isCopied {
			c.present[i.Key] = bucket.Info{Key: i.Key, Size: i.Size, Modified: time.Now()}
			c.Copied, c.Bytes = c.Copied+1, c.Bytes+i.Size
		}
		c.intact[i.Key] = true
		c.done += i.Size
		c.Progress(c.done)
		return nil
	})
}

// transfer returns no error once the target has an item intact. old is what its listing had under the key, or zero.
func (c *copier) transfer(ctx context.Context, i item, old bucket.Info) (isCopied bool, _ error) {
	if old.Size == i.Size {
		if c.SkipVerify {
			return false, nil
		}
		if _, err := i.download(ctx, c.To); !isDamage(err) {
			return false, err
		}
	}
	data, err := i.download(ctx, c.From)
	if err != nil {
		return false, err
	}
	err = c.write(ctx, i.Key, data)
	if err != nil && old.Key != "" {
		return false, fmt.Errorf("it is %w in the copy, which does not let it be replaced: %w", frame.ErrCorrupt, err)
	}
	return true, err
}

// download returns the verified bytes of an item.
func (i item) download(ctx context.Context, b bucket.Bucket) ([]byte, error) {
	data, err := bucket.ReadAll(ctx, b, i.Info)
	if err != nil {
		return nil, err
	}
	return data, i.verify(ctx, bucket.Downloaded{Data: data})
}

// write stores an object in the target, and reads it back.
func (c *copier) write(ctx context.Context, key string, data []byte) error {
	if err := bucket.PutBytes(ctx, c.To, key, data); err != nil {
		return err
	}
	stored, err := bucket.ReadAll(ctx, c.To, bucket.Info{Key: key, Size: int64(len(data))})
	if isDamage(err) || (err == nil && !bytes.Equal(stored, data)) {
		return fmt.Errorf("the store of --to does not return what was just written to %s", key)
	}
	return err
}

// publish stores the ledger as a checkpoint, unless its newest moment is damaged. It returns the keys that it needs.
func (c *copier) publish(ctx context.Context, l *ledger) (keep map[string]bool, _ error) {
	keep, c.Problems = map[string]bool{}, []string{}
	for _, i := range l.allItems() {
		if err := c.lost[i.Key]; err != nil {
			c.Problems = append(c.Problems, fmt.Sprintf("%s: %v", i.Key, err))
		}
		keep[i.Key] = true
	}
	if len(c.Problems) > 0 {
		newest, err := (&Archive{bucket: c.To, ledger: l, isUnpublished: true}).Newest(ctx)
		if err == nil {
			_, err = newest.Verify(ctx)
		}
		if err != nil {
			return nil, fmt.Errorf("%w. The copy keeps its moments, and lacks intact objects: %s. If it refuses to "+
				"replace one, copy to an empty store. Otherwise run `ottla backup verify`, so that the brokers store again "+
				"what later moments need, and copy again once `ottla backup status` shows a newer moment",
				err, phrase.Abbreviate(c.Problems))
		}
	}
	c.Problems = append(c.Problems, l.losses()...)
	if err := prefix.CopyVotes(ctx, c.From, c.To); err != nil { // either store may have been claimed meanwhile
		return nil, err
	}
	latest, _, err := prefix.Latest(ctx, c.To)
	if err != nil {
		return nil, err
	}
	if latest < l.head.generation { // a restore would refuse the copy
		return nil, fmt.Errorf("%w: the store of --from lacks generation %d", prefix.ErrLost, l.head.generation)
	}
	w := l.window()
	c.Oldest, c.Newest = w.Oldest.UTC(), w.Newest.UTC()
	return keep, c.putCheckpoint(ctx, l.clone())
}

// losses describes what the original has lost without the ledger listing an object for it.
func (l *ledger) losses() (all []string) {
	if finding := l.damage[name{stepsPrefix, l.nonce, l.last + 1}.key()]; finding != "" { // see catchUp
		all = append(all, finding)
	}
	for p, refs := range l.objects {
		if slices.ContainsFunc(refs, func(r reference) bool { return r.ID.Generation == 0 && r.dropped == 0 }) {
			all = append(all, describe(p)+" has lost tiered records; `ottla cluster health` says what to do")
		}
	}
	return all
}

// putCheckpoint makes l the target's highest checkpoint, under keys that no earlier run has used.
func (c *copier) putCheckpoint(ctx context.Context, l *ledger) error {
	// No step has the nonce, and the revision rises with each step. So of two concurrent runs the later state wins.
	l.nonce, l.head.revision = 0, l.head.revision+int64(l.last)
	if l.head.compare(c.highest) <= 0 {
		l.head = head{c.highest.session, c.highest.revision + l.head.revision}
	}
	for copyNumber := range checkpointCopies {
		key := l.head.key(copyNumber)
		if err := c.write(ctx, key, l.encode(key)); err != nil {
			return err
		}
	}
	return nil
}

// deleteAllBut deletes the oldest objects first. It stops where a write-once bucket still retains them, because that
// may hold millions of younger ones.
func (c *copier) deleteAllBut(ctx context.Context, keep map[string]bool) error {
	isExpired := func(key string) bool {
		_, isHead := parseHead(key)
		_, isNamed := parseName(key)
		_, _, _, isRange := object.ParseKey(key)
		return c.present[key].Key != "" && !keep[key] && (isHead || isNamed || isRange)
	}
	keys := slices.DeleteFunc(slices.Collect(maps.Keys(c.present)), func(key string) bool { return !isExpired(key) })
	slices.SortFunc(keys, func(a, b string) int { return c.present[a].Modified.Compare(c.present[b].Modified) })
	for some := range slices.Chunk(keys, keysPerDelete) {
		err := c.To.Delete(ctx, some)
		if errors.Is(err, bucket.ErrUndeletable) {
			c.Refusal = err.Error()
			err = c.To.Delete(ctx, some[len(some)-1:]) // a hold on single objects must not keep the younger ones
		}
		if errors.Is(err, bucket.ErrUndeletable) {
			break
		}
		if err != nil {
			return err
		}
	}
	c.Deleted = len(keys)
	if c.Refusal == "" {
		return nil
	}
	return bucket.Each(ctx, c.To, "", func(info bucket.Info) {
		if isExpired(info.Key) {
			c.Deleted, c.Undeleted = c.Deleted-1, c.Undeleted+1
		}
	})
}
