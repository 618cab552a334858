package table

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"ottla/internal/meta/iceberg/state"
	"ottla/internal/storage/bucket"
)

// Announce shows a committed version to readers without a catalog. It can be repeated. A late call for an older
// version sets the hint back until the next call, which shows those readers an older state but never a wrong one.
func (t *Table) Announce(ctx context.Context) error {
	if t.version == 0 {
		return nil
	}
	content, err := t.content(ctx)
	if err != nil {
		return err
	}
	if err := bucket.PutBytes(ctx, t.store.Bucket, t.key(announcedPattern, t.version), content); err != nil {
		return err
	}
	return bucket.PutBytes(ctx, t.store.Bucket, t.key(hintName), fmt.Append(nil, t.version))
}

// content returns the bytes of the metadata file. It has to read them only if another release wrote them differently.
func (t *Table) content(ctx context.Context) ([]byte, error) {
	content, err := json.Marshal(&t.metadata)
	if err != nil || t.metadataObject(t.version, content, HasLegacyName(t.object)) == t.object {
		return content, err
	}
	return t.store.ReadVerified(ctx, t.object)
}

// announcements is what Announce has left in the store.
type announcements struct {
	version int64        // the highest
	latest  state.Object // its file
	hint    state.Object
}

func (t *Table) announcements(ctx context.Context) (a announcements, err error) {
	err = t.store.Bucket.List(ctx, t.key("metadata/v"), func(info bucket.Info) error {
		object := state.Object{Key: info.Key, Size: info.Size}
		switch n := t.nameOf(info.Key); {
		case n.pattern == hintName:
			a.hint = object
		case n.pattern == announcedPattern && n.version > a.version:
			a.version, a.latest = n.version, object
		}
		return nil
	})
	return a, err
}

// hintedVersion returns 0 if there is no hint.
func (t *Table) hintedVersion(ctx context.Context, a announcements) (int64, error) {
	if a.hint.Key == "" {
		return 0, nil
	}
	content, err := t.store.read(ctx, a.hint)
	if err != nil {
		return 0, err
	}
	version, err := strconv.ParseInt(string(content), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("read %s: %w: it is not a number", a.hint.Key, ErrCorrupt)
	}
	return version, nil
}

// Newer returns the highest announced version of a table if that is above version, and otherwise nil.
func Newer(ctx context.Context, store Store, directory string, version int64) (*Table, error) {
	t := New(store, directory)
	a, err := t.announcements(ctx)
	if err != nil || a.version <= version {
		return nil, err
	}
	content, err := store.read(ctx, a.latest)
	if err != nil {
		return nil, err
	}
	// The hash of the copy leads to the original, among those of abandoned attempts.
	newer, err := Load(ctx, store, t.metadataObject(a.version, content, false))
	if errors.Is(err, bucket.ErrNotFound) {
		var legacyErr error
		if newer, legacyErr = Load(ctx, store, t.metadataObject(a.version, content, true)); !Damaged(legacyErr) {
			err = legacyErr
		}
	}
	if errors.Is(err, bucket.ErrNotFound) {
		return nil, fmt.Errorf("read %s: %w, or one that it needs is missing: %w", a.latest.Key, ErrCorrupt, err)
	}
	return newer, err
}

// Announced returns the directories below prefix that have a version for readers without a catalog.
func Announced(ctx context.Context, store Store, prefix string) (directories []string, err error) {
	err = store.Bucket.List(ctx, prefix, func(info bucket.Info) error {
		if directory, relative := split(info.Key); relative == hintName {
			directories = append(directories, directory)
		}
		return nil
	})
	return directories, err
}

// IsAnnounced reports whether a directory is still one of Announced.
func IsAnnounced(ctx context.Context, store Store, directory string) (bool, error) {
	err := store.Bucket.Get(ctx, New(store, directory).key(hintName), 0, make([]byte, 1))
	if errors.Is(err, bucket.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}
