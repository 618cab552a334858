package source

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"ottla/internal/base/login"
	"ottla/protocol/config"
	"ottla/protocol/sasl"
)

const jaasConfig = "sasl.jaas.config"

var errIAM = errors.New("MSK's IAM login is not supported: use the MSK cluster's listener for SCRAM-SHA-512 or " +
	"for client certificates")

// The settings that Portable passes on as they are.
var (
	tlsSettings      = []string{"ssl.endpoint.identification.algorithm", "ssl.enabled.protocols", "ssl.cipher.suites"}
	passwordSettings = []string{jaasConfig, "sasl.username", "sasl.password"}
	oauthSettings    = []string{tokenEndpoint, clientID, clientSecret, oauth + "scope", oauth + "header.urlencode"}
)

// Portable reduces the properties of a Java or librdkafka client to their security settings, with the content of
// the files and variables that they name. It is for the command line: a broker must not call it.
func Portable(properties map[string]string) (map[string]string, error) {
	resolved := config.ResolveReferences(properties, config.Sources{ReadFile: os.ReadFile, LookupEnv: os.LookupEnv})
	for _, name := range slices.Sorted(maps.Keys(resolved.Failed)) {
		if family, _, _ := strings.Cut(name, "."); family == "security" || family == "ssl" || family == "sasl" {
			return nil, resolved.Failed[name]
		}
	}
	portable, err := reduce(resolved.Properties)
	if err == nil {
		_, _, err = load(portable, "")
	}
	if err != nil {
		return nil, resolved.Conceal(err)
	}
	return portable, nil
}

func reduce(properties map[string]string) (map[string]string, error) {
	s, err := login.FromProperties(properties)
	if err != nil {
		return nil, err
	}
	from := s.Properties
	to := map[string]string{"security.protocol": strings.ToUpper(cmp.Or(from["security.protocol"], "PLAINTEXT"))}
	if s.TLS {
		if err := inlineTLS(to, from); err != nil {
			return nil, err
		}
	}
	if s.Mechanism == "" {
		return to, nil
	}
	to["sasl.mechanism"] = strings.ToUpper(s.Mechanism)
	switch to["sasl.mechanism"] {
	case "GSSAPI":
		return nil, errors.New("GSSAPI (Kerberos), the default of sasl.mechanism, is not supported: use PLAIN, " +
			"SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or a client certificate")
	case "AWS_MSK_IAM":
		return nil, errIAM
	case sasl.OAuthBearer:
		return to, inlineOAuth(to, from)
	}
	copySettings(to, from, passwordSettings)
	return to, nil
}

// copySettings also copies an empty value, which can differ from the default.
func copySettings(to, from map[string]string, names []string) {
	for _, name := range names {
		if value, set := from[name]; set {
			to[name] = value
		}
	}
}

// checkPortable refuses whatever Portable does not produce.
func checkPortable(properties map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		if name != "security.protocol" && name != "sasl.mechanism" && !isPortableTLS(name) &&
			!slices.Contains(passwordSettings, name) && !slices.Contains(oauthSettings, name) {
			return notPortable(name)
		}
	}
	return checkPortableOAuth(properties)
}

func notPortable(name string) error {
	return fmt.Errorf("a broker does not accept the setting %.100q: give the file to `ottla mirror` as --from-config",
		name)
}
