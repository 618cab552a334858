package table

// This file replaces the names that earlier releases gave to metadata files. ClickHouse takes the version from the
// name, and refuses a table whose directory has a single metadata file that is not named as the specification says.

import (
	"context"

	"ottla/internal/meta/iceberg/state"
	"ottla/internal/storage/bucket"
)

// HasLegacyName reports whether a metadata file was written under Policy.LegacyNames.
func HasLegacyName(file state.Object) bool { return parseName(file.Key).legacy }

// AnnouncedKey returns the key to which Announce copies a metadata file.
func AnnouncedKey(file state.Object) string {
	directory, _ := split(file.Key)
	return New(Store{}, directory).key(announcedPattern, parseName(file.Key).version)
}

// LegacyFiles returns the metadata files with legacy names that t has replaced. No later version needs them once
// t is committed and announced.
func (t *Table) LegacyFiles(ctx context.Context) (keys []string, err error) {
	if t.version == 0 || HasLegacyName(t.object) {
		return nil, nil
	}
	err = t.store.Bucket.List(ctx, t.key("metadata/o"), func(info bucket.Info) error {
		if n := t.nameOf(info.Key); n.legacy && n.version <= t.version {
			keys = append(keys, info.Key)
		}
		return nil
	})
	return keys, err
}
