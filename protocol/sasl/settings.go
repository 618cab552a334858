package sasl

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/protocol/config"
)

// The mechanisms, by their names on the wire.
const (
	Plain       = "PLAIN"
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
	OAuthBearer = "OAUTHBEARER"
)

// The login module classes that a JAAS entry may name.
const (
	PlainModule       = kafkaSecurity + "plain.PlainLoginModule"
	ScramModule       = kafkaSecurity + "scram.ScramLoginModule"
	OAuthBearerModule = kafkaSecurity + "oauthbearer.OAuthBearerLoginModule"

	kafkaSecurity = "org.apache.kafka.common.security."
)

// moduleOf maps each supported mechanism to its login module.
var moduleOf = map[string]string{
	Plain: PlainModule, ScramSHA256: ScramModule, ScramSHA512: ScramModule, OAuthBearer: OAuthBearerModule,
	gssapi: kerberosModule,
}

const supportedMechanisms = "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI"

// Options describes one listener. A Client needs only the first three fields and the Logger.
type Options struct {
	Listener string
	// Lookup returns listener.name.<listener>.<name> if that is set, else <name>, and false if
	// neither is. A name may begin with a mechanism, as in "plain.sasl.jaas.config".
	Lookup func(name string) (string, bool)
	// JavaOptions holds JVM options, such as the value of KAFKA_OPTS. They may name a JAAS file, and
	// the trust store and proxy for an identity provider.
	JavaOptions string
	// Offline is for checking settings: the server fetches no signing keys from an identity provider.
	Offline bool
	// KerberosOnlyOverTLS says that each of the node's listeners that enable GSSAPI has TLS.
	KerberosOnlyOverTLS bool

	// Credentials holds SCRAM users and delegation tokens. Nil means that there are none.
	Credentials Credentials
	// Throttle is shared by a node's listeners. Nil gives the listener its own.
	Throttle *Throttle
	// OnFailure is called for every failed login, from any goroutine. It may be nil.
	OnFailure func(*Failure)
	Metrics   *Metrics
	Logger    *slog.Logger

	// UsesGroups reports whether all nodes know the groups of a principal. Until then a token's groups are ignored.
	// With nil they do.
	UsesGroups func() bool
}

// settings reads the settings of one mechanism on one listener and collects their errors.
type settings struct {
	Options
	mechanism string // "" for the listener as a whole
	errs      []error
}

func (s *settings) fail(format string, args ...any) {
	s.errs = append(s.errs, fmt.Errorf(format, args...))
}

// err returns the collected errors, each with the listener's name.
func (s *settings) err() error {
	named := make([]error, len(s.errs))
	for i, err := range s.errs {
		named[i] = fmt.Errorf("listener %s: %w", s.Listener, err)
	}
	return errors.Join(named...)
}

// prefixed returns the value that is set for this mechanism alone.
func (s *settings) prefixed(name string) (string, bool) {
	if s.mechanism == "" {
		return "", false
	}
	value, set := s.Lookup(strings.ToLower(s.mechanism) + "." + name)
	return strings.TrimSpace(value), set
}

// fullName is the most specific name of a setting, for messages.
func (s *settings) fullName(name string) string {
	return strings.ToLower("listener.name."+s.Listener+"."+s.mechanism) + "." + name
}

// text returns the mechanism's value, else the listener's, else the node's, else the default.
func (s *settings) text(name string) string {
	if value, set := s.prefixed(name); set {
		return value
	}
	if value, set := s.Lookup(name); set {
		return strings.TrimSpace(value)
	}
	return config.Lookup(config.Broker, name).Default
}

func (s *settings) list(name string) []string {
	var items []string
	for item := range strings.SplitSeq(s.text(name), ",") {
		if item = strings.TrimSpace(item); item != "" && !slices.Contains(items, item) {
			items = append(items, item)
		}
	}
	return items
}

func (s *settings) flag(name string) bool {
	value := strings.ToLower(s.text(name))
	if value != "true" && value != "false" {
		s.fail("%s must be true or false, not %q", name, value)
	}
	return value == "true"
}

func (s *settings) number(name string) int64 {
	n, err := strconv.ParseInt(s.text(name), 10, 64)
	if err != nil {
		s.fail("%s must be a whole number, not %q", name, s.text(name))
	}
	return n
}

func (s *settings) fraction(name string) float64 {
	x, err := strconv.ParseFloat(s.text(name), 64)
	if inRange := 0 <= x && x <= 1; err != nil || !inRange {
		s.fail("%s must be a number from 0 to 1, not %q", name, s.text(name))
	}
	return x
}

// duration reads a number of units. A negative one counts as zero, and a huge one saturates.
func (s *settings) duration(name string, unit time.Duration) time.Duration {
	return time.Duration(min(max(s.number(name), 0), math.MaxInt64/int64(unit))) * unit
}

// class returns a class setting, and an error unless it is empty or one of the known classes.
func (s *settings) class(name string, known ...string) (string, error) {
	class := s.text(name)
	if class == "" || slices.Contains(known, class) {
		return class, nil
	}
	return class, fmt.Errorf("%s names the class %s, but ottla cannot load Java classes: remove the setting, or use %s",
		name, class, known[0])
}

// requireClass is class for a setting without which the caller cannot work.
func (s *settings) requireClass(name string, known ...string) string {
	class, err := s.class(name, known...)
	if err != nil {
		s.fail("%w", err)
	}
	return class
}

// checkMechanism refuses an unknown mechanism.
func checkMechanism(mechanism string) error {
	if moduleOf[mechanism] == "" {
		return fmt.Errorf("unknown SASL mechanism %q: use %s", mechanism, supportedMechanisms)
	}
	return nil
}
