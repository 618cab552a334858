package rest

// Clients and tools match the text of these errors, so it is part of the API, down to a missing space.

import "ottla/internal/registry/api"

func subjectNotFound(subject string) error {
	return api.Errorf(api.SubjectNotFound, "Subject '%s' not found.", subject)
}

func versionNotFound(version int32) error {
	return api.Errorf(api.VersionNotFound, "Version %d not found.", version)
}

var errSchemaNotFound = api.Errorf(api.SchemaNotFound, "Schema not found")

var errEmptySchema = api.Errorf(api.InvalidSchema, "Empty schema")

var errNoRoute = api.Errorf(api.NoRoute, "HTTP 404 Not Found")

var errInvalidLevel = api.Errorf(api.InvalidLevel, "Invalid compatibility level. Valid values are none, backward, "+
	"forward, full, backward_transitive, forward_transitive, and full_transitive")

func invalidVersion(text string) error {
	return api.Errorf(api.InvalidVersion, "The specified version '%s' is not a valid version id. "+
		`Allowed values are between [1, 2^31-1] and the string "latest"`, text)
}

// Endings of the errors for a subject or a version that is deleted in the wrong order.
const (
	softDeleted    = " was soft deleted.Set permanent=true to delete permanently"
	notSoftDeleted = " was not deleted first before being permanently deleted"
)

func notConfigured(code api.Code, subject, setting string) error {
	return api.Errorf(code, "Subject '%s' does not have subject-level %s configured", subject, setting)
}
