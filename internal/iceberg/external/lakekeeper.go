package external

// This file guards against Lakekeeper's DROP TABLE, which by default deletes all files at a table's location.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"ottla/internal/base/lazy"
)

// ErrUnprotected says that Publish has updated the copy, but that a DROP TABLE in the catalog can delete our files.
var ErrUnprotected = errors.New("cannot protect the copy")

// protectTimeout leaves time for the commits if the management API hangs.
const protectTimeout = 5 * time.Second

var uuidPrefix = lazy.Regexp(`^/[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

// managementURL returns the warehouse's URL in Lakekeeper's management API, or "" for another catalog.
func (c *Catalog) managementURL(s *session) string {
	base, ok := strings.CutSuffix(c.root, "/catalog/v1")
	if !ok || !isPlainURL(base) || !uuidPrefix().MatchString(s.prefix) { // the host may be called catalog
		return ""
	}
	return base + "/management/v1/warehouse" + s.prefix
}

// protect has Lakekeeper refuse to drop a copy at our location without force. A success lasts for the session.
func (c *Catalog) protect(ctx context.Context, t *tableCopy, location string) error {
	s := c.session.Load()
	warehouse := c.managementURL(s)
	if _, done := s.protected.Load(t.UUID); done || warehouse == "" || !t.isAt(location) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, protectTimeout)
	defer cancel()
	address := warehouse + "/table/" + url.PathEscape(t.UUID) + "/protection"
	if err := c.send(ctx, s.token, http.MethodPost, address, object{"protected": true}, nil); err != nil {
		return fmt.Errorf("%w: %w", ErrUnprotected, err)
	}
	s.protected.Store(t.UUID, true)
	return nil
}
