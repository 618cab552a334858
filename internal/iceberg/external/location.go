package external

// This file gives a copy our table's location, because a catalog vends credentials only for the files below that.

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"ottla/internal/iceberg/table"
)

// ErrMisplaced says that Publish has updated the copy, but that the catalog keeps another location for it.
var ErrMisplaced = errors.New("the copy has another location")

const (
	metadataPathProperty = "write.metadata.path"
	// catalogMetadata ends in "metadata" because SeaweedFS takes the directory above that for its own.
	catalogMetadata = table.CatalogDirectory + "metadata"
)

// inBucket is false for a directory, which needs no vended credentials, so its copy works at any location.
func inBucket(m *table.Metadata) bool {
	return !strings.HasPrefix(m.Location, "file:") && !strings.HasPrefix(m.Location, "/")
}

func (t *tableCopy) isAt(location string) bool { return strings.TrimRight(t.Location, "/") == location }

// locate asks the catalog for our location, and to keep its metadata files apart from ours. It returns the copy as
// far as it is known, and nil or an ErrMisplaced. It asks once in a session, so that a catalog which refuses or hangs
// still gets the snapshots.
func (c *Catalog) locate(ctx context.Context, path string, t *tableCopy, m *table.Metadata) (*tableCopy, error) {
	metadataPath := m.Location + catalogMetadata
	if t.isAt(m.Location) && t.Properties[metadataPathProperty] == metadataPath {
		return t, nil
	}
	answers, key := &c.session.Load().locationAnswers, t.UUID+m.Location
	answer, asked := answers.LoadOrStore(key, "the catalog chooses the location itself")
	if !asked && !c.inS3Tables(t) {
		moved, err := c.commit(ctx, path, t, []object{
			{"action": "set-location", "location": m.Location},
			{"action": "set-properties", "updates": object{metadataPathProperty: metadataPath}},
		})
		if err == nil {
			t = moved
		} else {
			answer = err.Error()
			answers.Store(key, answer)
		}
	}
	if t.isAt(m.Location) || !inBucket(m) {
		return t, nil
	}
	if err, ok := c.registerErrors.Load(m.TableUUID); ok {
		answer = fmt.Sprint(answer, "; register: ", err)
	}
	return t, fmt.Errorf("%w, %.*q and not %q: %s", ErrMisplaced, maxMessageRunes, t.Location, m.Location, answer)
}
