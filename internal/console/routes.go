package console

import (
	"net/http"
	"slices"
	"time"
)

// Prefix begins the path of every page but the overview, which is at "/".
const Prefix = "/console/"

// handler answers one request. If it returns an error, it must not have written anything.
type handler func(r *request) error

// These make a handler from a function that also takes the topic, group, queue or node that the URL names.
var (
	withTopic = resolving((*request).observeTopic)
	withGroup = resolving((*request).findGroup)
	withQueue = resolving((*request).findQueue)
	withNode  = resolving((*request).nodeArg)
)

func resolving[T any](resolve func(*request) (T, error)) func(func(*request, T) error) handler {
	return func(handle func(*request, T) error) handler {
		return func(r *request) error {
			subject, err := resolve(r)
			if err != nil {
				return err
			}
			return handle(r, subject)
		}
	}
}

// route is one page or action. Names of topics, groups and the like can be any bytes, so they
// travel in the query, never in the path or in a hidden form field.
type route struct {
	method, path string
	handle       handler
	form         handler // of an action: the page that is shown again with the action's error, or nil
	changes      bool
	timeout      time.Duration // if not 0, it replaces requestTimeout
}

// get declares a page. It must not change anything.
func get(path string, page handler) route {
	return route{method: http.MethodGet, path: path, handle: page}
}

// download declares a file that may take longer than a page. It must not change anything.
func download(path string, file handler) route {
	return route{method: http.MethodGet, path: path, handle: file, timeout: exportTimeout}
}

// post declares an action, which the read-only mode refuses. If it fails, form is shown with the
// error and the values that were typed; form sees the action's query. With nil, the error page is.
func post(path string, action, form handler) route {
	return route{method: http.MethodPost, path: path, handle: action, form: form, changes: true}
}

// postQuery declares a page whose input is too long for a URL. It must not change anything.
func postQuery(path string, page, form handler) route {
	return route{method: http.MethodPost, path: path, handle: page, form: form}
}

// routes lists every page and action.
func routes() []route {
	return slices.Concat(
		overviewRoutes(),
		groupRoutes(), queueRoutes(), transactionRoutes(),
		nodeRoutes(), reassignmentRoutes(), mirrorRoutes(), storageRoutes(), brokerConfigRoutes(), clientRoutes(),
		teamRoutes(), userRoutes(), aclRoutes(), quotaRoutes(),
		topicRoutes(), trashRoutes(),
		schemaRoutes(),
	)
}

// navLink is an entry of the sidebar. Its section is also the name of its icon.
type navLink struct{ Heading, Section, Label, URL string }

var navigation = []navLink{
	{"", "overview", "Overview", "/"},
	{"Data", "topics", "Topics", "/console/topics"},
	{"", "schemas", "Schemas", schemasPath},
	{"", "groups", "Groups", "/console/groups"},
	{"", "queues", "Queues", "/console/queues"},
	{"", "transactions", "Transactions", "/console/transactions"},
	{"Cluster", "nodes", "Nodes", "/console/nodes"},
	{"", "reassignments", "Reassignments", "/console/reassignments"},
	{"", "storage", "Storage", storagePath},
	{"", "mirrors", "Mirrors", mirrorsPath},
	{"", "configs", "Broker configs", "/console/configs"},
	{"", "clients", "Clients", "/console/clients"},
	{"Access", "teams", "Teams", teamsPath},
	{"", "users", "Users", "/console/users"},
	{"", "acls", "ACLs", "/console/acls"},
	{"", "quotas", "Quotas", "/console/quotas"},
}
