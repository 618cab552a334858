package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"ottla/internal/meta/private"
	"ottla/internal/registry/api"
)

// Contexts lists the contexts.
func (c Client) Contexts(ctx context.Context) ([]string, error) {
	return call[[]string](ctx, c, http.MethodGet, "/contexts", nil)
}

// Subjects lists the subjects that begin with prefix; "" means those of all contexts. deleted adds the
// soft-deleted ones.
func (c Client) Subjects(ctx context.Context, prefix string, deleted bool) ([]string, error) {
	target := fmt.Sprintf("/subjects?deleted=%t", deleted)
	if prefix != "" {
		target += "&subjectPrefix=" + url.QueryEscape(prefix)
	}
	return call[[]string](ctx, c, http.MethodGet, target, nil)
}

// Versions lists the versions of a subject. deleted adds the soft-deleted ones.
func (c Client) Versions(ctx context.Context, subject string, deleted bool) ([]int32, error) {
	return call[[]int32](ctx, c, http.MethodGet, route("/subjects", subject)+"/versions"+query("deleted", deleted), nil)
}

// UsesOf lists the versions that have an id, in the context of subject.
func (c Client) UsesOf(ctx context.Context, id int32, subject string) ([]api.SubjectVersion, error) {
	target := fmt.Sprintf("/schemas/ids/%d/versions", id)
	if name := api.ContextOf(subject); name != api.DefaultContext {
		target += "?subject=" + url.QueryEscape(api.JoinSubject(name, ""))
	}
	return call[[]api.SubjectVersion](ctx, c, http.MethodGet, target, nil)
}

// LastID returns the highest id that the context of a schema has given out, or 0 if the registry does not tell.
func (c Client) LastID(ctx context.Context, id int32, subject string) (int32, error) {
	target := fmt.Sprintf("/schemas/ids/%d?fetchMaxId=true&subject=%s", id, url.QueryEscape(subject))
	s, err := call[api.Schema](ctx, c, http.MethodGet, target, nil)
	return s.MaxID, err
}

// ReferencedBy lists the ids of the schemas that refer to a version.
func (c Client) ReferencedBy(ctx context.Context, subject string, version int32) ([]int32, error) {
	return call[[]int32](ctx, c, http.MethodGet, versionRoute(subject, version)+"/referencedby", nil)
}

// Register adds s to s.Subject, unless it is there. Many registries answer with only the ID.
func (c Client) Register(ctx context.Context, s api.Schema, normalize bool) (api.Schema, error) {
	target := route("/subjects", s.Subject) + "/versions" + query("normalize", normalize)
	s.Subject = ""
	return call[api.Schema](ctx, c, http.MethodPost, target, s)
}

// LookUp returns the version of s.Subject that has the content of s.
func (c Client) LookUp(ctx context.Context, s api.Schema, normalize bool) (api.Schema, error) {
	target := route("/subjects", s.Subject) + query("normalize", normalize)
	return call[api.Schema](ctx, c, http.MethodPost, target, s.Content)
}

// Check tests s against s.Version of s.Subject or, if that is 0, as a registration would. A registry
// without a route for that, such as Karapace, is asked about the latest version.
func (c Client) Check(ctx context.Context, s api.Schema, normalize bool) (api.Verdict, error) {
	target := route("/subjects", s.Subject) + "/versions"
	if s.Version != 0 {
		target = versionRoute(s.Subject, s.Version)
	}
	target = fmt.Sprintf("/compatibility%s?verbose=true&normalize=%t", target, normalize)
	verdict, err := call[api.Verdict](ctx, c, http.MethodPost, target, s.Content)
	if s.Version == 0 && api.CodeOf(err) == api.NoRoute {
		s.Version = api.Latest
		return c.Check(ctx, s, normalize)
	}
	return verdict, err
}

// DeleteSubject deletes a subject and returns its versions. A permanent deletion must follow a soft one.
func (c Client) DeleteSubject(ctx context.Context, subject string, permanent bool) ([]int32, error) {
	return call[[]int32](ctx, c, http.MethodDelete, route("/subjects", subject)+query("permanent", permanent), nil)
}

// DeleteVersion deletes a version. A permanent deletion must follow a soft one. It refuses api.Latest,
// because a repeated request would delete a second version.
func (c Client) DeleteVersion(ctx context.Context, subject string, version int32, permanent bool) error {
	if version == api.Latest {
		return api.Errorf(api.InvalidVersion, "a version is deleted by its number")
	}
	return c.Do(ctx, http.MethodDelete, versionRoute(subject, version)+query("permanent", permanent), nil, nil)
}

// Config returns the settings of a subject, a context or, for "", the registry. For one that has none, it
// returns those in force if inherit is set, and else the zero value.
func (c Client) Config(ctx context.Context, subject string, inherit bool) (api.Config, error) {
	return setting[api.Config](ctx, c, route("/config", subject), inherit)
}

// SetConfig changes the settings that config has, and keeps the others.
func (c Client) SetConfig(ctx context.Context, subject string, config api.Config) error {
	return c.Do(ctx, http.MethodPut, route("/config", subject), api.ConfigUpdate(config), nil)
}

// DeleteConfig removes the settings of a subject, if it has any.
func (c Client) DeleteConfig(ctx context.Context, subject string) error {
	return unlessUnset(c.Do(ctx, http.MethodDelete, route("/config", subject), nil, nil))
}

// Mode is like Config.
func (c Client) Mode(ctx context.Context, subject string, inherit bool) (api.Mode, error) {
	body, err := setting[api.ModeBody](ctx, c, route("/mode", subject), inherit)
	return body.Mode, err
}

// SetMode sets a mode. force allows api.Import where there are schemas already.
func (c Client) SetMode(ctx context.Context, subject string, mode api.Mode, force bool) error {
	return c.Do(ctx, http.MethodPut, route("/mode", subject)+query("force", force), api.ModeBody{Mode: mode}, nil)
}

// DeleteMode removes the mode of a subject, if it has one.
func (c Client) DeleteMode(ctx context.Context, subject string) error {
	return unlessUnset(c.Do(ctx, http.MethodDelete, route("/mode", subject), nil, nil))
}

// IsChange reports whether a request may change the registry. Look-ups and checks are POSTs that do not.
func IsChange(r api.Request) bool { return private.ChangesRegistry(r.Method, r.Target) }

func call[T any](ctx context.Context, c Client, method, target string, in any) (out T, err error) {
	err = c.Do(ctx, method, target, in, &out)
	return out, err
}

func setting[T any](ctx context.Context, c Client, target string, inherit bool) (T, error) {
	value, err := call[T](ctx, c, http.MethodGet, target+query("defaultToGlobal", inherit), nil)
	return value, unlessUnset(err)
}

func unlessUnset(err error) error {
	switch api.CodeOf(err) {
	case api.SubjectNotFound, api.LevelNotConfigured, api.ModeNotConfigured:
		return nil
	}
	return err
}

func route(collection, subject string) string {
	if subject == "" {
		return collection
	}
	return collection + "/" + url.PathEscape(subject)
}

func versionRoute(subject string, version int32) string {
	if version == api.Latest {
		return route("/subjects", subject) + "/versions/latest"
	}
	return route("/subjects", subject) + "/versions/" + strconv.Itoa(int(version))
}

func query(name string, set bool) string {
	if !set {
		return ""
	}
	return "?" + name + "=true"
}
