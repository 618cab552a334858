package console

import (
	"net/http"
	"time"
)

// securityHeaders go with every response. The policy allows no inline script or style, so markup
// that escaped a template could still do nothing.
var securityHeaders = [][2]string{
	{"Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
		"connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"},
	{"X-Content-Type-Options", "nosniff"},
	{"Referrer-Policy", "same-origin"},
	{"Cross-Origin-Resource-Policy", "same-origin"},
	{"Cache-Control", "no-store"},
}

// transferTimeout bounds a whole request, so that a slow browser cannot hold one of the maxRequests.
const transferTimeout = 2 * requestTimeout

func limitTransfer(w http.ResponseWriter, timeout time.Duration) {
	control, deadline := http.NewResponseController(w), time.Now().Add(timeout)
	_, _ = control.SetReadDeadline(deadline), control.SetWriteDeadline(deadline) // they fail if the browser has gone
}

// ServeHTTP applies the checks that do not depend on the route.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	for _, header := range securityHeaders {
		w.Header().Set(header[0], header[1])
	}
	limitTransfer(w, transferTimeout)
	if c.origins.Check(r) != nil {
		http.Error(w, "The console refuses changes that come from another site.", http.StatusForbidden)
		return
	}
	c.mux.ServeHTTP(w, r)
}
