// Package rest serves the cluster's tables as a read-only Iceberg REST catalog.
//
// Every broker answers by itself: the image names a table's metadata file, and the bucket has it. A broker first
// catches up with the controller, so a reader sees each commit that came before its request, whichever broker it
// asks. Without a metadata quorum, or while the cluster does not own the store, the answer is 503.
//
// The catalog guards a table's metadata (access.go). Readers fetch the rows from the store with credentials of their
// own. They log in as at the other gateways, or trade a password for a token (oauth.go).
//
// Until a topic has a table mode, every request gets 404 before any login.
package rest

import (
	"context"
	"crypto/cipher"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"ottla/controller/authz"
	"ottla/controller/image"
	"ottla/internal/base/mem"
	"ottla/internal/httpserver"
	"ottla/internal/storage/bucket"
	"ottla/protocol/audit"
	"ottla/protocol/config"
)

// Path is where the HTTP address serves the catalog.
const Path = "/iceberg"

// Options are the parts of a Catalog.
type Options struct {
	Image func() *image.Image
	// CatchUp returns once Image has all that was committed before the call.
	CatchUp func(context.Context) error
	Bucket  bucket.Bucket
	Store   bucket.Config // of Bucket
	// CheckOwner returns nil if the cluster owns Bucket.
	CheckOwner func(context.Context) error

	// LogIn finds the user of a request. If it cannot, it returns a status and the cause.
	LogIn      func(http.ResponseWriter, *http.Request) (_ audit.Client, status int, cause string)
	Authorizer *authz.Authorizer // nil: every user may read every table
	Audit      *audit.Log
	Secret     string // the cluster's; without one, only this process accepts its tokens
}

// Catalog is the handler of all requests under Path. It has no goroutine.
type Catalog struct {
	o        Options
	routes   func() *http.ServeMux
	tokenKey func() (cipher.AEAD, error)
	barrier  barrier
	memory   *mem.Semaphore    // the bytes of metadata files that responses hold
	forms    httpserver.Memory // empty: a form is small enough to count as a part of its connection
}

// New returns a catalog. Its routes and its key are made when a request first needs them.
func New(o Options) *Catalog {
	c := &Catalog{o: o, memory: &mem.Semaphore{Max: memoryBytes}}
	c.barrier.catchUp, c.barrier.lock = o.CatchUp, semaphore.NewWeighted(1)
	c.routes, c.tokenKey = sync.OnceValue(c.newRoutes), sync.OnceValues(c.deriveTokenKey)
	return c
}

// requestTimeout bounds all that a request waits for before its response, and then the response.
const requestTimeout = 30 * time.Second

func (c *Catalog) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	w.Header().Set("Cache-Control", "no-store")
	if err := c.checkOn(ctx); err != nil {
		writeError(w, err)
		return
	}
	c.routes().ServeHTTP(w, r.WithContext(ctx))
}

func (c *Catalog) checkOn(ctx context.Context) (err error) {
	img := c.o.Image()
	if img.StorageID() != "" && !usesTables(img) { // the first table may be on its way to this broker
		img, err = c.currentImage(ctx)
	}
	if err != nil || usesTables(img) {
		return err
	}
	return errorf(http.StatusNotFound, "The Iceberg catalog is off, because no topic has a table. Set %s on a topic.",
		config.IcebergMode)
}

func usesTables(img *image.Image) bool {
	return img.TableCount() > 0 || img.StorageID() != "" && anyTableTopic(img, func(string) bool { return true })
}

// anyTableTopic reports whether a topic that has a table mode matches.
func anyTableTopic(img *image.Image, matches func(topic string) bool) bool {
	for t := range img.Topics() {
		if config.TableMode(img.Config(config.Topic, t.Name)) != config.TableDisabled && matches(t.Name) {
			return true
		}
	}
	return false
}
