package console

import (
	"cmp"
	"net/http"
	"slices"

	"golang.org/x/sync/errgroup"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
)

const (
	schemasPath, schemaPath = "/console/schemas", "/console/schema"
	// maxSortedSubjects bounds a sort by a column that takes a request for each subject.
	maxSortedSubjects = 1000
	subjectsAtOnce    = 8
)

func schemaRoutes() []route {
	return []route{
		get(schemasPath, listSubjects),
		get(schemasPath+"/new", showNewSchema),
		post(schemasPath+"/new", registerSchema, showNewSchema),
		postQuery(schemasPath+"/check", checkSchema, showNewSchema),
		get(schemaPath, showSchema),
		get(schemaPath+"/diff", compareVersions),
		post(schemaPath+"/level", setCompatibility, nil),
		post(schemaPath+"/delete", deleteSchema, nil),
	}
}

// CompatibilityLevels lists the levels of a subject.
func (view) CompatibilityLevels() []api.Level { return api.Levels }

func schemaTypeLabel(t schema.Type) string {
	switch t {
	case "", schema.Avro:
		return "Avro"
	case schema.Protobuf:
		return "Protobuf"
	case schema.JSON:
		return "JSON Schema"
	}
	return string(t)
}

// subjectRow is a subject and its latest version. Version is 0 if all are deleted.
type subjectRow struct {
	Name, Format string
	Version      int32
	ID           *int32
	Level        api.Level
	Refusal      string // why the registry does not describe it
}

func listSubjects(r *request) error {
	registry := r.registry()
	list, err := r.readSubjects(registry)
	if err != nil {
		return registryError("list the subjects", err)
	}
	config, err := registry.Config(r.ctx, "", true)
	if err != nil && api.CodeOf(err) != api.Forbidden { // the list does without the default level
		return registryError("read the default compatibility level", err)
	}
	if err := r.observe(levelSubject("", config.Level, err)); err != nil {
		return err
	}
	subtitle := "The subjects of the cluster’s schema registry."
	if r.console.Registry != nil {
		subtitle = "The subjects of the external schema registry that this node’s console uses."
	}
	return r.render(page{Template: "schemas", Section: "schemas", Title: "Schemas", Subtitle: subtitle, Data: struct {
		listing[*subjectRow]
		Level api.Level
	}{list, config.Level}})
}

func (r *request) readSubjects(registry client.Client) (list listing[*subjectRow], _ error) {
	names, err := registry.Subjects(r.ctx, "", r.arg("deleted") != "")
	if err != nil {
		return list, err
	}
	slices.Sort(names)
	var rows []*subjectRow
	for _, name := range names {
		if r.matches(name) {
			rows = append(rows, &subjectRow{Name: name})
		}
	}
	by := columns[*subjectRow]{
		"name":    func(s *subjectRow) sortKey { return byText(s.Name) },
		"format":  func(s *subjectRow) sortKey { return byText(s.Format) },
		"version": func(s *subjectRow) sortKey { return byNumber(s.Version).onlyIf(s.Version > 0) },
		"id":      func(s *subjectRow) sortKey { return byOptional(s.ID) },
		"level":   func(s *subjectRow) sortKey { return byText(string(s.Level)) },
	}
	if r.sortsBy("format", "version", "id", "level") {
		if len(rows) <= maxSortedSubjects {
			err := r.describeSubjects(registry, rows)
			return paged(r, sorted(r, rows, by)), err
		}
		r.problem = describeError(badInput("This column sorts at most %s. Narrow the list with a search.",
			plural(maxSortedSubjects, "subject")))
	}
	list = paged(r, sorted(r, rows, by))
	return list, r.describeSubjects(registry, list.Rows)
}

func (r *request) describeSubjects(registry client.Client, rows []*subjectRow) error {
	describing, ctx := errgroup.WithContext(r.ctx)
	describing.SetLimit(subjectsAtOnce)
	for _, row := range rows {
		describing.Go(func() error {
			latest, err := registry.Version(ctx, row.Name, api.Latest)
			status := api.CodeOf(err).Status()
			if status/100 == 4 {
				if status != http.StatusNotFound {
					row.Refusal = err.Error()
				}
				return nil
			}
			config, configErr := registry.Config(ctx, row.Name, true)
			row.Format, row.Version, row.ID, row.Level = schemaTypeLabel(latest.Type), latest.Version, latest.ID, config.Level
			return cmp.Or(err, configErr)
		})
	}
	return describing.Wait()
}
