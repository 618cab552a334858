// Package client calls a schema registry, ottla's or another, for the CLI, the console and the brokers.
package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"ottla/internal/registry/api"
	"ottla/internal/registry/format"
	"ottla/internal/registry/schema"
)

// Client carries one request to a registry. Its error means that no response has arrived. The errors of
// its methods wrap an *api.Error if one has.
type Client func(context.Context, api.Request) (api.Response, error)

// Do sends in as JSON and decodes the response into out. Both may be nil.
func (c Client) Do(ctx context.Context, method, target string, in, out any) (err error) {
	req := api.Request{Method: method, Target: target}
	if in != nil {
		if req.Body, err = json.Marshal(in); err != nil {
			return err
		}
	}
	resp, err := c(ctx, req)
	if err != nil {
		return err
	}
	if err := resp.Err(); err != nil || out == nil {
		return err
	}
	if err := json.Unmarshal(resp.Body, out); err != nil {
		return fmt.Errorf("the response to %s %s is not a schema registry's: %w", method, target, err)
	}
	return nil
}

// Version returns a version of a subject, which may be api.Latest. It also finds a soft-deleted one.
func (c Client) Version(ctx context.Context, subject string, version int32) (s api.Schema, err error) {
	target := fmt.Sprintf("/subjects/%s/versions/%d?deleted=true", url.PathEscape(subject), version)
	if version == api.Latest {
		target = "/subjects/" + url.PathEscape(subject) + "/versions/latest"
	}
	err = c.Do(ctx, http.MethodGet, target, nil, &s)
	return s, err
}

// ByID returns the schema that a record names. subject, which may be empty, chooses among the contexts.
// ottla's registry answers with that subject if the schema is one of its versions, even a soft-deleted one.
func (c Client) ByID(ctx context.Context, id schema.ID, subject string) (s api.Schema, err error) {
	target := "/schemas/ids/" + id.String()
	if id.GUID != (schema.GUID{}) {
		target = "/schemas/guids/" + id.String()
	}
	if subject != "" {
		target += "?subject=" + url.QueryEscape(subject)
	}
	err = c.Do(ctx, http.MethodGet, target, nil, &s)
	return s, err
}

// InSubject is ByID, and also reports whether the schema is a version of subject in any context, or of the subject
// that it is an alias of.
func (c Client) InSubject(ctx context.Context, id schema.ID, subject string) (s api.Schema, found bool, err error) {
	if s, err = c.ByID(ctx, id, subject); err != nil {
		return s, false, err
	}
	_, name := api.SplitSubject(s.Subject)
	if name == subject {
		return s, true, nil
	}
	config, err := c.Config(ctx, subject, true)
	if err != nil || config.Alias == "" {
		return s, false, err
	}
	target := api.InContextOf(subject, config.Alias)
	return s, target == name || target == s.Subject, nil
}

// Source fetches the references of a schema, for format.Parse.
func (c Client) Source(ctx context.Context, s api.Schema) (schema.Source, error) {
	return format.Resolve(s.Subject, s.Content, func(v api.SubjectVersion) (api.Content, error) {
		referenced, err := c.Version(ctx, v.Subject, v.Version)
		return referenced.Content, err
	})
}
