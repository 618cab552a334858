package rest

// A flaw is what a stored or imported schema may have, and a new one may not, such as a hyphen in an Avro namespace.
// A new version may keep the flaws of its subject's versions, or that subject could never evolve.

import (
	"crypto/sha256"
	"slices"
	"strings"

	"ottla/internal/base/phrase"
	"ottla/internal/registry/api"
	"ottla/internal/registry/format"
	"ottla/internal/registry/schema"
)

// flawID has a fixed size, because many flaws can share one long name.
type flawID [sha256.Size]byte

func idOfFlaw(words []string) flawID { return sha256.Sum256([]byte(strings.Join(words, "\x00"))) }

// prepareNew is prepare with the checks for a new schema, unless the subject's config turns them off.
func (c *Call) prepareNew(subject string, content api.Content) (candidate, error) {
	config := c.configOf(subject)
	if config.ValidateNewSchemas != nil && !*config.ValidateNewSchemas {
		return c.prepare(subject, content, false)
	}
	s, err := c.prepare(subject, content, true)
	if api.CodeOf(err) == api.InvalidSchema {
		if s, err = c.prepare(subject, content, false); err != nil {
			return s, err
		}
		content.References = s.References // with version numbers
		err = withRemedy(subject, c.checkFlaws(subject, content))
	}
	if err != nil || !isTrue(config.ValidateFields) {
		return s, err
	}
	if err := s.parsed.CheckImports(); err != nil {
		return candidate{}, withRemedy(subject, invalidSchema(err))
	}
	return s, nil
}

// checkFlaws refuses the first flaw that no version of the subject has.
func (c *Call) checkFlaws(subject string, content api.Content) error {
	fresh := map[flawID]bool{}
	err := c.parseTolerating(subject, content, func(id flawID) bool {
		fresh[id] = true
		return true
	})
	if err != nil {
		return err
	}
	for _, v := range slices.Backward(c.versions(subject, false)) {
		if len(fresh) == 0 {
			break
		}
		err := c.parseTolerating(subject, v.Schema.Content, func(id flawID) bool {
			delete(fresh, id)
			return true
		})
		if err != nil && api.CodeOf(err) != api.InvalidSchema { // an invalid version excuses nothing more
			return err
		}
	}
	if len(fresh) == 0 {
		return nil
	}
	return c.parseTolerating(subject, content, func(id flawID) bool { return !fresh[id] })
}

// parseTolerating parses a schema strictly, and asks tolerate about each flaw.
func (c *Call) parseTolerating(subject string, content api.Content, tolerate func(flawID) bool) error {
	source, err := c.source(subject, content, true)
	if err != nil {
		return err
	}
	source.Tolerate = func(flaw ...string) bool { return tolerate(idOfFlaw(flaw)) }
	_, err = work(c, func() (schema.Schema, error) { return format.Parse(source) })
	return err
}

// withRemedy takes an error that only the checks for a new schema cause, or nil.
func withRemedy(subject string, err error) error {
	if api.CodeOf(err) != api.InvalidSchema {
		return err
	}
	return api.Errorf(api.InvalidSchema, "%v. To register it all the same, set validateNewSchemas "+
		"to false in the subject's config: ottla schema config %s",
		err, phrase.ShellName(subject, "--validate-new-schemas=false"))
}
