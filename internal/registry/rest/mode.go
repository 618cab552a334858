package rest

import (
	"cmp"
	"slices"
	"strings"

	"ottla/internal/registry/api"
	"ottla/internal/registry/store"
	"ottla/protocol"
)

// modeOf returns the mode in force.
func (c *Call) modeOf(subject string) (mode api.Mode) {
	for _, scope := range scopesOf(subject) {
		if own := c.state.Mode(scope); mode == "" || own == api.ReadOnlyOverride {
			mode = own
		}
	}
	return cmp.Or(mode, api.ReadWrite)
}

func (c *Call) checkWritable(subject string) error {
	switch mode := c.modeOf(subject); {
	case mode != api.ReadOnly && mode != api.ReadOnlyOverride:
		return nil
	case isContext(subject):
		return api.Errorf(api.NotPermitted, "The context '%s' is in read-only mode.", api.ContextOf(subject))
	}
	return api.Errorf(api.NotPermitted, "Subject '%s' is in read-only mode.", subject)
}

// ownMode returns "" if a scope has no mode.
func (c *Call) ownMode(scope string) api.Mode {
	if hasDefaults(scope) {
		return c.modeOf(scope)
	}
	return c.state.Mode(scope)
}

func (c *Call) getMode() (any, error) {
	scope, err := c.scope(protocol.OpDescribe)
	if err != nil {
		return nil, err
	}
	if c.flag("defaultToGlobal") {
		return api.ModeBody{Mode: c.modeOf(scope)}, nil
	}
	if mode := c.ownMode(scope); mode != "" {
		return api.ModeBody{Mode: mode}, nil
	}
	return nil, notConfigured(api.ModeNotConfigured, scope, "mode")
}

func (c *Call) putMode() (any, error) {
	request := struct{ Mode *api.Mode }{new(api.Mode)} // null unsets the mode, whereas a missing one is a mistake
	scope, err := c.scope(protocol.OpAlterConfigs)
	if err := cmp.Or(err, checkScope(scope), c.decodeBody(&request)); err != nil {
		return nil, err
	}
	if request.Mode == nil {
		if c.state.Mode(scope) != "" {
			c.write(store.DeleteMode(scope))
		}
		return map[string]any{"mode": nil}, nil
	}
	mode := api.Mode(strings.ToUpper(string(*request.Mode)))
	modes := []api.Mode{api.ReadWrite, api.ReadOnly, api.ReadOnlyOverride, api.Import}
	if !slices.Contains(modes, mode) {
		return nil, api.Errorf(api.InvalidMode, "Invalid mode '%s'. The modes are %v.", mode, modes)
	}
	if c.state.Mode(scope) == "" && !hasDefaults(scope) {
		err = c.checkSpace()
	}
	if err == nil && mode == api.Import && c.modeOf(scope) != api.Import && !c.flag("force") {
		err = c.clearForImport(scope)
	}
	c.write(store.PutMode(scope, mode))
	return api.ModeBody{Mode: mode}, err
}

// clearForImport fails unless all versions in a scope are soft-deleted, and deletes them permanently.
func (c *Call) clearForImport(scope string) error {
	var versions []*store.Version
	for _, subject := range within(scope, c.state.Subjects()) {
		if c.latest(subject) != nil {
			return api.Errorf(api.NotPermitted, "Cannot import since found existing subjects. "+
				"Set force=true to import beside them.")
		}
		if c.require(protocol.OpDelete, subject) != nil { // that error would name the subject
			return api.Errorf(api.Forbidden, "Import mode removes soft-deleted subjects, which needs the permission "+
				"to delete them. Set force=true to keep them.")
		}
		versions = append(versions, c.state.Versions(subject)...)
	}
	if len(versions) == 0 {
		return nil
	}
	return c.purge(api.ContextOf(scope), versions)
}

func (c *Call) deleteMode() (any, error) {
	scope, err := c.scope(protocol.OpAlterConfigs)
	if err != nil {
		return nil, err
	}
	old, recursive := c.ownMode(scope), c.flag("recursive")
	if old == "" && !recursive {
		return nil, subjectNotFound(scope)
	}
	scopes := []string{scope}
	if recursive {
		scopes = within(scope, c.state.WithMode())
	}
	for _, scope := range scopes {
		if c.require(protocol.OpAlterConfigs, scope) != nil { // that error would name the subject
			return nil, api.Errorf(api.Forbidden, "This request needs AlterConfigs for every subject that has a mode.")
		}
		if c.state.Mode(scope) != "" {
			c.write(store.DeleteMode(scope))
		}
	}
	return api.ModeBody{Mode: old}, nil
}
