package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"

	"ottla/controller/kraft"
	"ottla/protocol/config"
)

// This file decides where the new node listens, and how it protects its listeners. It must never be
// easier to reach than Kafka was.

const (
	// configFileName is the file in the data directory that gets Kafka's listener and security settings.
	configFileName = "server.properties"
	// loopback is where the node listens if Kafka's listeners are not known.
	loopback = "127.0.0.1:9092"
)

// isAccessSetting reports whether a broker config decides who can reach the node, or what they may do.
func isAccessSetting(name string) bool {
	prefixes := []string{
		"ssl.", "sasl.", "listener.name.", "delegation.token.", "config.providers", "max.connections.per.ip",
	}
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(name, p) }) ||
		slices.Contains(authorizerSettings, name) || slices.Contains([]string{
		"listeners", "advertised.listeners", "listener.security.protocol.map", "inter.broker.listener.name",
		"security.inter.broker.protocol", "principal.builder.class", "connections.max.reauth.ms",
		"connection.failed.authentication.delay.ms", "create.topic.policy.class.name", "alter.config.policy.class.name",
	}, name)
}

var authorizerSettings = []string{config.AuthorizerClass, config.SuperUsers, config.AllowIfNoACL}

// chooseListeners carries Kafka's listeners over if they are known, and otherwise confines the node
// to loopback. It does not ask for --force, which would also waive the checks for lost records.
func (j *job) chooseListeners(context.Context) error {
	settings := j.accessSettings()
	class, acls := strings.TrimSpace(settings[config.AuthorizerClass]), len(j.state.Access.ACLs)+j.state.Skipped[kraft.ACLs]
	known := j.Properties != nil && strings.TrimSpace(settings["listeners"]) != ""
	j.report.Secured = class != "" || acls > 0
	if class != "" && class != config.StandardAuthorizer {
		j.warn("access control: ottla does not start with the authorizer.class.name of --config; "+
			"it supports only %s", config.StandardAuthorizer)
	}
	if acls > 0 && class == "" && j.Properties != nil {
		known = false
		j.warn("access control: the ACLs (%d) are enforced, although --config does not set authorizer.class.name; "+
			"import again with it and super.users in that file, or set super.users and the listeners", acls)
	}
	for _, l := range j.state.Listeners[j.meta.NodeID] {
		j.report.Secured = j.report.Secured || l.SecurityProtocol != "PLAINTEXT"
		if securityProtocol(settings, l.Name) == l.SecurityProtocol {
			continue
		}
		if known || l.SecurityProtocol != "PLAINTEXT" {
			j.warn("access control: listener %s used %s, which no --config describes; no listener is carried over",
				l.Name, l.SecurityProtocol)
		}
		known = false
	}
	if known {
		j.fileSettings, j.report.ConfigFile = settings, filepath.Join(j.Data, configFileName)
		return nil
	}
	j.report.Listen = loopback
	if acls > 0 && class == "" { // Kafka may have got its authorizer from --override or the environment
		class = config.StandardAuthorizer
		settings[config.AuthorizerClass] = class
	}
	for _, name := range authorizerSettings {
		if class != "" && settings[name] != "" {
			j.report.Properties[name] = strings.TrimSpace(settings[name])
		}
	}
	if acls > 0 && j.Properties == nil {
		j.warn("access control: the ACLs (%d) are enforced, but without --config the super users and the logins "+
			"are not known; import again with --config, or set super.users and the listeners", acls)
	}
	return nil
}

// accessSettings returns the access settings that were in force on the Kafka node, without those of
// its controller listeners: the new node has a quorum of its own.
func (j *job) accessSettings() map[string]string {
	settings := map[string]string{}
	for _, layer := range []map[string]string{
		j.Properties, j.state.Configs[clusterResource], j.state.Configs[j.nodeResource()],
	} {
		for name, value := range layer {
			if isAccessSetting(name) {
				settings[name] = value
			}
		}
	}
	delete(settings, "sasl.mechanism.controller.protocol")
	for _, controller := range splitList(j.Properties["controller.listener.names"]) {
		for _, key := range []string{"listeners", "advertised.listeners", "listener.security.protocol.map"} {
			rest := slices.DeleteFunc(splitList(settings[key]), func(item string) bool { return isOf(item, controller) })
			if settings[key] = strings.Join(rest, ","); len(rest) == 0 {
				delete(settings, key)
			}
		}
		maps.DeleteFunc(settings, func(name, _ string) bool {
			return strings.HasPrefix(name, "listener.name."+strings.ToLower(controller)+".")
		})
	}
	return settings
}

// securityProtocol returns what the settings say about a listener; empty if they do not open it.
func securityProtocol(settings map[string]string, listener string) string {
	if !slices.ContainsFunc(splitList(settings["listeners"]), func(item string) bool { return isOf(item, listener) }) {
		return ""
	}
	mapped := ""
	for _, item := range splitList(settings["listener.security.protocol.map"]) {
		if isOf(item, listener) {
			_, mapped, _ = strings.Cut(item, ":")
		}
	}
	return strings.ToUpper(cmp.Or(strings.TrimSpace(mapped), listener))
}

// isOf reports whether an item of the form NAME://HOST:PORT or NAME:PROTOCOL is about a listener.
func isOf(item, listener string) bool {
	name, _, _ := strings.Cut(item, ":")
	return strings.EqualFold(strings.TrimSpace(name), listener)
}

func splitList(value string) (items []string) {
	for item := range strings.SplitSeq(value, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// isCarried reports whether a setting of Kafka's node reaches the new node's static settings.
func (j *job) isCarried(name string) bool {
	_, inFile := j.fileSettings[name]
	return inFile || slices.Contains(authorizerSettings, name) && j.report.Properties[name] != ""
}

// writeConfigFile writes the carried settings. They may hold passwords; only the owner can read the
// files that j.fs creates.
func (j *job) writeConfigFile(context.Context) error {
	if j.fileSettings == nil {
		return nil
	}
	text := []byte("# The listener and security settings of the imported Kafka node, for `ottla serve --config`.\n")
	for _, name := range slices.Sorted(maps.Keys(j.fileSettings)) {
		text = fmt.Appendf(text, "%s=%s\n", escapeProperty(name, " =:"), escapeProperty(j.fileSettings[name], ""))
	}
	f, err := j.fs.Create(j.report.ConfigFile)
	if err != nil {
		return err
	}
	j.createdConfigFile = true
	_, err = f.WriteAt(text, 0)
	return errors.Join(err, f.Sync(), f.Close())
}

// escapeProperty escapes s, and also the special characters, for a Java properties file.
func escapeProperty(s, special string) string {
	var b strings.Builder
	for i, r := range s {
		switch {
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\\' || r == ' ' && i == 0 || strings.ContainsRune(special, r):
			b.WriteString(`\` + string(r))
		case unicode.IsPrint(r):
			b.WriteRune(r)
		default:
			for _, unit := range utf16.AppendRune(nil, r) {
				fmt.Fprintf(&b, `\u%04x`, unit)
			}
		}
	}
	return b.String()
}
