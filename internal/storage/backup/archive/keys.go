package archive

// This file names the objects of the backup.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/frame"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
)

// KeyPrefix begins the key of every object of the backup, except its marker.
const KeyPrefix = "backup/"

const (
	headsPrefix  = KeyPrefix + "heads/"
	stepsPrefix  = KeyPrefix + "steps/"
	packsPrefix  = KeyPrefix + "packs/"
	imagesPrefix = KeyPrefix + "images/"

	nameFormat = "%016x-%d"
	headFormat = headsPrefix + "%d-%d-%016x-%d.%d"

	// checkpointCopies is how often a checkpoint is stored, since nothing can be read without it.
	checkpointCopies = 2
)

// name identifies a step, a pack or an image. The random nonce keeps two attempts at one step apart.
type name struct {
	directory string
	nonce     int64
	step      StepID
}

func (n name) key() string { return n.directory + fmt.Sprintf(nameFormat, n.nonce, n.step) }

func parseName(key string) (n name, ok bool) {
	for _, n.directory = range []string{stepsPrefix, packsPrefix, imagesPrefix} {
		if rest, found := strings.CutPrefix(key, n.directory); found {
			_, err := fmt.Sscanf(rest, nameFormat, &n.nonce, &n.step)
			return n, err == nil && n.key() == key
		}
	}
	return n, false
}

// session identifies one Series. The highest session in the store is the one in charge.
type session struct {
	generation  prefix.Generation
	term, nonce int64
}

// head is a checkpoint of a session, or with revision 0 its claim.
type head struct {
	session
	revision int64
}

func (h head) key(copyNumber int) string {
	return fmt.Sprintf(headFormat, h.generation, h.term, h.nonce, h.revision, copyNumber)
}

func parseHead(key string) (h head, ok bool) {
	var copyNumber int
	_, err := fmt.Sscanf(key, headFormat, &h.generation, &h.term, &h.nonce, &h.revision, &copyNumber)
	return h, err == nil && h.key(copyNumber) == key
}

func (h head) compare(other head) int {
	return cmp.Or(cmp.Compare(h.generation, other.generation), cmp.Compare(h.term, other.term),
		cmp.Compare(h.nonce, other.nonce), cmp.Compare(h.revision, other.revision))
}

type listedHead struct {
	head
	info bucket.Info
}

// listHeads returns the highest first.
func listHeads(ctx context.Context, b bucket.Bucket) (all []listedHead, _ error) {
	err := bucket.Each(ctx, b, headsPrefix, func(info bucket.Info) {
		if h, ok := parseHead(info.Key); ok {
			all = append(all, listedHead{h, info})
		}
	})
	slices.SortFunc(all, func(a, b listedHead) int { return b.compare(a.head) })
	return all, err
}

// Exists reports whether the store has a backup, or what is left of one.
func Exists(ctx context.Context, b bucket.Bucket) (bool, error) { return hasKeys(ctx, b, KeyPrefix) }

func hasKeys(ctx context.Context, b bucket.Bucket, keyPrefix string) (bool, error) {
	found := errors.New("found")
	err := b.List(ctx, keyPrefix, func(bucket.Info) error { return found })
	if errors.Is(err, found) {
		return true, nil
	}
	return false, err
}

// isDamage reports whether err is about an object, and not about the store.
func isDamage(err error) bool {
	return errors.Is(err, ErrDamaged) || frame.Unreadable(err) || object.Damaged(err)
}

// asDamage adds ErrDamaged to an error that is about an object.
func asDamage(err error) error {
	if isDamage(err) && !errors.Is(err, ErrDamaged) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}

func put(ctx context.Context, b bucket.Bucket, key string, data []byte) error {
	if len(data) > frame.MaxBytes {
		return fmt.Errorf("write %s: no reader would accept its %d bytes", key, len(data))
	}
	return object.WithKey("write", key, bucket.PutBytes(ctx, b, key, data))
}
