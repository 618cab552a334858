//go:build !failpoint

package node

import (
	"net/http"

	"ottla/log/vfs"
)

// serveFailpoints adds nothing: failpoints exist only in builds with the failpoint tag.
func serveFailpoints(*http.ServeMux, vfs.FS) {}
