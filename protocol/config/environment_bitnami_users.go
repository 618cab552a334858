package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/internal/base/lazy"
)

// account is a SASL user. One without a password does not exist.
type account struct{ name, password string }

var loginVariables = []string{
	"KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS", "KAFKA_INTER_BROKER_USER", "KAFKA_INTER_BROKER_PASSWORD",
	"KAFKA_CONTROLLER_USER", "KAFKA_CONTROLLER_PASSWORD",
}

// clients pairs the lists of users and passwords.
func (b bitnami) clients() (clients []account) {
	list := func(variable, formerName, fallback string) []string {
		if !b.isImage { // applications have variables with the former names
			formerName = variable
		}
		if former := b.variables[formerName]; former != "" && former != cmp.Or(b.variables[variable], former) {
			b.warnUnused(variable+" is set too", formerName)
		}
		return strings.FieldsFunc(cmp.Or(b.variables[variable], b.variables[formerName], fallback),
			func(r rune) bool { return strings.ContainsRune(",; \t\r\n", r) })
	}
	names := list("KAFKA_CLIENT_USERS", "KAFKA_BROKER_USER", "user")
	passwords := list("KAFKA_CLIENT_PASSWORDS", "KAFKA_BROKER_PASSWORD", "")
	if len(passwords) > 0 && len(passwords) != len(names) {
		b.failed = append(b.failed, fmt.Errorf("KAFKA_CLIENT_USERS has %d entries and KAFKA_CLIENT_PASSWORDS has %d: "+
			"give one password for each user; commas, semicolons and blanks separate them", len(names), len(passwords)))
		return nil
	}
	for i, password := range passwords {
		clients = append(clients, account{names[i], password})
	}
	return clients
}

var jaasOption = lazy.Regexp(`-Djava\.security\.auth\.login\.config==?["']?(?:file:)?([^\s"']+)`)

// hasJAASOption reports whether the JVM's options name a JAAS file that exists. The image starts with one
// that does not, since it never reads it.
func (b bitnami) hasJAASOption() bool {
	options := b.variables["JAVA_TOOL_OPTIONS"] + " " + b.variables["JDK_JAVA_OPTIONS"] + " " + b.variables["KAFKA_OPTS"]
	return slices.ContainsFunc(jaasOption().FindAllStringSubmatch(options, -1),
		func(match []string) bool { return b.exists(match[1]) })
}

