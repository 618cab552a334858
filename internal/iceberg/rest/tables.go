package rest

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/iceberg/table"
	"ottla/internal/meta/iceberg/state"
	"ottla/internal/storage/bucket"
	"ottla/protocol/config"
)

// memoryBytes bounds the metadata files that all responses hold. A larger file is served alone.
const memoryBytes = 16 << 20

// ownerTimeout is much shorter than a takeover of the store.
const ownerTimeout = 5 * time.Second

// fileOf returns the metadata file that t, which may be nil, has in a namespace. Its key is empty if there is none.
func fileOf(t *state.Table, namespace string) state.Object {
	switch {
	case t == nil || t.Dropped:
		return state.Object{}
	case namespace == state.SideNamespace:
		return t.Side
	}
	return t.Main
}

// listTables answers in one page, since the controller bounds the number of tables.
func (c *call) listTables() error {
	type identifier struct {
		Namespace [1]string `json:"namespace"`
		Name      string    `json:"name"`
	}
	namespace, list := c.r.PathValue("namespace"), []identifier{}
	if err := checkNamespace(namespace); err != nil {
		return err
	}
	for _, t := range c.img.Tables() {
		if fileOf(t, namespace).Key != "" && c.mayRead(t) {
			list = append(list, identifier{[1]string{namespace}, t.Name()})
		}
	}
	return c.reply(object{"identifiers": list})
}

// metadataTables are what Spark reads as ottla.TOPIC.NAME.
var metadataTables = strings.Fields(`entries files data_files delete_files history metadata_log_entries snapshots refs
	manifests partitions all_data_files all_delete_files all_files all_manifests all_entries position_deletes changes`)

// joinDots finds the table a.b of ottla as the table b of ottla.a, because ClickHouse splits a name at its last dot.
func (c *call) joinDots(namespace, name string) (string, string) {
	top, stem, nested := strings.Cut(strings.ReplaceAll(namespace, "\x1f", "."), ".")
	t := c.img.TableNamed(stem + "." + name)
	meansMetadata := c.img.TableNamed(stem) != nil && slices.Contains(metadataTables, name)
	if !nested || t == nil || meansMetadata || !c.mayRead(t) {
		return namespace, name
	}
	return top, t.Name()
}

// find returns the metadata file of the table in the request's path.
func (c *call) find() (state.Object, error) {
	// Also for an unknown namespace: only then does Spark take ottla.TOPIC.snapshots for a metadata table.
	const missing = "NoSuchTableException"
	namespace, name := c.joinDots(c.r.PathValue("namespace"), c.r.PathValue("table"))
	if err := checkNamespace(namespace); err != nil {
		return state.Object{}, notFound(missing, "%v If the topic's name has dots, quote it or pass it separately.", err)
	}
	t, err := c.readable(name)
	if file := fileOf(t, namespace); err != nil || file.Key != "" {
		return file, err
	}
	hint := "A topic with " + config.IcebergMode + " gets its table at the first commit."
	if namespace == state.SideNamespace {
		hint = "A topic gets one there when its first record is rejected."
	}
	if c.o.Authorizer != nil {
		hint += " A deleted topic's table is hidden from users without Alter on the cluster."
	}
	return state.Object{}, notFound(missing, "The table %.300q does not exist in %s. %s", name, namespace, hint)
}

func (c *call) confirmTable() error {
	if _, err := c.find(); err != nil {
		return err
	}
	c.w.WriteHeader(http.StatusNoContent)
	return nil
}

func (c *call) loadTable() error {
	var gone state.Object
	for {
		file, err := c.find()
		if err != nil {
			return err
		}
		if err := c.checkOwner(); err != nil {
			return err
		}
		if file == gone {
			return fmt.Errorf("the table's metadata file %s is missing from the object store", file.Key)
		}
		if err := c.send(file); !errors.Is(err, bucket.ErrNotFound) {
			return err
		}
		gone = file // a commit may have replaced it meanwhile
		if c.img, err = c.currentImage(c.r.Context()); err != nil {
			return err
		}
	}
}

// checkOwner fails after another cluster has taken the store over, and while this one does. Either way, the store may
// have later versions than the image.
func (c *call) checkOwner() error {
	ctx, cancel := context.WithTimeout(c.r.Context(), ownerTimeout)
	defer cancel()
	if c.o.CheckOwner(ctx) != nil { // its text may name the broker's credentials
		return errorf(http.StatusServiceUnavailable, "This broker cannot confirm that its cluster owns the object "+
			"store, so it may not know the table's newest version. `ottla storage status` has the cause.")
	}
	return nil
}

// send answers with a metadata file. After an error it has written nothing.
func (c *call) send(file state.Object) error {
	location := table.Store{URL: c.o.Store.ReaderURL()}.Location(c.publicKey(file))
	etag := fmt.Sprintf(`"%.16x"`, sha256.Sum256([]byte(location)))
	if strings.Contains(c.r.Header.Get("If-None-Match"), etag) {
		c.w.Header().Set("ETag", etag)
		c.w.WriteHeader(http.StatusNotModified)
		return nil
	}
	quoted, err := json.Marshal(location)
	if err != nil {
		return err
	}
	if !c.memory.Acquire(c.r.Context(), file.Size) {
		return errorf(http.StatusServiceUnavailable, "This broker is loading too many tables. Try again.")
	}
	defer c.memory.Release(file.Size)
	metadata, err := c.read(file)
	if err != nil {
		return err
	}
	head := fmt.Appendf(nil, `{"metadata-location":%s,"config":{},"metadata":`, quoted)
	c.w.Header().Set("ETag", etag)
	c.w.Header().Set("Content-Type", "application/json")
	c.w.Header().Set("Content-Length", strconv.Itoa(len(head)+len(metadata)+1))
	// A slow client must not hold the memory for long. Both calls fail only if the client has gone.
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(requestTimeout))
	_, _ = (&net.Buffers{head, metadata, {'}'}}).WriteTo(c.w)
	return nil
}

// publicKey prefers the announced copy of a file with a legacy name, which ClickHouse would refuse. Just after a
// commit there is none yet.
func (c *call) publicKey(file state.Object) string {
	if table.HasLegacyName(file) {
		if key := table.AnnouncedKey(file); c.o.Bucket.Get(c.r.Context(), key, 0, make([]byte, 1)) == nil {
			return key
		}
	}
	return file.Key
}

func (c *call) read(file state.Object) ([]byte, error) {
	metadata, err := table.Store{Bucket: c.o.Bucket}.ReadVerified(c.r.Context(), file)
	switch {
	case errors.Is(err, bucket.ErrShort), errors.Is(err, table.ErrCorrupt):
		return nil, fmt.Errorf("the table's metadata file %s is corrupt", file.Key)
	case err != nil && !errors.Is(err, bucket.ErrNotFound): // its text may name the broker's credentials
		return nil, errorf(http.StatusServiceUnavailable,
			"This broker cannot read the object store. `ottla storage status` has the cause.")
	}
	return metadata, err
}
