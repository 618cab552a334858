// Package rest decides the requests of the schema registry's REST API. It turns a request and the state
// into a response and changes, and does no I/O.
package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"ottla/internal/base/jsonfield"
	"ottla/internal/base/mem"
	"ottla/internal/meta/team"
	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/store"
)

// Environment is what a decision depends on besides the request and the state.
type Environment struct {
	Access   Access
	Teams    *team.Directory
	Parser   *Parser
	Losses   func() int32 // see store.State.NextID
	MaxBytes int64        // ottla.registry.max.bytes
	Now      time.Time
	// Restoring says that a broker has made the request for its user; see RestoreTarget.
	Restoring bool

	ClusterID string
	Version   string // of ottla
}

// Call is one request. It can be decided several times, on newer states.
type Call struct {
	env     Environment
	route   *route
	params  map[string]string // from the path, decoded
	query   url.Values
	context string // that a path under /contexts/NAME names; else ""
	body    []byte

	differences map[comparison][]schema.Difference // kept from one decision to the next

	// Of the decision at hand:
	ctx     context.Context
	state   *store.State
	changes []store.Change
}

// Writes reports whether the call's route can change the state.
func (c *Call) Writes() bool { return c.route.kind == writes }

// FetchesByID reports whether the response is the api.Schema of an id or a GUID.
func (c *Call) FetchesByID() bool { return c.route.kind == fetchesByID }

// Lists reports whether the call goes over all subjects.
func (c *Call) Lists() bool { return c.route.kind == lists }

// InlinesReferences reports whether the response may hold the schemas of other subjects.
func (c *Call) InlinesReferences() bool {
	format := c.query.Get("format")
	return format != "" && format != "serialized"
}

// NamesVersion reports whether the body asks for a certain version number.
func (c *Call) NamesVersion() bool {
	var sent struct{ Version api.Number }
	return c.decodeBody(&sent) == nil && sent.Version > 0
}

// Route names the call's route, such as "POST /subjects/{subject}".
func (c *Call) Route() string { return c.route.method + " /" + strings.Join(c.route.path, "/") }

// rawText is a response that is not encoded as JSON.
type rawText []byte

// Decide returns the body of a successful response, which holds only if the changes are committed. An error
// that is no *api.Error is a bug.
func (c *Call) Decide(ctx context.Context, env Environment, s *store.State) (_ []byte, _ []store.Change, err error) {
	defer func() {
		if cause := recover(); cause != nil { // a user's schema must not be able to stop the broker
			err = fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
		}
	}()
	c.ctx, c.env, c.state, c.changes = ctx, env, s, nil
	if c.route.kind == lists {
		if err := env.Parser.acquire(ctx); err != nil {
			return nil, nil, err
		}
		defer env.Parser.release()
	}
	result, err := c.route.handle(c)
	if err != nil {
		return nil, nil, err
	}
	body, err := encode(result)
	if err == nil && len(body) > api.MaxResponseBytes {
		err = errResponseTooLarge
	}
	return body, c.changes, err
}

var errResponseTooLarge = api.Errorf(api.Unprocessable,
	"The response would have more than %d bytes. Ask for a part, with offset and limit.", api.MaxResponseBytes)

func newEncoder(to *bytes.Buffer) *json.Encoder {
	encoder := json.NewEncoder(to)
	encoder.SetEscapeHTML(false)
	return encoder
}

