package rest

import (
	"net/http"

	"ottla/controller/image"
	"ottla/internal/meta/iceberg/state"
	"ottla/protocol/audit"
)

// call is a request of a user who has logged in.
type call struct {
	*Catalog
	w    http.ResponseWriter
	r    *http.Request
	user audit.Client
	img  *image.Image
}

type endpoint struct {
	method, path string
	answer       func(*call) error
}

// endpoints has no views, so clients do not ask for any.
func endpoints() []endpoint {
	const namespace, table = "/namespaces/{namespace}", "/namespaces/{namespace}/tables/{table}"
	return []endpoint{
		{"GET", "/namespaces", (*call).listNamespaces},
		{"GET", namespace, (*call).loadNamespace},
		{"HEAD", namespace, (*call).confirmNamespace},
		{"GET", namespace + "/tables", (*call).listTables},
		{"GET", table, (*call).loadTable},
		{"HEAD", table, (*call).confirmTable},
		{"POST", table + "/metrics", (*call).confirmTable}, // a reader's report on its scan is of no use here
	}
}

func (c *Catalog) newRoutes() *http.ServeMux {
	mux := http.NewServeMux()
	for _, e := range endpoints() {
		mux.Handle(e.method+" "+Path+"/v1"+e.path, c.handler(e.answer))
	}
	mux.Handle("GET "+Path+"/v1/config", c.handler((*call).config))
	mux.HandleFunc("POST "+Path+"/v1/oauth/tokens", c.serveToken)
	mux.Handle("/", c.handler((*call).unsupported))
	return mux
}

func (c *Catalog) handler(answer func(*call) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		call := &call{Catalog: c, w: w, r: r}
		err := call.begin()
		if err == nil {
			err = answer(call)
		}
		if err != nil {
			writeError(w, err)
		}
	}
}

func (c *call) begin() (err error) {
	if c.r, _, err = c.redeemToken(c.r); err != nil {
		return err
	}
	if c.user, err = c.logIn(c.w, c.r); err != nil {
		return err
	}
	c.img, err = c.currentImage(c.r.Context())
	return err
}

func (c *call) reply(body object) error {
	writeJSON(c.w, http.StatusOK, body)
	return nil
}

func (c *call) unsupported() error {
	if c.r.Method == http.MethodGet || c.r.Method == http.MethodHead {
		return errorf(http.StatusNotFound, "The Iceberg catalog has no such route. %s/v1/config lists them.", Path)
	}
	// Unlike 405 or 406, every client takes 403 for a commit that has certainly failed.
	return errorf(http.StatusForbidden, "This Iceberg catalog is read-only. To add rows, produce to the table's topic.")
}

func (c *call) config() error {
	var supported []string
	for _, e := range endpoints() {
		supported = append(supported, e.method+" /v1/{prefix}"+e.path)
	}
	return c.reply(object{"defaults": c.storeProperties(), "overrides": object{}, "endpoints": supported})
}

// storeProperties tells a reader where the store is. They are only defaults, because it may have another address
// in the reader's network.
func (c *call) storeProperties() map[string]string {
	properties := c.o.Store.ReaderProperties()
	if len(properties) > 0 && !c.mayReadAny() {
		clear(properties)
	}
	return properties
}

func checkNamespace(name string) error {
	if name != state.Namespace && name != state.SideNamespace {
		return notFound("NoSuchNamespaceException", "The namespace %.300q does not exist. There are only %s and %s.",
			name, state.Namespace, state.SideNamespace)
	}
	return nil
}

func (c *call) listNamespaces() error {
	parent := c.r.URL.Query().Get("parent")
	if parent == "" {
		return c.reply(object{"namespaces": [][]string{{state.Namespace}, {state.SideNamespace}}})
	}
	if err := checkNamespace(parent); err != nil {
		return err
	}
	return c.reply(object{"namespaces": [][]string{}})
}

func (c *call) loadNamespace() error {
	name := c.r.PathValue("namespace")
	if err := checkNamespace(name); err != nil {
		return err
	}
	return c.reply(object{"namespace": []string{name}, "properties": object{}})
}

func (c *call) confirmNamespace() error {
	if err := checkNamespace(c.r.PathValue("namespace")); err != nil {
		return err
	}
	c.w.WriteHeader(http.StatusNoContent)
	return nil
}
