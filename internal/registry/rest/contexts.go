package rest

import (
	"slices"
	"strings"

	"ottla/internal/registry/api"
	"ottla/internal/registry/store"
	"ottla/protocol"
)

// within keeps the subjects that are scope, or that are in it if it is a context.
func within(scope string, subjects []string) []string {
	context, name := api.SplitSubject(scope)
	return slices.DeleteFunc(subjects, func(s string) bool {
		return s != scope && (name != "" || api.ContextOf(s) != context)
	})
}

// listContexts shows a user without Describe on the cluster only the contexts that have a readable subject.
func (c *Call) listContexts() (any, error) {
	all, visible := c.mayRead(""), map[string]bool{api.DefaultContext: true}
	if !all {
		for _, subject := range c.readable(c.state.Subjects(), api.JoinSubject(api.AnyContext, "")) {
			visible[api.ContextOf(subject)] = true
		}
	}
	return page(c, slices.DeleteFunc(c.state.Contexts(), func(name string) bool {
		return !all && !visible[name] || !strings.HasPrefix(name, c.query.Get("contextPrefix"))
	}))
}

func (c *Call) deleteContext() (any, error) {
	if err := c.require(protocol.OpDelete, ""); err != nil {
		return nil, err
	}
	switch name := contextNamed(c.params["context"]); {
	case name == api.DefaultContext:
		return nil, api.Errorf(api.NotPermitted, "The default context cannot be deleted.")
	case len(within(api.JoinSubject(name, ""), c.state.Subjects())) > 0:
		return nil, api.Errorf(api.ContextNotEmpty,
			"The context '%s' has subjects. Delete them permanently first.", name)
	case slices.Contains(c.state.Contexts(), name):
		c.write(store.PutContext(name, store.Context{LastID: c.state.Context(name).LastID, Deleted: true}))
	}
	return rawText(""), nil
}
