package external

// This file gives a copy our table's location, because a catalog vends credentials only for the files below that.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"ottla/internal/iceberg/table"
	"ottla/internal/storage/bucket"
)

// ErrMisplaced says that Publish has updated the copy, but that the catalog keeps another location for it.
var ErrMisplaced = errors.New("the copy has another location")

const (
	metadataPathProperty = "write.metadata.path"
	// catalogMetadata ends in "metadata" because SeaweedFS takes the directory above that for its own.
	catalogMetadata = table.CatalogDirectory + "metadata"
)

// inBucket is false for a directory, which needs no credentials and may not exist on the catalog's host.
func inBucket(m *table.Metadata) bool {
	return !strings.HasPrefix(m.Location, "file:") && !strings.HasPrefix(m.Location, "/")
}

func (t *tableCopy) isAt(location string) bool { return strings.TrimRight(t.Location, "/") == location }

// register creates a copy without snapshots from a metadata file, which then belongs to the catalog.
func (c *Catalog) register(ctx context.Context, namespace, name string, m *table.Metadata) (*tableCopy, error) {
	files := c.config.Files
	directory, ok := strings.CutPrefix(m.Location, files.Location(""))
	if !ok {
		return nil, errors.New("the table has not yet followed the store to its new URL")
	}
	first := table.New(files, directory).Metadata() // with a new UUID: a catalog may remember that of a dropped copy
	first.Schemas, first.CurrentSchemaID, first.LastColumnID = m.Schemas, m.CurrentSchemaID, m.LastColumnID
	first.PartitionSpecs, first.DefaultSpecID, first.LastPartitionID = m.PartitionSpecs, m.DefaultSpecID, m.LastPartitionID
	first.Properties, first.LastUpdatedMs = initialProperties(m), m.LastUpdatedMs
	content, err := json.Marshal(first)
	if err != nil {
		return nil, err
	}
	key := directory + catalogMetadata + "/00000-" + first.TableUUID + ".metadata.json"
	if err := bucket.PutBytes(ctx, files.Bucket, key, content); err != nil {
		return nil, err
	}
	registered, err := c.callTable(ctx, http.MethodPost, "/namespaces/"+url.PathEscape(namespace)+"/register",
		object{"name": name, "metadata-location": files.Location(key)})
	if statusOf(err)/100 == 4 { // after any other error, the catalog may be using the file
		err = errors.Join(err, files.Bucket.Delete(ctx, []string{key}))
	}
	return registered, err
}

// isRefusal tells a refusal from an outage. A catalog that cannot reach our bucket may answer 500.
func isRefusal(err error) bool {
	status := statusOf(err)
	return status != 0 && status != http.StatusTooManyRequests && status < http.StatusBadGateway
}

// locate asks the catalog for our location, and to keep its metadata files apart from ours. It returns the copy as
// far as it is known, and nil or an ErrMisplaced. It asks once in a session, so that a catalog which refuses or hangs
// still gets the snapshots.
func (c *Catalog) locate(ctx context.Context, path string, t *tableCopy, m *table.Metadata) (*tableCopy, error) {
	metadataPath := m.Location + catalogMetadata
	if !inBucket(m) || (t.isAt(m.Location) && t.Properties[metadataPathProperty] == metadataPath) {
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
	if t.isAt(m.Location) {
		return t, nil
	}
	return t, fmt.Errorf("%w, %.*q and not %q: %s", ErrMisplaced, maxMessageRunes, t.Location, m.Location, answer)
}
