package registry

import (
	"net/http"

	"ottla/internal/httpserver"
	"ottla/internal/registry/api"
)

// Gateway admits HTTP clients to the registry.
type Gateway struct {
	httpserver.Admission[Registry]
	origins http.CrossOriginProtection
}

// Serve answers a request whose path begins with root.
func (g *Gateway) Serve(w http.ResponseWriter, r *http.Request, root string) {
	service, status, cause := g.Service()
	if status != 0 {
		refuse(w, r, api.Errorf(api.Code(status), "%s", cause))
		return
	}
	if g.origins.Check(r) != nil {
		refuse(w, r, api.Errorf(api.Forbidden, "The schema registry refuses changes that come from another site."))
		return
	}
	switch user, status, cause := g.LogIn(w, r); status {
	case 0:
		service.serveUser(w, r, root, user)
	default:
		refuse(w, r, api.Errorf(api.Code(status), "Cannot log in to the schema registry: %s.", cause))
	}
}
