package columns

// This file decides which schemas belong to a topic: those of the three subject name strategies.
//
//	TOPIC-value       always, as for the checks of produced records; TOPIC-key for keys
//	TOPIC-RECORDNAME  always; with ACLs, only an administrator can have registered it
//	RECORDNAME        only without ACLs: reading it takes a right on the cluster, and a record has no known author
//
// Soft-deleted versions count, because the topic's earlier records may have them.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
)

// subject is the subject of a topic's keys or values.
type subject struct{ topic, side string }

func (s subject) String() string { return s.topic + "-" + s.side }

// belongs takes orders-eu-Order for a subject of the topic orders-eu, and not of orders, because the only record name
// that can have a hyphen is the title of a JSON schema.
func (s *Schemas) belongs(to subject, qualified, title string) bool {
	_, name := api.SplitSubject(qualified)
	if strings.HasSuffix(name, "-key") || strings.HasSuffix(name, "-value") {
		return name == to.String()
	}
	isRecordName := func(text string) bool { return text == title || !strings.Contains(text, "-") }
	rest, hasTopic := strings.CutPrefix(name, to.topic+"-")
	return hasTopic && isRecordName(rest) || !s.hasACLs && isRecordName(name)
}

func titleOf(version api.Schema) string {
	var document struct{ Title string }
	if version.Type != schema.JSON || json.Unmarshal([]byte(version.Text), &document) != nil {
		return ""
	}
	return document.Title
}

// find returns the schema with an id, if it belongs to the topic.
func (s *Schemas) find(ctx context.Context, of subject, id schema.ID) (api.Schema, error) {
	version, found, err := s.registry.InSubject(ctx, id, of.String())
	if err == nil && !found {
		var subjects []string
		target := fmt.Sprintf("/schemas/ids/%d/subjects?deleted=true&subject=%s",
			*version.ID, url.QueryEscape(api.JoinSubject(api.ContextOf(version.Subject), "")))
		err = s.registry.Do(ctx, http.MethodGet, target, nil, &subjects)
		title := titleOf(version)
		ours := slices.IndexFunc(subjects, func(subject string) bool { return s.belongs(of, subject, title) })
		found = ours >= 0
		if found && !s.belongs(of, version.Subject, title) { // the history that counts is that of the topic's subject
			version, err = s.registry.ByID(ctx, id, subjects[ours])
		}
	}
	switch {
	case api.CodeOf(err) == api.SchemaNotFound, err == nil && !found:
		return api.Schema{}, s.notRegistered(of, id)
	case err != nil:
		return api.Schema{}, fmt.Errorf("cannot look up the %s's schema id %s: %w", of.side, id, err)
	}
	return version, nil
}

var errNotRegistered = errors.New("is not registered")

// notRegistered does not say whether another subject has the id, because the table's readers may have no right to know.
func (s *Schemas) notRegistered(of subject, id schema.ID) error {
	subjects := of.String() + " or " + of.topic + "-RECORDNAME"
	if !s.hasACLs {
		subjects += " or RECORDNAME"
	}
	return fmt.Errorf("the %s's schema id %s %w under subject %s", of.side, id, errNotRegistered, subjects)
}

// listIDs returns all ids that find accepts, and perhaps others.
func (s *Schemas) listIDs(ctx context.Context, of subject) (map[schema.ID]bool, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	subjects, err := s.listSubjects(ctx, of)
	if err != nil {
		return nil, err
	}
	ids := map[schema.ID]bool{}
	for _, subject := range subjects {
		var versions []api.Schema
		target := "/schemas?deleted=true&subjectPrefix=" + url.QueryEscape(subject)
		if err := s.registry.Do(ctx, http.MethodGet, target, nil, &versions); err != nil {
			return nil, err
		}
		for _, v := range versions {
			ids[schema.ID{Number: *v.ID}], ids[schema.ID{GUID: v.GUID}] = true, true
		}
	}
	return ids, nil
}

func (s *Schemas) listSubjects(ctx context.Context, of subject) ([]string, error) {
	config, err := s.registry.Config(ctx, of.String(), true)
	if err != nil {
		return nil, err
	}
	_, alias := api.SplitSubject(config.Alias)
	subjects, err := s.registry.Subjects(ctx, "", true)
	return slices.DeleteFunc(subjects, func(subject string) bool {
		_, name := api.SplitSubject(subject)
		possibleTitle := strings.TrimPrefix(name, of.topic+"-")
		return name != alias && !s.belongs(of, subject, possibleTitle)
	}), err
}
