package sasl

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"
	"syscall"

	"ottla/internal/base/charset"
	"ottla/internal/base/jvm"
)

// This file finds the JAAS entries of a mechanism, in a setting or in a JAAS file.

const (
	jaasSetting   = "sasl.jaas.config"
	serverSection = "KafkaServer"
)

// bitnamiJAASFiles are where Bitnami's image finds a JAAS file without being told.
var bitnamiJAASFiles = []string{"/bitnami/kafka/config/kafka_jaas.conf", "/opt/bitnami/kafka/config/kafka_jaas.conf"}

// jaasEntries is the login modules that apply to one mechanism.
type jaasEntries struct {
	modules []LoginModule
	source  string // for messages: the setting, or the file and its section
	absence string // if a JAAS file has no section for the listener, a clause that says so
}

// readJAAS returns the mechanism's sasl.jaas.config, else the JAAS file's section for the listener,
// else a sasl.jaas.config without the mechanism's prefix. Bitnami's file, which the operator has not
// named, comes last.
func (s *settings) readJAAS() (e jaasEntries) {
	var err error
	text, set := s.prefixed(jaasSetting)
	if set {
		e.source = s.fullName(jaasSetting)
	} else if path := s.jaasPath(); path != "" {
		e, err = s.readJAASFile(path)
	}
	if !set && err == nil && e.modules == nil {
		e.source = jaasSetting
		text, set = s.Lookup(jaasSetting)
	}
	if path := bitnamiJAASFile(); !set && path != "" && s.jaasPath() == "" {
		if e, err = s.readJAASFile(path); e.modules != nil {
			s.Logger.Warn("using the JAAS file of Bitnami's image, because no setting names another",
				"listener", s.Listener, "mechanism", s.mechanism, "file", path)
		}
	}
	if set {
		if e.modules, err = ParseJAAS(text); len(e.modules) > 1 {
			err = fmt.Errorf("found %d login modules, but the setting takes one", len(e.modules))
		}
	}
	if err != nil {
		s.fail("%s: %w", e.source, err)
	}
	return e
}

func isKafkaModule(m LoginModule) bool {
	return m.Class == PlainModule || m.Class == ScramModule || m.Class == OAuthBearerModule
}

// checkClasses returns an error if a Java plug-in takes the place of the mechanism's login module.
// Modules beside that one are for other mechanisms, and so is the one for Kerberos.
func (e jaasEntries) checkClasses(mechanism string) error {
	if slices.ContainsFunc(e.modules, func(m LoginModule) bool { return m.Class == moduleOf[mechanism] }) {
		return nil
	}
	for _, m := range e.modules {
		if !isKafkaModule(m) && !strings.HasSuffix(m.Class, "Krb5LoginModule") {
			return fmt.Errorf("%s has the unknown login module %s, and ottla cannot load Java classes: use %s",
				e.source, m.Class, moduleOf[mechanism])
		}
	}
	return nil
}

// options returns the options of the mechanism's own login module, else those of the first of Kafka's.
func (e jaasEntries) options(mechanism string) map[string]string {
	i := slices.IndexFunc(e.modules, func(m LoginModule) bool { return m.Class == moduleOf[mechanism] })
	if i < 0 {
		i = slices.IndexFunc(e.modules, isKafkaModule)
	}
	if i < 0 {
		return nil
	}
	return e.modules[i].Options
}

func (s *settings) jaasPath() string {
	if path := s.text("ottla.jaas.file"); path != "" {
		return path
	}
	java := jvm.Parse(s.JavaOptions)
	path := strings.TrimPrefix(java[jvm.LoginConfig], "=") // Java allows "=="
	if expanded, complete := java.Expand(path); complete {
		path = expanded
	}
	if u, err := url.Parse(path); err == nil && u.Scheme == "file" && u.Path != "" {
		return u.Path
	}
	return strings.TrimPrefix(path, "file:")
}

// bitnamiJAASFile returns the first of bitnamiJAASFiles that exists, or "".
func bitnamiJAASFile() string {
	for _, path := range bitnamiJAASFiles {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return ""
}

// readJAASFile returns the section <listener>.KafkaServer, else KafkaServer, else no modules.
func (s *settings) readJAASFile(path string) (jaasEntries, error) {
	e := jaasEntries{source: "JAAS file " + path}
	text, err := os.ReadFile(path)
	if errors.Is(err, syscall.EISDIR) {
		return e, errors.New("it is a directory, which Docker creates if the file to mount does not exist")
	}
	if withPath, ok := errors.AsType[*fs.PathError](err); ok {
		return e, withPath.Err
	}
	if err != nil {
		return e, err
	}
	text, err = charset.Decode(text, "")
	if err != nil {
		return e, err
	}
	sections, err := parseJAASFile(string(text), jvm.Parse(s.JavaOptions).Expand)
	if err != nil {
		return e, err
	}
	own := strings.ToLower(s.Listener) + "." + serverSection
	for _, name := range []string{own, serverSection} {
		if e.modules = sections[name]; e.modules != nil {
			e.source = "section " + name + " of " + e.source
			return e, nil
		}
	}
	e.absence = fmt.Sprintf("%s has no login module in a section %s or %s (its sections are %q)",
		e.source, serverSection, own, slices.Sorted(maps.Keys(sections)))
	return e, nil
}

// lack says where an option or module was looked for in vain.
func (e jaasEntries) lack(what string) string {
	switch {
	case e.modules != nil:
		return e.source + " has no " + what
	case e.absence != "":
		return e.absence
	}
	return "no JAAS file or setting applies"
}

// warnUnusedOptions names the options of an OAUTHBEARER login module that nothing reads. Options that
// serve a node's own login pass, because most files have them on every listener.
func warnUnusedOptions(set *settings, module map[string]string, alsoUsed ...string) {
	used := append([]string{"clientId", "clientSecret", "scope", "unsecuredLoginStringClaim_", "unsecuredLoginListClaim_",
		"unsecuredLoginNumberClaim_", "unsecuredLoginLifetimeSeconds"}, alsoUsed...)
	unused := slices.DeleteFunc(slices.Sorted(maps.Keys(module)), func(option string) bool {
		return slices.ContainsFunc(used, func(prefix string) bool { return strings.HasPrefix(option, prefix) })
	})
	if len(unused) > 0 {
		set.Logger.Warn("these options of the OAUTHBEARER login module have no effect",
			"listener", set.Listener, "options", unused)
	}
}