func encode(result any) ([]byte, error) {
	if text, ok := result.(rawText); ok {
		return text, nil
	}
	var b bytes.Buffer
	err := newEncoder(&b).Encode(result)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

// maxMessageBytes bounds an error's message, which may quote a request.
const maxMessageBytes = 64 << 10

// ErrorResponse returns the response for an error. It reveals nothing of one that is no *api.Error.
func ErrorResponse(err error) api.Response {
	e := api.Error{Code: api.CodeOf(err), Message: err.Error()}
	if e.Code == 0 {
		e = api.Error{Code: api.StoreError, Message: "Internal error. The broker's log has the cause."}
	}
	e.Message = e.Message[:min(len(e.Message), maxMessageBytes)]
	body, _ := encode(e) // a number and a string always encode
	return api.Response{Status: e.Code.Status(), Body: body}
}

func (c *Call) write(changes ...store.Change) { c.changes = append(c.changes, changes...) }

// checkSpace refuses to add to a registry that is full.
func (c *Call) checkSpace() error {
	if used := c.state.Size().Bytes; used >= c.env.MaxBytes {
		return api.Errorf(api.NotPermitted, "The schema registry is full, with %d bytes. Delete subjects "+
			"permanently, or raise ottla.registry.max.bytes.", used)
	}
	if mem.Exhausted() {
		return api.Errorf(api.Overloaded, "The broker is nearly out of memory. Raise its memory limit.")
	}
	return nil
}

// maxContractBytes bounds a config, and the metadata and rules of a schema.
const maxContractBytes = 128 << 10

func (c *Call) decodeBody(into any) error { return decode(c.body, into) }

// decode ignores unknown fields, because clients send those of newer registries.
func decode(body []byte, into any) error {
	body = bytes.TrimSpace(body)
	if len(body) == 0 || string(body) == "null" {
		return api.Errorf(api.Unprocessable, "The request needs a JSON object as its body.")
	}
	err := json.Unmarshal(body, into)
	if e, ok := errors.AsType[*json.SyntaxError](err); ok {
		return api.Errorf(api.BadRequest, "The body is not JSON: %v, at byte %d.", e, e.Offset)
	}
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		field := jsonfield.Name(e)
		switch field {
		case "":
			return api.Errorf(api.BadRequest, "The body is a JSON %s, not an object.", e.Value)
		case "schema":
			return api.Errorf(api.BadRequest, "The field 'schema' must be a string that holds the schema's text.")
		}
		return api.Errorf(api.BadRequest, "The field '%s' cannot be a JSON %s.", field, e.Value)
	}
	if err != nil {
		return api.Errorf(api.BadRequest, "The body is invalid: %v.", err)
	}
	return nil
}

// flag reads a boolean parameter. Python's client sends "True".
func (c *Call) flag(name string) bool { return strings.EqualFold(c.query.Get(name), "true") }

// page applies the parameters offset and limit. Its result is never nil, so that it encodes as a list.
func page[T any](c *Call, all []T) ([]T, error) {
	offset, limit := 0, -1
	for name, value := range map[string]*int{"offset": &offset, "limit": &limit} {
		if text := c.query.Get(name); text != "" {
			var err error
			if *value, err = strconv.Atoi(text); err != nil {
				return nil, api.Errorf(api.BadRequest, "The parameter %s must be a number.", name)
			}
		}
	}
	if all = all[min(max(offset, 0), len(all)):]; limit > 0 {
		all = all[:min(limit, len(all))]
	}
	if all == nil {
		return []T{}, nil
	}
	return all, nil
}

// A team may have 1/teamShares of the registry.
const teamShares = 8

// checkSpaceFor is checkSpace for a new version. The subjects that are filling the registry leave an eighth to others.
func (c *Call) checkSpaceFor(subject string) error {
	used, limit := c.state.Size().Bytes, c.env.MaxBytes
	if used >= limit-limit/8 && used < limit && c.state.IsFilledBy(subject) {
		return api.Errorf(api.NotPermitted, "The schema registry is nearly full, with %d bytes, and subjects like '%s' "+
			"are filling it. Delete them permanently, or raise ottla.registry.max.bytes.", used, subject)
	}
	of := TeamOf(c.env.Teams, subject)
	isOfTeam := func(other string) bool { return TeamOf(c.env.Teams, other) == of }
	if share := limit / teamShares; of != nil && used >= share && c.state.BytesOf(isOfTeam) >= share {
		return api.Errorf(api.NotPermitted, "Team %s has its %d bytes of the schema registry. Delete subjects "+
			"permanently, or raise ottla.registry.max.bytes.", of.Name, share)
	}
	return c.checkSpace()
}
