package console

import (
	"fmt"

	"ottla/internal/registry/api"
	"ottla/protocol"
)

// setCompatibility sets the level of a subject or, without the parameter "name", the default. An empty
// level makes a subject follow the default.
func setCompatibility(r *request) error {
	name, level, target := r.arg("name"), api.Level(r.field("level")), schemasPath
	if name != "" {
		target = link(schemaPath, "name", name)
	}
	present, err := r.registry().Config(r.ctx, name, name == "")
	if err != nil {
		err = registryError("read the compatibility level", err)
	}
	if err := r.observe(levelSubject(name, present.Level, err)); err != nil {
		return err
	}
	if level == "" {
		if err != nil {
			return err
		}
		return r.inheritCompatibility(name, target, present)
	}
	if err := r.registry().SetConfig(r.ctx, name, api.Config{Level: level}); err != nil {
		return registryError("set the compatibility level", err)
	}
	return r.done(target, "Set the compatibility level to %s.", level)
}

func (r *request) inheritCompatibility(name, target string, own api.Config) error {
	if name == "" {
		return badInput("Choose a compatibility level.")
	}
	if own.Settings != (api.Settings{}) {
		err := r.confirm(confirmation{
			Section: "schemas", Title: "Remove the subject’s settings?", Button: "Remove", Cancel: target,
			Text: "The subject has further settings, such as an alias or default rules, which go with its level.",
		})
		if err != nil {
			return err
		}
	}
	if err := r.registry().DeleteConfig(r.ctx, name); err != nil {
		return registryError("remove the compatibility level", err)
	}
	return r.done(target, "The subject follows the default compatibility level.")
}

// deleteSchema deletes a subject or, with the parameter version, one version. With the parameter
// permanent, it removes what is soft-deleted.
func deleteSchema(r *request) error {
	name, permanent := r.arg("name"), r.arg("permanent") != ""
	version, err := parseVersion(r.arg("version"), 0)
	if err != nil {
		return err
	} else if name == "" {
		return errNoSubject
	}
	what := "subject " + protocol.Printable(name)
	if version != 0 {
		what = fmt.Sprintf("version %d of %s", version, what)
	}
	question := confirmation{
		Section: "schemas", Button: "Delete", Cancel: link(schemaPath, "name", name, "version", r.arg("version")),
		Text: "It leaves the lists and the compatibility checks. Records that were written with it still decode.",
	}
	if permanent {
		what, question.Type = what+" permanently", "delete"
		question.Text = "Records that were written with it can never be decoded again, unless another version " +
			"has the same schema."
	}
	question.Title = "Delete " + what + "?"
	if err := r.confirm(question); err != nil {
		return err
	}
	target := schemasPath
	if version == 0 {
		_, err = r.registry().DeleteSubject(r.ctx, name, permanent)
	} else if err = r.registry().DeleteVersion(r.ctx, name, version, permanent); !permanent {
		target = question.Cancel
	}
	if err != nil {
		return registryError("delete "+what, err)
	}
	return r.done(target, "Deleted %s.", what)
}
