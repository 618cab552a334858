package console

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
	"ottla/protocol"
)

// authorize checks a request whose path names one subject, or the registry's own settings.
func (e *externalRegistry) authorize(ctx context.Context, req api.Request, segments []string) error {
	if segments[0] == "compatibility" && len(segments) > 1 {
		segments = segments[1:]
	}
	subject, err := url.PathUnescape(append(segments, "")[1])
	if parts := strings.Split(subject, "/"); err != nil || slices.Contains(parts, "..") || slices.Contains(parts, ".") {
		return api.Errorf(api.InvalidSubject, "A proxy could take the subject %q for another path.", subject)
	}
	switch changes := client.IsChange(req); {
	case segments[0] == "config" && changes:
		return e.permissions.require(ctx, protocol.OpAlterConfigs, subject)
	case segments[0] == "config":
		return e.permissions.require(ctx, protocol.OpDescribe, subject)
	case segments[0] != "subjects" || subject == "":
		return api.Errorf(api.NoRoute, "The console does not send %s to an external registry.", req.Target)
	case req.Method == http.MethodGet:
		_, err := e.resolve(ctx, protocol.OpDescribe, subject)
		return err
	case req.Method == http.MethodDelete:
		_, err := e.resolve(ctx, protocol.OpDelete, subject)
		return err
	case changes:
		return e.authorizeSchema(ctx, protocol.OpWrite, subject, req.Body)
	}
	return e.authorizeSchema(ctx, protocol.OpDescribe, subject, req.Body)
}

// resolve returns the subject to which the registry would redirect a request, if the user may do op with both.
func (e *externalRegistry) resolve(ctx context.Context, op protocol.Operation, subject string) (string, error) {
	if err := e.permissions.require(ctx, op, subject); err != nil {
		return "", err
	}
	config, err := client.Client(e.forward).Config(ctx, subject, false)
	if err != nil || config.Alias == "" {
		return subject, err
	}
	subject = api.InContextOf(subject, config.Alias)
	return subject, e.permissions.require(ctx, op, subject)
}

// authorizeSchema checks a request that carries a schema. The registry's verdict quotes the references
// of that schema and of the versions that it is compared with, so the user must be able to read them.
func (e *externalRegistry) authorizeSchema(
	ctx context.Context, op protocol.Operation, subject string, body []byte,
) error {
	resolved, err := e.resolve(ctx, op, subject)
	checked, s := client.Client(e.send), api.Schema{Subject: resolved}
	if err := cmp.Or(err, json.Unmarshal(body, &s.Content)); err != nil {
		return err
	}
	if err := e.checkReferences(ctx, s, map[api.SubjectVersion]bool{}); err != nil {
		return err
	}
	versions, err := checked.Versions(ctx, subject, false)
	if api.CodeOf(err) == api.SubjectNotFound {
		if op == protocol.OpWrite {
			return e.checkNamesakes(ctx, resolved)
		}
		return nil
	}
	config, configErr := checked.Config(ctx, resolved, true)
	if err := cmp.Or(err, configErr); err != nil {
		return err
	}
	// The latest version of a compatibility group may be any of the subject's. A registration tells whether
	// its schema equals any version, with that version's references written out.
	if op != protocol.OpWrite && !strings.HasSuffix(string(config.Level), "_TRANSITIVE") && config.CompatibilityGroup == "" {
		versions = []int32{api.Latest}
	}
	for _, version := range versions {
		if s, err = checked.Version(ctx, subject, version); err != nil {
			return err
		}
		if err := e.checkReferences(ctx, s, map[api.SubjectVersion]bool{}); err != nil {
			return err
		}
	}
	return nil
}

// checkReferences fails unless the user may read every version that s reaches. It follows all references of
// the same name, because the registry chooses which of them counts.
func (e *externalRegistry) checkReferences(ctx context.Context, s api.Schema, seen map[api.SubjectVersion]bool) error {
	for _, reference := range s.References {
		target := reference.Target(s.Subject)
		if seen[target] {
			continue
		}
		if seen[target] = true; len(seen) > schema.MaxReferences {
			return api.Errorf(api.InvalidSchema, "The schema has more than %d references.", schema.MaxReferences)
		}
		referenced, err := e.referenced(ctx, target)
		if err == nil {
			err = e.checkReferences(ctx, referenced, seen)
		}
		if err != nil {
			return fmt.Errorf("reference %q: %w", reference.Name, err)
		}
	}
	return nil
}

// referenced returns the target of a reference. A read follows an alias and a reference does not, so the
// version that an alias shadows cannot be checked.
func (e *externalRegistry) referenced(ctx context.Context, target api.SubjectVersion) (api.Schema, error) {
	checked := client.Client(e.send)
	if config, err := checked.Config(ctx, target.Subject, false); err != nil {
		return api.Schema{}, err
	} else if config.Alias != "" {
		return api.Schema{}, api.Errorf(api.Forbidden, "The console cannot check the permissions for a reference "+
			"to '%s', which is an alias.", target.Subject)
	}
	s, err := checked.Version(ctx, target.Subject, target.Version)
	s.Subject = api.InContextOf(target.Subject, s.Subject)
	return s, err
}

// checkNamesakes guards the first version of a subject, as package rest does: a producer must not escape the
// compatibility level and the mode by naming another context.
func (e *externalRegistry) checkNamesakes(ctx context.Context, subject string) error {
	denied := e.permissions.require(ctx, protocol.OpAlterConfigs, subject)
	if api.CodeOf(denied) != api.Forbidden {
		return denied
	}
	namesake, err := e.bypassedNamesake(ctx, subject)
	if err != nil || namesake == "" {
		return err
	}
	return api.Errorf(api.Forbidden, "%v It would bypass the settings of subject '%s'.", denied, namesake)
}

// bypassedNamesake returns a subject of the same name that is live in another context or read-only in the
// default one, or "".
func (e *externalRegistry) bypassedNamesake(ctx context.Context, subject string) (string, error) {
	unchecked := client.Client(e.forward)
	ownContext, name := api.SplitSubject(subject)
	live, err := unchecked.Subjects(ctx, "", false)
	for _, other := range live {
		if otherContext, otherName := api.SplitSubject(other); otherName == name && otherContext != ownContext {
			return other, err
		}
	}
	if err != nil || ownContext == api.DefaultContext { // the registry applies a subject's own mode
		return "", err
	}
	plain := api.JoinSubject(api.DefaultContext, name)
	mode, err := unchecked.Mode(ctx, plain, true)
	switch {
	case mode == api.ReadOnly, mode == api.ReadOnlyOverride:
		return plain, err
	case api.CodeOf(err) == api.NoRoute: // not every registry has modes
		return "", nil
	}
	return "", err
}
