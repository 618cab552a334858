package listener

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/protocol/config"
)

// mechanisms are the SASL mechanisms that can stand between a listener's prefix and a setting.
var mechanisms = []string{"plain", "scram-sha-256", "scram-sha-512", "oauthbearer", "gssapi"}

// maxTypos is how many edits may turn an unknown name into a security setting for it to count as one.
const maxTypos = 2

// FindMisspelt returns one error for each property that is meant as a security setting, but would be
// ignored because of its name. Other unknown names may belong to another product, and pass.
func FindMisspelt(properties map[string]string, p Plan) (mistakes []error) {
	s, _ := parseSettings(properties) // Resolve has checked the map
	names := slices.Concat(s.inUse(), slices.Sorted(maps.Keys(s.protocols)), securityProtocols)
	for _, r := range p.routes() {
		names = append(names, r.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		var cause string
		switch {
		case config.Lookup(config.Broker, name) != nil:
		case strings.HasPrefix(name, settingPrefix):
			cause = misspeltForListener(name, names)
		case misspeltPrefix(name):
			cause = "the settings of one listener begin with " + settingPrefix
		default:
			cause = cmp.Or(misspelt(name), misnamed(name, properties))
		}
		if cause != "" {
			mistakes = append(mistakes, fmt.Errorf("%s: %s", name, cause))
		}
	}
	return mistakes
}

// misspeltPrefix reports whether a security setting begins with something close to listener.name.
func misspeltPrefix(name string) bool {
	parts := strings.SplitAfterN(name, ".", 3)
	return len(parts) == 3 && distance(parts[0]+parts[1], settingPrefix) <= maxTypos && isSecurity(parts[2])
}

func isSecurity(name string) bool {
	name = "." + name
	return strings.Contains(name, ".ssl.") || strings.Contains(name, ".sasl.") || strings.Contains(name, ".principal.")
}

// misspeltForListener returns what is wrong with the name of a listener's setting, or "".
func misspeltForListener(name string, listeners []string) string {
	var setting string
	for _, l := range listeners { // a listener's name may contain dots: take the longest
		if rest, ok := strings.CutPrefix(name, Route{Name: l}.Prefix()); ok && (setting == "" || len(rest) < len(setting)) {
			setting = rest
		}
	}
	written, rest, _ := strings.Cut(strings.TrimPrefix(name, settingPrefix), ".")
	switch {
	case setting == "" && !isSecurity(rest):
		return ""
	case setting == "" && slices.Contains(listeners, strings.ToUpper(written)):
		return "write the listener's name in lower case"
	case setting == "":
		return fmt.Sprintf("no listener is called %s: use a name from listeners", strings.ToUpper(written))
	}
	mechanism, rest, _ := strings.Cut(setting, ".")
	switch {
	case config.Lookup(config.Broker, setting) != nil:
		return ""
	case slices.Contains(mechanisms, mechanism):
		return misspelt(rest)
	case strings.HasPrefix(rest, "sasl.") && config.Lookup(config.Broker, rest) != nil:
		return fmt.Sprintf("%q is not a SASL mechanism: use %s", mechanism, strings.Join(mechanisms[:4], ", "))
	}
	return misspelt(setting)
}

// misspelt names the security setting that an unknown name is close to, or returns "".
func misspelt(name string) string {
	known := []string{config.SuperUsers, config.AllowIfNoACL, config.AuthorizerClass, protocolMapKey, interBrokerKey,
		interProtocolKey, "ottla.cluster.secret", "ottla.http.security"}
	if slices.Contains(known, name) || config.Lookup(config.Broker, name) != nil {
		return ""
	}
	for _, d := range config.All(config.Broker) {
		if isSecurity(d.Name) {
			known = append(known, d.Name)
		}
	}
	typos := func(to string) int { return distance(strings.ToLower(name), to) }
	if closest := slices.MinFunc(known, func(a, b string) int { return typos(a) - typos(b) }); typos(closest) <= maxTypos {
		return didYouMean(closest)
	}
	return ""
}

// misnamed names the missing security setting whose value an unknown name has, or returns "".
func misnamed(name string, properties map[string]string) string {
	value := strings.TrimSpace(properties[name])
	if value == config.StandardAuthorizer && properties[config.AuthorizerClass] == "" {
		return didYouMean(config.AuthorizerClass)
	}
	// A single entry is too likely to be another product's HOST:SSL or the like.
	s, err := parseSettings(map[string]string{protocolMapKey: value})
	if err == nil && len(s.protocols) > 0 && properties[protocolMapKey] == "" &&
		(len(s.protocols) > 1 || strings.Contains(name, "protocol")) {
		return didYouMean(protocolMapKey)
	}
	return ""
}

func didYouMean(setting string) string {
	return "there is no such setting: did you mean " + setting + "?"
}

// distance is the number of insertions, deletions and replacements that turn a into b, or more than
// maxTypos if their lengths alone show that.
func distance(a, b string) int {
	if gap := max(len(a)-len(b), len(b)-len(a)); gap > maxTypos {
		return gap
	}
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0]++
		for j := range len(b) {
			replace := diagonal
			if a[i] != b[j] {
				replace++
			}
			diagonal, row[j+1] = row[j+1], min(replace, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
