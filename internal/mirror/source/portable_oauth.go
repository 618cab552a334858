package source

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"ottla/protocol/sasl"
)

const (
	oauth         = "sasl.oauthbearer."
	tokenEndpoint = oauth + "token.endpoint.url"
	clientID      = oauth + "client.credentials.client.id"
	clientSecret  = oauth + "client.credentials.client.secret"
)

// inlineOAuth rewrites the login module, whose ssl options name the stores for the token endpoint.
func inlineOAuth(to, from map[string]string) error {
	if err := checkGrant(from); err != nil {
		return err
	}
	options, err := moduleOptions(from)
	if err != nil {
		return err
	}
	copySettings(to, from, oauthSettings)
	to[clientID] = cmp.Or(to[clientID], from[oauth+"client.id"])
	to[clientSecret] = cmp.Or(to[clientSecret], from[oauth+"client.secret"])
	options["ssl.ca.location"], options["ssl.ca.pem"] = from["https.ca.location"], from["https.ca.pem"]
	for extension := range strings.SplitSeq(from[oauth+"extensions"], ",") {
		if name, value, ok := strings.Cut(strings.TrimSpace(extension), "="); ok {
			options["extension_"+name] = value
		}
	}
	kept := maps.Clone(options)
	maps.DeleteFunc(kept, func(name, _ string) bool { return !isLoginOption(name) })
	if err := inlineTLS(kept, options); err != nil {
		return fmt.Errorf("TLS for the token endpoint: %w", err)
	}
	to[jaasConfig] = formatModule(kept)
	return nil
}

// checkGrant refuses the ways to get a token that need a Java class, or files that are read at every login.
func checkGrant(from map[string]string) error {
	const remedy = "use " + tokenEndpoint + " with a client id and secret, or another mechanism"
	if strings.HasPrefix(from["sasl.login.callback.handler.class"], "software.amazon.msk.") {
		return errIAM
	}
	for _, name := range []string{"sasl.login.callback.handler.class", oauth + "jwt.retriever.class"} {
		if class := from[name]; class != "" && !strings.HasPrefix(class, "org.apache.kafka.") {
			return fmt.Errorf("%s names %s, but ottla cannot load Java classes: %s", name, class, remedy)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(from)) {
		if strings.HasPrefix(name, oauth+"assertion.") && from[name] != "" {
			return fmt.Errorf("a mirror cannot log in with an assertion (%s): %s", name, remedy)
		}
	}
	return nil
}

func isLoginOption(name string) bool {
	return name == "clientId" || name == "clientSecret" || name == "scope" ||
		strings.HasPrefix(name, "extension_") || strings.HasPrefix(name, "unsecuredLogin")
}

func moduleOptions(properties map[string]string) (map[string]string, error) {
	text := strings.TrimSpace(properties[jaasConfig])
	if text == "" {
		return map[string]string{}, nil
	}
	modules, err := sasl.ParseJAAS(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", jaasConfig, err)
	}
	return modules[0].Options, nil
}

func formatModule(options map[string]string) string {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace
	words := []string{sasl.OAuthBearerModule, "required"}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		words = append(words, `"`+escape(name)+`"="`+escape(options[name])+`"`)
	}
	return strings.Join(words, " ") + ";"
}

// checkPortableOAuth insists on https. The broker hands the endpoint's answer to the source, so with a file or
// http URL the creator of a mirror could obtain the broker's own credentials.
func checkPortableOAuth(properties map[string]string) error {
	endpoint := strings.TrimSpace(properties[tokenEndpoint])
	if endpoint == "" {
		return nil
	}
	if u, err := url.Parse(endpoint); err != nil || u.Scheme != "https" {
		return errors.New(tokenEndpoint + " must be an https URL for a mirror")
	}
	options, err := moduleOptions(properties)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if !isLoginOption(name) && !isPortableTLS(name) {
			return notPortable(name)
		}
	}
	return nil
}
