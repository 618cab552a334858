package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/pflag"

	"ottla/internal/admin"
	"ottla/internal/base/login"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
)

// registryFlags name a schema registry that is reached over HTTP: --NAME and --NAME-config.
type registryFlags struct{ name, url, file string }

func (f *registryFlags) flag(flags *pflag.FlagSet) {
	f.flagAs(flags, "registry", "`URL` of a schema registry to use in place of the cluster's")
}

func (f *registryFlags) flagAs(flags *pflag.FlagSet, name, usage string) {
	f.name = name
	flags.StringVar(&f.url, name, "", usage)
	flags.StringVar(&f.file, name+"-config", "", "properties `FILE` with the login and TLS settings for --"+name)
}

func (f *registryFlags) given() bool { return f.url != "" || f.file != "" }

// connect returns a client of the registry that the flags name, or else of the cluster's, and what closes it.
// The client outlasts ctx, so that a command can clean up after a signal.
func (f *registryFlags) connect(ctx context.Context, cluster *connection) (client.Client, func(), error) {
	if f.given() {
		registry, err := f.overHTTP()
		return registry, func() {}, err
	}
	alive, abandon := withGrace(ctx, 2*stopGrace)
	cl, err := cluster.clientUntil(ctx, alive)
	if err != nil {
		abandon()
		return nil, nil, err
	}
	return client.OverKafka(&stickyBroker{client: cl}), func() { abandon(); cl.Close() }, nil
}

func (f *registryFlags) overHTTP() (client.Client, error) {
	settings := client.HTTPConfig{URL: f.url}
	if f.file != "" {
		if err := f.applyFile(&settings); err != nil {
			return nil, fmt.Errorf("cannot use --%s-config %s: %w", f.name, f.file, err)
		}
	}
	registry, err := client.OverHTTP(settings)
	if err != nil {
		return nil, fmt.Errorf("invalid --%s: %w", f.name, err)
	}
	return registry, nil
}

func (f *registryFlags) applyFile(settings *client.HTTPConfig) error {
	properties, err := readRegistryProperties(f.file)
	if err != nil {
		return err
	}
	first, _, _ := strings.Cut(properties["url"], ",")
	address, err := url.Parse(cmp.Or(f.url, first))
	if err != nil || address.Host == "" { // err would show a password
		return fmt.Errorf("neither --%s nor schema.registry.url has a valid URL", f.name)
	}
	if info := properties["basic.auth.user.info"]; info != "" && address.User == nil {
		user, password, _ := strings.Cut(info, ":")
		address.User = url.UserPassword(user, password)
	}
	settings.URL, settings.Token = address.String(), properties["bearer.auth.token"]
	stores, err := login.FromProperties(properties)
	if err == nil && address.Scheme == "https" {
		settings.TLS, err = stores.TLSConfig(address.Hostname())
	}
	return err
}

// readRegistryProperties returns the settings of Confluent's serializers, without the prefix
// "schema.registry.". In a file that also configures a Kafka client, plain ssl.* settings are the brokers'.
func readRegistryProperties(name string) (map[string]string, error) {
	all, err := readPropertiesFile(name)
	if err != nil {
		return nil, err
	}
	const prefix = "schema.registry."
	own := map[string]string{}
	for name, value := range all {
		name, prefixed := strings.CutPrefix(name, prefix)
		family, _, _ := strings.Cut(name, ".")
		if prefixed || family == "basic" || family == "bearer" || family == "ssl" && all["security.protocol"] == "" {
			own[name] = strings.TrimSpace(cmp.Or(all[prefix+name], value))
		}
	}
	if len(own) == 0 {
		return nil, errors.New("it has none of schema.registry.url, basic.auth.user.info, bearer.auth.token and ssl.*")
	}
	return own, nil
}

// cannotInRegistry is cannot for an error that may come from a schema registry.
func cannotInRegistry(operation string, err error) error {
	if err == nil {
		return nil
	}
	return admin.Cannot(operation, &registryError{err}, "")
}

// registryError adds the error code and the next step to its cause.
type registryError struct{ cause error }

func (e *registryError) Unwrap() error { return e.cause }

func (e *registryError) Error() string {
	text, code := strings.TrimSuffix(e.cause.Error(), "."), api.CodeOf(e.cause)
	if code.Status() != int(code) {
		text += fmt.Sprintf(" (error %d)", code)
	}
	switch {
	case errors.Is(e.cause, client.ErrNoRegistry):
		return text + "; give a registry's URL with --registry"
	case code == api.SubjectNotFound:
		return text + `; "ottla schema list" shows the subjects`
	case code == api.VersionNotFound:
		return text + `; "ottla schema list SUBJECT" shows the versions`
	case code == api.SubjectNotSoftDeleted, code == api.VersionNotSoftDeleted:
		return text + "; delete it without --permanent first"
	case code.Status() == http.StatusUnauthorized:
		return text + "; the brokers' login is not sent to a URL, so give one in the URL or its properties file"
	case code == api.NoRoute:
		return text + "; check the URL, which on the HTTP address of an ottla node ends in /registry"
	}
	return text
}
