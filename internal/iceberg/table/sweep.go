package table

import (
	"cmp"
	"context"
	"hash/maphash"
	"slices"
	"strings"

	"ottla/internal/meta/iceberg/state"
	"ottla/internal/storage/bucket"
)

const (
	maxUnreferenced = 100_000 // in one answer
	purgeBatch      = 1000
)

// Unreferenced returns files that neither t nor any version above the given one needs. The caller knows that t was
// still the committed table at that version; both may be stale. If a read fails, it returns no files.
func (t *Table) Unreferenced(ctx context.Context, version int64) ([]string, error) {
	a, err := t.announcements(ctx)
	if err != nil {
		return nil, err
	}
	if a.version > t.version { // t has a successor, which may have added any later file
		version = min(version, t.version)
	}
	hinted, err := t.hintedVersion(ctx, a)
	if err != nil {
		return nil, err
	}
	oldest, later := t.commits()
	needed, err := t.neededKeys(ctx, oldest)
	if err != nil {
		return nil, err
	}
	var keys []string
	err = t.store.Bucket.List(ctx, t.directory+"/", func(info bucket.Info) error {
		if len(keys) == maxUnreferenced || needed.has(info.Key) {
			return nil
		}
		switch n := t.nameOf(info.Key); {
		case n.pattern == "" || n.pattern == hintName || n.version > version:
		// While Announce fails, readers and Newer depend on an old version.
		case n.pattern == announcedPattern && (n.version == hinted || n.version == a.version):
		case n.pattern == metadataPattern && n.version == a.version && a.version != t.version:
		case later[n.version] != nil && n.pattern != metadataPattern && n.pattern != announcedPattern:
			later[n.version].found(info.Key, n)
		default:
			keys = append(keys, info.Key)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, c := range later {
		orphans, err := t.orphansOf(ctx, c)
		if err != nil {
			return nil, err
		}
		keys = append(keys, orphans...)
	}
	return keys[:min(len(keys), maxUnreferenced)], nil
}

// commit is a version with snapshots, and the data files, manifests and lists that are named for it.
type commit struct {
	snapshots []Snapshot
	keys      []string
	surplus   int64 // the data files and lists among keys, less those that the snapshots have added
}

// commits returns the snapshots of the oldest version that has any, and the later commits by version.
func (t *Table) commits() (oldest []Snapshot, later map[int64]*commit) {
	later = map[int64]*commit{}
	for _, s := range t.metadata.Snapshots {
		version := parseName(s.ManifestList).version
		if len(oldest) == 0 || version == parseName(oldest[0].ManifestList).version {
			oldest = append(oldest, s)
			continue
		}
		c := cmp.Or(later[version], new(commit))
		c.snapshots, c.surplus = append(c.snapshots, s), c.surplus-s.Summary.AddedFiles-s.Summary.AddedDeleteFiles-1
		later[version] = c
	}
	return oldest, later
}

func (c *commit) found(key string, n name) {
	if len(c.keys) == maxUnreferenced {
		return
	}
	if c.keys = append(c.keys, key); n.pattern != manifestPattern {
		c.surplus++
	}
}

// orphansOf returns what failed attempts at a commit have left. It reads nothing unless the count shows that there
// was one, so an orphan that the count misses stays until the earlier snapshots have expired.
func (t *Table) orphansOf(ctx context.Context, c *commit) ([]string, error) {
	if c.surplus <= 0 {
		return nil, nil
	}
	needed, err := t.neededKeys(ctx, c.snapshots)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(c.keys, needed.has), nil
}

// keySet takes 8 bytes for a key. A collision keeps an unreferenced file until the next sweep.
type keySet struct {
	seed   maphash.Seed
	hashes []uint64 // sorted before the first call of has
}

func (s *keySet) add(key string) { s.hashes = append(s.hashes, maphash.String(s.seed, key)) }

func (s *keySet) has(key string) bool {
	_, found := slices.BinarySearch(s.hashes, maphash.String(s.seed, key))
	return found
}

// neededKeys returns the metadata files, and what the snapshots have added. The oldest counts as adding all it has.
func (t *Table) neededKeys(ctx context.Context, snapshots []Snapshot) (*keySet, error) {
	needed := &keySet{seed: maphash.MakeSeed()}
	needed.add(t.object.Key)
	needed.add(t.key(announcedPattern, t.version))
	for _, previous := range t.metadata.MetadataLog {
		needed.add(t.keyOf(previous.MetadataFile))
		needed.add(t.key(announcedPattern, parseName(previous.MetadataFile).version))
	}
	for _, s := range snapshots {
		needed.add(t.keyOf(s.ManifestList))
		manifests, err := t.readList(ctx, s)
		if err != nil {
			return nil, err
		}
		for _, m := range manifests {
			if m.SnapshotID != s.SnapshotID && s != t.metadata.Snapshots[0] {
				continue // an earlier snapshot has added it
			}
			needed.add(t.keyOf(m.Path))
			if err := t.scan(ctx, m, func(e entry) { needed.add(t.keyOf(e.File.Path)) }); err != nil {
				return nil, err
			}
		}
	}
	slices.Sort(needed.hashes)
	return needed, nil
}

// Abandoned returns the metadata files of first versions that were never announced, from the directories that begin
// with prefix and hold nothing else. It spares the directories in keep and those of their side tables.
func Abandoned(ctx context.Context, store Store, prefix string, keep ...string) ([]string, error) {
	spared, versions := map[string]bool{}, map[string]int64{}
	for _, directory := range keep {
		spared[directory], spared[(&state.Table{Directory: directory}).SideDirectory()] = true, true
	}
	var keys []string
	err := store.Bucket.List(ctx, prefix, func(info bucket.Info) error {
		directory, _ := split(info.Key)
		if spared[directory] {
			return nil
		}
		n := parseName(info.Key)
		if version, seen := versions[directory]; n.pattern != metadataPattern || seen && version != n.version {
			spared[directory] = true
			return nil
		}
		keys, versions[directory] = append(keys, info.Key), n.version
		return nil
	})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(keys, func(key string) bool {
		directory, _ := split(key)
		return spared[directory]
	}), nil
}

// Purge deletes a table's files, beginning with the hint, and its CatalogDirectory. Other files stay.
func Purge(ctx context.Context, store Store, directory string) error {
	t := New(store, directory)
	if err := store.Bucket.Delete(ctx, []string{t.key(hintName)}); err != nil {
		return err
	}
	var keys []string
	err := store.Bucket.List(ctx, directory+"/", func(info bucket.Info) (err error) {
		if t.nameOf(info.Key).pattern != "" || strings.HasPrefix(info.Key, directory+CatalogDirectory) {
			keys = append(keys, info.Key)
		}
		if len(keys) == purgeBatch {
			keys, err = nil, store.Bucket.Delete(ctx, keys)
		}
		return err
	})
	if err != nil || len(keys) == 0 {
		return err
	}
	return store.Bucket.Delete(ctx, keys)
}