func (b bitnami) applyLogins() {
	listeners := b.listenersWith("SASL_PLAINTEXT", "SASL_SSL")
	if len(listeners) == 0 {
		b.warnUnused("no listener uses SASL", loginVariables...)
		if b.isImage {
			b.warnUnused("no listener uses SASL", "KAFKA_BROKER_USER", "KAFKA_BROKER_PASSWORD")
		}
		return
	}
	before := maps.Clone(b.properties)
	defer b.logDerived(before)
	_, hasModules := b.properties["sasl.jaas.config"]
	hasModules = hasModules || b.properties["ottla.jaas.file"] != "" || b.hasJAASOption()
	if b.isImage && !hasModules {
		b.derive("", "ottla.jaas.file", b.find("kafka_jaas.conf"))
		hasModules = b.properties["ottla.jaas.file"] != ""
	}
	clients := b.clients()
	broker := account{cmp.Or(b.variables["KAFKA_INTER_BROKER_USER"], "user"), b.variables["KAFKA_INTER_BROKER_PASSWORD"]}
	controller := account{
		cmp.Or(b.variables["KAFKA_CONTROLLER_USER"], "controller_user"), b.variables["KAFKA_CONTROLLER_PASSWORD"],
	}
	hasPasswords := len(clients) > 0 || broker.password != "" || controller.password != ""
	hasListenerModule := slices.ContainsFunc(sortedKeys(b.properties), func(name string) bool {
		return strings.HasSuffix(name, ".sasl.jaas.config")
	})
	if hasPasswords || b.isImage && (hasModules || hasListenerModule) {
		b.derive("", "sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
	}
	if !hasPasswords && !b.isImage {
		b.warnUnused("no variable has a password", loginVariables...)
		return
	}
	interBroker := strings.ToUpper(trim(cmp.Or(b.properties["inter.broker.listener.name"],
		b.properties["security.inter.broker.protocol"], "INTERNAL")))
	var scram []string
	unused := []string{"KAFKA_CONTROLLER_PASSWORD", "KAFKA_INTER_BROKER_PASSWORD"}
	for _, listener := range listeners {
		l := login{listener: listener, users: clients, passwordVariable: "KAFKA_CLIENT_PASSWORDS", hasModules: hasModules}
		switch {
		case slices.Contains(splitList(strings.ToUpper(b.properties["controller.listener.names"])), listener):
			l.users, l.node, l.passwordVariable = nil, controller, "KAFKA_CONTROLLER_PASSWORD"
			l.nodeMechanism = trim(b.properties["sasl.mechanism.controller.protocol"])
			if controller.password != "" && !hasModules {
				b.derive("", prefixOf(listener)+"sasl.enabled.mechanisms", l.nodeMechanism)
			}
		case listener == interBroker:
			l.node, l.passwordVariable = broker, "KAFKA_INTER_BROKER_PASSWORD"
			l.nodeMechanism = trim(b.properties["sasl.mechanism.inter.broker.protocol"])
		}
		scram = append(scram, b.deriveLogin(l, hasPasswords)...)
		unused = slices.DeleteFunc(unused, func(name string) bool { return name == l.passwordVariable })
	}
	b.warnUnused("the listener between these nodes does not use SASL", unused...)
	b.deriveScramUsers(scram, clients)
	if _, had := before[initialUsers]; !had && b.properties[initialUsers] != "" {
		b.logger.Warn("Bitnami's variables create SCRAM users only in a new cluster, as in the image: to add or " +
			"remove a user later, or to change a password, also run `ottla user`")
	}
}

const initialUsers = "ottla.scram.initial.users"

// login is what one SASL listener gets.
type login struct {
	listener         string
	users            []account
	node             account // as which nodes log in here
	nodeMechanism    string
	passwordVariable string // without which the listener's main user is missing
	hasModules       bool   // a JAAS file or sasl.jaas.config serves all listeners
}

// deriveLogin sets the listener's login modules, and returns the SCRAM entry of its node user, if any.
func (b bitnami) deriveLogin(l login, hasPasswords bool) (scram []string) {
	prefix := prefixOf(l.listener)
	_, hasOwn := b.properties[prefix+"sasl.jaas.config"]
	lacksPassword := l.node.name != "" && l.node.password == "" || l.node.name == "" && len(l.users) == 0
	derived := false
	for _, mechanism := range b.mechanismsOf(l.listener) {
		property := prefix + strings.ToLower(mechanism) + ".sasl.jaas.config"
		_, written := b.properties[property]
		if mechanism != "PLAIN" && !isScram(mechanism) {
			continue
		}
		if written || hasOwn || l.hasModules {
			if mechanism == "PLAIN" || mechanism == l.nodeMechanism {
				b.warnUnused("for "+mechanism+" on listener "+l.listener+", a JAAS file or sasl.jaas.config decides",
					l.passwordVariable)
			}
			continue
		}
		derived = derived || l.node.name == "" || mechanism == "PLAIN" || mechanism == l.nodeMechanism
		if hasPasswords {
			b.properties[property] = l.module(mechanism)
			if mechanism == "PLAIN" {
				b.logger.Info("Bitnami's variables admit these PLAIN users", "listener", l.listener, "users", l.names())
			}
		}
	}
	if lacksPassword && (derived || !hasPasswords && !l.hasModules && len(b.mechanismsOf(l.listener)) == 0) {
		b.logger.Warn("ottla does not use the default password of Bitnami's image: set "+l.passwordVariable,
			"listener", l.listener)
	}
	if isScram(l.nodeMechanism) && l.node.password != "" {
		scram = append(scram, b.scramEntry(l.nodeMechanism, l.node))
	}
	return scram
}

// names lists the users that can log in.
func (l login) names() (names []string) {
	for _, u := range append(slices.Clone(l.users), l.node) {
		if u.password != "" {
			names = append(names, u.name)
		}
	}
	return names
}

func isScram(mechanism string) bool {
	return mechanism == "SCRAM-SHA-256" || mechanism == "SCRAM-SHA-512"
}

func (b bitnami) mechanismsOf(listener string) []string {
	return splitList(cmp.Or(b.properties[prefixOf(listener)+"sasl.enabled.mechanisms"],
		b.properties["sasl.enabled.mechanisms"]))
}

// module returns the listener's sasl.jaas.config for a mechanism.
func (l login) module(mechanism string) string {
	quote := func(s string) string {
		return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace(s) + `"`
	}
	text, users := "org.apache.kafka.common.security.scram.ScramLoginModule required", l.users
	if mechanism == "PLAIN" {
		text = "org.apache.kafka.common.security.plain.PlainLoginModule required"
	}
	if l.node.password != "" {
		text += " username=" + quote(l.node.name) + " password=" + quote(l.node.password)
		users = append(slices.Clone(users), l.node)
	}
	if mechanism == "PLAIN" {
		for _, u := range users {
			text += " " + quote("user_"+u.name) + "=" + quote(u.password)
		}
	}
	return text + ";"
}

// deriveScramUsers sets the SCRAM users of a new cluster: the nodes' entries, and the clients for each
// mechanism that is enabled.
func (b bitnami) deriveScramUsers(entries []string, clients []account) {
	mechanisms := splitList(b.properties["sasl.enabled.mechanisms"])
	for _, listener := range b.listenersWith("SASL_PLAINTEXT", "SASL_SSL") {
		mechanisms = append(mechanisms, b.mechanismsOf(listener)...)
	}
	for _, mechanism := range mechanisms {
		for _, client := range clients {
			if isScram(mechanism) {
				entries = append(entries, b.scramEntry(mechanism, client))
			}
		}
	}
	seen := map[string]bool{}
	entries = slices.DeleteFunc(entries, func(entry string) bool {
		user, _, _ := strings.Cut(entry, ",password=")
		repeated := seen[user]
		seen[user] = true
		return repeated
	})
	b.derive("KAFKA_CLIENT_PASSWORDS", initialUsers, strings.Join(entries, ";"))
}

// scramEntry writes an account in the syntax of kafka-storage's --add-scram, which has no escapes.
func (b bitnami) scramEntry(mechanism string, a account) string {
	field := func(s string) string {
		switch {
		case !strings.Contains(s, `"`):
			return `"` + s + `"`
		case s[0] == '"' || strings.ContainsAny(s, ",]"):
			b.failed = append(b.failed, errors.New(`a SCRAM user or password in Bitnami's variables must not begin `+
				`with a double quote, or contain one together with ',' or ']'`))
		}
		return s
	}
	return mechanism + "=[name=" + field(a.name) + ",password=" + field(a.password) + "]"
}
