package external

// This file creates a copy, at our location if the catalog allows that.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"ottla/internal/base/lazy"
	"ottla/internal/base/retry"
	"ottla/internal/iceberg/table"
	"ottla/internal/storage/bucket"
)

const (
	registerAttempts = 3
	registerPause    = 500 * time.Millisecond
)

// numberedFile matches a metadata file that is named like ours.
var numberedFile = lazy.Regexp(`/v\d+(\.gz)?\.metadata\.json`)

func (c *Catalog) create(ctx context.Context, namespace, name string, m *table.Metadata) (t *tableCopy, err error) {
	// A user may have the right to create tables in a namespace, and none to create the namespace.
	namespaceErr := c.call(ctx, http.MethodPost, "/namespaces",
		object{"namespace": []string{namespace}, "properties": object{}}, nil)
	switch c.config.SigningName {
	case "glue":
		t, err = c.createAt(ctx, namespace, name, m, m.Location)
	case "s3tables":
		t, err = c.createAt(ctx, namespace, name, m, "")
	default:
		t, err = c.registerOrCreate(ctx, namespace, name, m)
	}
	switch {
	case err == nil:
		return t, nil
	case namespaceErr != nil && statusOf(namespaceErr) != http.StatusConflict:
		return nil, fmt.Errorf("create the table: %w; create the namespace: %w", err, namespaceErr)
	}
	return nil, fmt.Errorf("create the table: %w", err)
}

func (c *Catalog) registerOrCreate(ctx context.Context, namespace, name string, m *table.Metadata) (*tableCopy, error) {
	key, err := c.writeFirstFile(ctx, m)
	if err != nil {
		return nil, err
	}
	t, registerErr := c.register(ctx, namespace, name, key)
	// A catalog may fail in any way on a directory that its host lacks.
	if registerErr == nil || (inBucket(m) && !isRefusal(registerErr)) {
		c.registerErrors.Delete(m.TableUUID)
		return t, registerErr
	}
	c.registerErrors.Store(m.TableUUID, registerErr)
	if t, err = c.createAfterTrial(ctx, namespace, name, m); err != nil {
		return nil, fmt.Errorf("%w; register: %w", err, registerErr)
	}
	if isRefusal(registerErr) && statusOf(registerErr)/100 == 4 { // otherwise the catalog may be using the file
		err = c.config.Files.Bucket.Delete(ctx, []string{key})
	}
	return t, err
}

// writeFirstFile stores the metadata of a copy without snapshots. All attempts use the same key.
func (c *Catalog) writeFirstFile(ctx context.Context, m *table.Metadata) (key string, err error) {
	files := c.config.Files
	directory, ok := strings.CutPrefix(m.Location, files.Location(""))
	if !ok {
		return "", errors.New("the table has not yet followed the store to its new URL")
	}
	first := table.New(files, directory).Metadata() // with a new UUID: a catalog may remember that of a dropped copy
	first.Schemas, first.CurrentSchemaID, first.LastColumnID = m.Schemas, m.CurrentSchemaID, m.LastColumnID
	first.PartitionSpecs, first.DefaultSpecID, first.LastPartitionID = m.PartitionSpecs, m.DefaultSpecID, m.LastPartitionID
	first.Properties, first.LastUpdatedMs = initialProperties(m), m.LastUpdatedMs
	content, err := json.Marshal(first)
	if err != nil {
		return "", err
	}
	key = directory + catalogMetadata + "/00000-" + m.TableUUID + ".metadata.json"
	return key, bucket.PutBytes(ctx, files.Bucket, key, content)
}

// register creates a copy from a metadata file, which then belongs to the catalog. It retries a 500, which may be
// a passing fault or a refusal.
func (c *Catalog) register(ctx context.Context, namespace, name, key string) (*tableCopy, error) {
	for attempt := 1; ; attempt++ {
		t, err := c.callTable(ctx, http.MethodPost, "/namespaces/"+url.PathEscape(namespace)+"/register",
			object{"name": name, "metadata-location": c.config.Files.Location(key)})
		if statusOf(err) != http.StatusInternalServerError || attempt == registerAttempts {
			return t, err
		}
		if !retry.Sleep(ctx, time.Duration(attempt)*registerPause) {
			return nil, ctx.Err()
		}
	}
}

// createAfterTrial creates a copy at our location, once an empty copy elsewhere has shown how the catalog names its
// files. SeaweedFS ignores write.metadata.path and would overwrite our vN.metadata.json, so it keeps the trial copy.
func (c *Catalog) createAfterTrial(ctx context.Context, namespace, name string, m *table.Metadata) (*tableCopy, error) {
	elsewhere := ""
	t, err := c.createAt(ctx, namespace, name, m, elsewhere)
	if statusOf(err) == http.StatusBadRequest { // the catalog may need a location
		elsewhere = m.Location + strings.TrimSuffix(table.CatalogDirectory, "/")
		t, err = c.createAt(ctx, namespace, name, m, elsewhere)
	}
	if err != nil || t.metadataFile == "" || numberedFile().MatchString(t.metadataFile) || !t.isCopyOf(m.TableUUID) {
		return t, err
	}
	if err := c.drop(ctx, tablePath(namespace, name), t); isRefusal(err) {
		return t, nil
	} else if err != nil {
		return nil, err
	}
	if t, err = c.createAt(ctx, namespace, name, m, m.Location); isRefusal(err) || statusOf(err) == http.StatusConflict {
		return c.createAt(ctx, namespace, name, m, elsewhere) // a 409 may be about the location or the property
	}
	return t, err
}

// createAt leaves the location to the catalog if it is empty.
func (c *Catalog) createAt(
	ctx context.Context, namespace, name string, m *table.Metadata, location string,
) (*tableCopy, error) {
	schema, err := initialSchema(m)
	if err != nil {
		return nil, err
	}
	properties := initialProperties(m)
	properties["format-version"] = fmt.Sprint(m.FormatVersion)
	request := object{
		"name": name, "schema": schema, "partition-spec": m.PartitionSpecs[0], "properties": properties,
		"stage-create": false,
	}
	if location != "" {
		request["location"] = location
	}
	if location == m.Location && c.signer == nil { // Glue gets it from locate, where a refusal is harmless
		properties[metadataPathProperty] = location + catalogMetadata
	}
	return c.callTable(ctx, http.MethodPost, tablesPath(namespace), request)
}

// isRefusal tells a refusal from an outage, an expired login or a lost race. A catalog that cannot reach our bucket
// may answer 500.
func isRefusal(err error) bool {
	switch status := statusOf(err); status {
	case 0, http.StatusUnauthorized, statusTokenExpired, http.StatusRequestTimeout, http.StatusConflict,
		http.StatusTooManyRequests:
		return false
	default:
		return status < http.StatusBadGateway
	}
}
