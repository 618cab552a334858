package console

import (
	"strings"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/protocol/config"
)

type groupConfigRow struct {
	Name, Doc string
	Value     string // that the group sets
	Default   string // known only if the group sets none
}

func (s groupSection) showConfigs(r *request, g groupadmin.ListedGroup) error {
	set, all, err := groupadmin.GroupConfigs(r.ctx, r.client, g.Group)
	if err != nil {
		return err
	}
	var rows []groupConfigRow
	for _, d := range config.All(config.Group) {
		if strings.HasPrefix(d.Name, config.DeletionPrefix) { // the brokers' own notes
			continue
		}
		value, described := all[d.Name]
		if _, own := set[d.Name]; own {
			rows = append(rows, groupConfigRow{Name: d.Name, Doc: d.Doc, Value: value})
		} else if d.Applied && groupadmin.GroupTypeOfConfig(d.Name) == g.Type {
			if !described {
				value = d.Default
			}
			rows = append(rows, groupConfigRow{Name: d.Name, Doc: d.Doc, Default: value})
		}
	}
	return renderGroup(r, s, "group_configs", g, rows)
}

// saveConfigs sends only the fields that the person has changed. An empty field returns a config to its default.
func (s groupSection) saveConfigs(r *request) error {
	changes := map[string]*string{}
	for _, d := range config.All(config.Group) {
		switch value := strings.TrimSpace(r.field(d.Name)); value {
		case strings.TrimSpace(r.field("was." + d.Name)):
		case "":
			changes[d.Name] = nil
		default:
			changes[d.Name] = new(admin.ConfigValue(d.Name, value))
		}
	}
	if len(changes) == 0 {
		return r.done(r.linkWith(), "Nothing was changed.")
	}
	question := confirmation{Section: s.name, Title: "Save the configs?", Button: "Save", Cancel: r.linkWith()}
	if err := r.confirmConfigs(question, config.Group, r.arg("name"), changes); err != nil {
		return err
	}
	if err := groupadmin.SetGroupConfigs(r.ctx, r.client, r.arg("name"), changes); err != nil {
		return err
	}
	return r.done(r.linkWith(), "Saved %s.", plural(int64(len(changes)), "config"))
}
