package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/base/lazy"
)

// reference is ${PROVIDER:[PATH:]KEY} (KIP-297). The path ends at the first colon.
var reference = lazy.Regexp(`\$\{([^}:]*):(?:([^}:]*):)?([^}]*)\}`)

const (
	providersName   = "config.providers"
	providerPackage = "org.apache.kafka.common.config.provider."
)

// builtInProviders are the classes of the providers that need not be declared.
var builtInProviders = map[string]string{
	"file": providerPackage + "FileConfigProvider", "env": providerPackage + "EnvVarConfigProvider",
}

// Sources are where config providers read.
type Sources struct {
	ReadFile  func(path string) ([]byte, error)
	LookupEnv func(name string) (string, bool)
}

// Resolved is static properties with their references replaced.
type Resolved struct {
	Properties map[string]string
	// Written has the text, with references, of each property that had one replaced.
	Written map[string]string
	// Failed has, by name, the properties that keep a reference because it could not be resolved.
	Failed map[string]error

	replaced map[string]string // reference by value
}

// ResolveReferences replaces the references to config providers in static properties. As in Kafka,
// a reference to a provider that is not declared is ordinary text, and a replacement is not searched
// for further references.
func ResolveReferences(properties map[string]string, from Sources) Resolved {
	r := Resolved{
		Properties: make(map[string]string, len(properties)), Written: map[string]string{},
		Failed: map[string]error{}, replaced: map[string]string{},
	}
	declared := map[string]string{}
	for name, value := range properties {
		if name = trim(name); strings.HasPrefix(name, providersName) {
			declared[name] = trim(value)
		}
	}
	for key, written := range properties {
		name := trim(key)
		r.Properties[key] = reference().ReplaceAllStringFunc(written, func(text string) string {
			parts := reference().FindStringSubmatch(text)
			p, isProvider := providerOf(parts[1], declared)
			if !isProvider {
				return text
			}
			value, err := p.get(parts[2], parts[3], from)
			if err != nil {
				r.Failed[name] = fmt.Errorf("%s: cannot resolve %s: %w", name, text, err)
				return text
			}
			r.Written[name], r.replaced[trim(value)] = written, text
			return value
		})
	}
	return r
}

// provider is a config provider with its parameters.
type provider struct {
	class   string
	paths   []string // allowed.paths; empty allows all
	pattern string   // allowlist.pattern; empty allows all
}

func providerOf(name string, declared map[string]string) (provider, bool) {
	prefix := providersName + "." + name + "."
	p := provider{
		class: cmp.Or(declared[prefix+"class"], builtInProviders[name]),
		paths: splitList(declared[prefix+"param.allowed.paths"]), pattern: declared[prefix+"param.allowlist.pattern"],
	}
	return p, builtInProviders[name] != "" || slices.Contains(splitList(declared[providersName]), name)
}

func (p provider) get(path, key string, from Sources) (string, error) {
	switch p.class {
	case providerPackage + "EnvVarConfigProvider":
		if allowed, err := regexp.MatchString("^(?:"+cmp.Or(p.pattern, ".*")+")$", key); err != nil || !allowed {
			return "", cmp.Or(err, errors.New("the provider's allowlist.pattern does not allow this variable"))
		}
		if value, set := from.LookupEnv(key); set && path == "" {
			return value, nil
		}
		return "", errors.New("the environment variable is not set")
	case providerPackage + "DirectoryConfigProvider":
		content, err := p.read(filepath.Join(path, filepath.Base(key)), from)
		return string(content), err
	case providerPackage + "FileConfigProvider":
		if path == "" {
			return "", errors.New("want ${file:PATH:KEY}, where PATH is a properties file")
		}
		content, err := p.read(path, from)
		if err != nil {
			return "", err
		}
		properties, err := ParseProperties(bytes.NewReader(content))
		value, set := properties[key]
		if err == nil && !set {
			err = errors.New("the file has no such key")
		}
		return value, err
	}
	return "", fmt.Errorf("the provider's class is %q, but ottla has only Kafka's FileConfigProvider, "+
		"DirectoryConfigProvider and EnvVarConfigProvider", p.class)
}

func (p provider) read(path string, from Sources) ([]byte, error) {
	isBelow := func(dir string) bool {
		relative, err := filepath.Rel(dir, path)
		return err == nil && filepath.IsLocal(relative)
	}
	if len(p.paths) > 0 && !slices.ContainsFunc(p.paths, isBelow) {
		return nil, errors.New("the provider's allowed.paths does not allow this path")
	}
	return from.ReadFile(path)
}

// Invalid returns an error for each property that is not valid after a replacement. properties are the
// normalized ones. Unlike those of ValidateProperties, the errors show no part of the value.
func (r Resolved) Invalid(properties map[string]string) error {
	var failed []error
	for _, name := range sortedKeys(r.Written) {
		if d := Lookup(Broker, name); d != nil && !d.Internal && d.Validate(properties[name]) != nil {
			failed = append(failed, Refuse(name, r.Written[name], "the resolved value is not valid for this setting"))
		}
	}
	return errors.Join(failed...)
}

// minConcealed is the length below which a value is too likely to occur in a message by chance.
const minConcealed = 4

// Conceal returns err with each resolved value in its text replaced by the reference to it.
func (r Resolved) Conceal(err error) error {
	if err == nil || len(r.replaced) == 0 {
		return err
	}
	values := sortedKeys(r.replaced)
	slices.SortStableFunc(values, func(a, b string) int { return len(b) - len(a) })
	var pairs []string
	for _, value := range values {
		quoted := strconv.Quote(value)
		for _, form := range []string{value, quoted[1 : len(quoted)-1], strings.ToUpper(value)} {
			if len(value) >= minConcealed {
				pairs = append(pairs, form, r.replaced[value])
			}
		}
	}
	return concealed{strings.NewReplacer(pairs...).Replace(err.Error()), err}
}

// concealed is an error with a text of its own. errors.Is finds the cause, but Unwrap would show its text.
type concealed struct {
	text  string
	cause error
}

func (e concealed) Error() string        { return e.text }
func (e concealed) Is(target error) bool { return errors.Is(e.cause, target) }
