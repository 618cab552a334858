// Package external keeps a copy of a table's metadata in an external Iceberg REST catalog.
//
// The copy is a table of the catalog whose snapshots point to our manifest lists. Publish remembers nothing: it
// loads the copy and commits the difference, on the condition that the copy is unchanged. So an unknown outcome,
// missed versions and a second committer need no special care.
//
// A copy has our location, field ids and spec ids, but its own UUID and schema ids. Two properties mark it:
//
//   - ottla.table-uuid names our table. A table with another value, or none, is never changed or removed.
//   - ottla.published says how our last commit left the copy. A difference is another writer's commit, which is
//     reported and not overwritten. Others may expire snapshots and add properties.
package external

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"ottla/internal/iceberg/table"
)

// publishAttempts bounds how often Publish starts after it has lost a race.
const publishAttempts = 3

// object is a JSON object in a request.
type object = map[string]any

func tablesPath(namespace string) string {
	return "/namespaces/" + url.PathEscape(namespace) + "/tables"
}

func tablePath(namespace, name string) string {
	return tablesPath(namespace) + "/" + url.PathEscape(name)
}

// Publish makes the catalog's table a copy of m, unless it is a copy of a later version. It creates the namespace
// and the table if necessary. It fails while another table has the name, also one of ours: see Remove.
// ErrMisplaced and ErrUnprotected are no failures.
func (c *Catalog) Publish(ctx context.Context, namespace, name string, m *table.Metadata) (err error) {
	name = c.NameOf(name)
	for range publishAttempts {
		if err = c.publish(ctx, namespace, name, m); statusOf(err) != http.StatusConflict {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("publish %s.%s in the external catalog: %w", namespace, name, err)
	}
	return nil
}

func (c *Catalog) publish(ctx context.Context, namespace, name string, m *table.Metadata) error {
	path := tablePath(namespace, name)
	theirs, err := c.callTable(ctx, http.MethodGet, path, nil)
	if statusOf(err) == http.StatusNotFound {
		theirs, err = c.create(ctx, namespace, name, m)
	}
	if err != nil {
		return err
	}
	if ahead, err := theirs.compare(m); ahead || err != nil {
		return err
	}
	theirs, misplaced := c.locate(ctx, path, theirs, m)
	unprotected := c.protect(ctx, theirs, m.Location)
	// Each step is a commit of its own, because the next one depends on the ids that the catalog has assigned.
	type step func(*tableCopy, *table.Metadata) ([]object, error)
	for _, plan := range []step{schemaUpdates, specUpdates, versionUpdates} {
		if ahead, err := theirs.compare(m); ahead || err != nil {
			return err
		}
		updates, err := plan(theirs, m)
		if err != nil {
			return err
		}
		if len(updates) == 0 {
			continue
		}
		if theirs, err = c.commit(ctx, path, theirs, updates); err != nil {
			return fmt.Errorf("commit: %w", err)
		}
	}
	_, err = theirs.compare(m) // a catalog may accept updates and ignore some
	return cmp.Or(err, misplaced, unprotected)
}

func (c *Catalog) commit(ctx context.Context, path string, t *tableCopy, updates []object) (*tableCopy, error) {
	return c.callTable(ctx, http.MethodPost, path, object{"requirements": t.requirements(), "updates": updates})
}

// Remove takes the copy of the table with the given UUID out of the catalog, without deleting any file of ours.
// It does nothing if the name is free or another table's.
func (c *Catalog) Remove(ctx context.Context, namespace, name, tableUUID string) error {
	name = c.NameOf(name)
	path := tablePath(namespace, name)
	theirs, err := c.callTable(ctx, http.MethodGet, path, nil)
	if err == nil && theirs.isCopyOf(tableUUID) {
		c.registerErrors.Delete(tableUUID)
		err = c.drop(ctx, path, theirs)
	}
	if err != nil && statusOf(err) != http.StatusNotFound {
		return fmt.Errorf("remove %s.%s from the external catalog: %w", namespace, name, err)
	}
	return nil
}

func (c *Catalog) drop(ctx context.Context, path string, t *tableCopy) error {
	// Lakekeeper purges by default. S3 Tables refuses a drop without a purge.
	path += fmt.Sprint("?purgeRequested=", c.inS3Tables(t))
	if c.managementURL(c.session.Load()) != "" {
		path += "&force=true" // see protect
	}
	return c.call(ctx, http.MethodDelete, path, nil, nil)
}

// callTable sends a request whose response has a table's metadata.
func (c *Catalog) callTable(ctx context.Context, method, path string, in any) (*tableCopy, error) {
	var out struct {
		Metadata tableCopy
		File     string `json:"metadata-location"`
	}
	if err := c.call(ctx, method, path, in, &out); err != nil {
		return nil, err
	}
	if out.Metadata.UUID == "" {
		return nil, errors.New("the response has no table metadata")
	}
	out.Metadata.metadataFile = out.File
	return &out.Metadata, nil
}
