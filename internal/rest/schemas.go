package rest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/serde"
)

// encoderTime is how long a producer goes on with a schema that was deleted, or that it may no longer read.
const encoderTime = 5 * time.Second

// schemaChoice names a version of a subject by its id, its text or its number. With none, it means the latest.
type schemaChoice struct {
	subject  string
	hasID    bool
	id       int32
	text     string
	textType schema.Type
	version  int32
	readable bool // the JSON is that of the CLI, and not that of the format's specification
}

type encoderKey struct {
	identity
	schemaChoice
}

type cachedEncoder struct {
	*serde.Encoder
	fetched time.Time
}

// registry asks this node, which forwards to the registry's coordinator.
func (r *request) registry() client.Client { return client.OverKafka(r.client.Local()) }

func (r *request) decoder(standardJSON bool) *serde.Decoder {
	// With the minute in it, a new request soon notices a revoked right or a reused schema id.
	user := fmt.Sprintln(time.Now().Unix()/60, r.user.Address.Addr(), r.user.Principal)
	return r.s.decoders.For(r.registry(), serde.View{User: user, StandardJSON: standardJSON})
}

// encoder registers a schema's text if its subject lacks it.
func (r *request) encoder(c schemaChoice) (*serde.Encoder, error) {
	key := encoderKey{identityOf(r.user), c}
	oldest := time.Now().Add(-encoderTime)
	if !c.hasID && c.text == "" && c.version == 0 {
		oldest = r.loggedIn // a new request must get a version that was just registered
	}
	cached, ok := r.s.encoders.Get(key)
	if ok && cached.fetched.After(oldest) {
		return cached.Encoder, nil
	}
	cached.fetched = time.Now()
	version, err := r.findVersion(c)
	if err == nil {
		cached.Encoder, err = serde.NewEncoder(r.ctx, r.registry(), version.Subject, version.Version, "")
	}
	if c.version != 0 && api.CodeOf(err).Status() == http.StatusNotFound {
		return nil, errorf(badRequest, "subject %.300s has no version %d", c.subject, c.version)
	}
	if err != nil {
		return nil, errorf(registryCode(err), "cannot use the schema for subject %.300s: %v", c.subject, err)
	}
	if !c.readable {
		cached.UseStandardJSON()
	}
	r.s.encoders.Put(key, cached, cached.Size+len(c.text))
	return cached.Encoder, nil
}

func (r *request) findVersion(c schemaChoice) (api.Schema, error) {
	registry := r.registry()
	s := api.Schema{Subject: c.subject, Version: c.version, Content: api.Content{Type: c.textType, Text: c.text}}
	switch {
	case c.hasID:
		found, belongs, err := registry.InSubject(r.ctx, schema.ID{Number: c.id}, c.subject)
		if err == nil && !belongs {
			err = api.Errorf(api.SchemaNotFound, "the schema with id %d is not one of its versions", c.id)
		}
		return found, err
	case c.text != "":
		found, err := registry.LookUp(r.ctx, s, false) // which needs fewer permissions
		if api.CodeOf(err).Status() != http.StatusNotFound {
			return found, err
		}
		if _, err := registry.Register(r.ctx, s, false); err != nil {
			return s, err
		}
		return registry.LookUp(r.ctx, s, false)
	case c.version == 0:
		s.Version = api.Latest
	}
	return s, nil
}

func registryCode(err error) code {
	switch api.CodeOf(err).Status() {
	case http.StatusForbidden:
		return forbidden
	case http.StatusUnprocessableEntity:
		return invalidSchema
	case http.StatusBadRequest, http.StatusNotFound, http.StatusConflict, http.StatusRequestEntityTooLarge:
		return schemaUnusable
	}
	return retriableError
}

// part turns the keys or the values of a request into bytes.
type part struct {
	name    string // key or value
	format  format
	encoder *serde.Encoder // nil without a schema
}

func (p part) schemaID() *int32 {
	if p.encoder == nil {
		return nil
	}
	return p.encoder.Schema.ID
}

func (r *request) encode(p part, data json.RawMessage) (encoded []byte, err error) {
	if isNull(data) {
		return nil, nil
	}
	if r.respells(p) {
		data, err = r.respellKey(data)
	}
	switch {
	case err != nil:
	case p.encoder != nil:
		encoded, err = r.encodeBySchema(p.encoder, data)
	case !p.format.hasSchema():
		encoded, err = p.format.encode(data)
	case p.name == "key":
		err = errorf(noKeySchema, "the request has neither key_schema nor key_schema_id")
	default:
		err = errorf(noValueSchema, "the request has neither value_schema nor value_schema_id")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.name, err)
	}
	return encoded, nil
}

func (r *request) encodeBySchema(e *serde.Encoder, data []byte) ([]byte, error) {
	tree := 8 * len(data) // the parsed JSON, of one record at a time
	if err := r.charge(tree); err != nil {
		return nil, err
	}
	encoded, err := e.Encode(data)
	r.memory.Refund(tree)
	if err != nil {
		return nil, errorf(badRequest, "it does not fit version %d of %s: %v", e.Schema.Version, e.Schema.Subject, err)
	}
	return encoded, r.charge(len(encoded)) // defaults can make it much larger than the JSON
}
