package rest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"ottla/internal/registry/api"
	"ottla/internal/registry/store"
	"ottla/protocol"
)

const lenientPolicy = "LENIENT"

func isTrue(setting *bool) bool { return setting != nil && *setting }

// scopesOf returns where the settings of a subject come from, the nearest first.
func scopesOf(subject string) []string {
	return []string{subject, api.JoinSubject(api.ContextOf(subject), ""), api.JoinSubject(api.GlobalContext, "")}
}

// hasDefaults reports whether a scope has settings even if none were set.
func hasDefaults(scope string) bool { return scope == "" || api.ContextOf(scope) == api.GlobalContext }

// configOf returns the config in force. Each field but the alias comes from the nearest scope that sets it.
func (c *Call) configOf(subject string) api.Config {
	config, _ := c.state.Config(subject)
	for _, scope := range scopesOf(subject)[1:] {
		outer, _ := c.state.Config(scope)
		inherit(&config.Level, outer.Level)
		inherit(&config.Normalize, outer.Normalize)
		inherit(&config.ValidateFields, outer.ValidateFields)
		inherit(&config.ValidateNewSchemas, outer.ValidateNewSchemas)
		inherit(&config.ValidateRules, outer.ValidateRules)
		inherit(&config.CompatibilityPolicy, outer.CompatibilityPolicy)
		inherit(&config.CompatibilityGroup, outer.CompatibilityGroup)
		inherit(&config.DefaultMetadata, outer.DefaultMetadata)
		inherit(&config.OverrideMetadata, outer.OverrideMetadata)
		inherit(&config.DefaultRuleSet, outer.DefaultRuleSet)
		inherit(&config.OverrideRuleSet, outer.OverrideRuleSet)
	}
	inherit(&config.Level, api.DefaultLevel)
	return config
}

func inherit[T comparable](field *T, outer T) { *field = cmp.Or(*field, outer) }

// ownConfig returns what is set for a scope itself, with the level in force, which clients expect.
func (c *Call) ownConfig(scope string) (_ api.Config, exists bool) {
	config, set := c.state.Config(scope)
	config.Level = c.configOf(scope).Level
	return config, set || hasDefaults(scope)
}

func (c *Call) getConfig() (any, error) {
	scope, err := c.scope(protocol.OpDescribe)
	if err != nil {
		return nil, err
	}
	if c.flag("defaultToGlobal") {
		return c.configOf(scope), nil
	}
	if config, exists := c.ownConfig(scope); exists {
		return config, nil
	}
	return nil, notConfigured(api.LevelNotConfigured, scope, "compatibility")
}

func (c *Call) putConfig() (any, error) {
	scope, err := c.scope(protocol.OpAlterConfigs)
	if err := cmp.Or(err, checkScope(scope), c.checkWritable(scope)); err != nil {
		return nil, err
	}
	old, set := c.state.Config(scope)
	update, err := c.updatedConfig(api.ConfigUpdate(old))
	if err := cmp.Or(err, checkConfig(update)); err != nil {
		return nil, err
	}
	if update.Alias != old.Alias && update.Alias != "" {
		// Others would write to that subject, and the broker would take its schemas for this one's.
		if err := c.require(protocol.OpAlterConfigs, api.InContextOf(scope, update.Alias)); err != nil {
			return nil, err
		}
	}
	if !set || len(jsonOf(update.Settings)) > len(jsonOf(old.Settings)) {
		err = c.checkSpace()
	}
	c.write(store.PutConfig(scope, api.Config(update)))
	return update, err
}

var errConfigTooLarge = api.Errorf(api.Unprocessable, "A config may have %d bytes.", maxContractBytes)

// updatedConfig replaces the fields of a config that the body has. Null unsets a field.
func (c *Call) updatedConfig(old api.ConfigUpdate) (update api.ConfigUpdate, _ error) {
	if len(c.body) > maxContractBytes {
		return update, errConfigTooLarge
	}
	var kept, sent map[string]json.RawMessage
	if err := cmp.Or(c.decodeBody(&sent), json.Unmarshal(jsonOf(old), &kept)); err != nil {
		return update, err
	}
	isString := func(name string) bool { return bytes.HasPrefix(sent[name], []byte(`"`)) }
	if isString("compatibilityLevel") && !isString("compatibility") {
		sent["compatibility"] = sent["compatibilityLevel"] // the name that GET uses must not succeed and do nothing
	}
	for _, name := range []string{"normalize", "validateFields", "validateNewSchemas", "validateRules"} {
		if text := strings.ToLower(string(sent[name])); text == `"true"` || text == `"false"` {
			sent[name] = json.RawMessage(strings.Trim(text, `"`))
		}
	}
	for name := range sent {
		delete(kept, name)
	}
	if err := cmp.Or(decode(jsonOf(kept), &update), decode(jsonOf(sent), &update)); err != nil {
		return update, err
	}
	update.Level = api.Level(strings.ToUpper(string(update.Level)))
	update.CompatibilityPolicy = strings.ToUpper(update.CompatibilityPolicy)
	sortSets(update.DefaultMetadata, update.DefaultRuleSet)
	sortSets(update.OverrideMetadata, update.OverrideRuleSet)
	return update, nil
}

func checkConfig(u api.ConfigUpdate) error {
	switch {
	case u.Level != "" && !slices.Contains(api.Levels, u.Level):
		return errInvalidLevel
	case !slices.Contains([]string{"", "STRICT", lenientPolicy}, u.CompatibilityPolicy):
		return api.Errorf(api.InvalidLevel, "The compatibilityPolicy must be STRICT or LENIENT.")
	case len(jsonOf(u)) > maxContractBytes:
		return errConfigTooLarge
	}
	return cmp.Or(checkScope(u.Alias), checkRules(u.DefaultRuleSet), checkRules(u.OverrideRuleSet))
}

func (c *Call) deleteConfig() (any, error) {
	scope, err := c.scope(protocol.OpAlterConfigs)
	if err != nil {
		return nil, err
	}
	old, exists := c.ownConfig(scope)
	if !exists {
		return nil, subjectNotFound(scope)
	}
	if _, set := c.state.Config(scope); set {
		c.write(store.DeleteConfig(scope))
	}
	return old, c.checkWritable(scope)
}
