package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"ottla/internal/base/charset"
	"ottla/internal/base/login"
	"ottla/protocol/config"
	"ottla/protocol/sasl"
)

// loginFlags say how a client command secures its connections. A flag overrides its environment
// variable, and both override the properties file. No flag takes a secret, because other users of
// the machine can read a process's arguments.
type loginFlags struct {
	file                                     string
	tls                                      bool
	ca, certificate, key                     string
	user, mechanism, passwordFile, tokenFile string
}

func (f *loginFlags) flag(c *cobra.Command) {
	flags := c.PersistentFlags()
	flags.StringVar(&f.file, "command-config", "", "Kafka client properties `FILE` ($OTTLA_CLIENT_CONFIG)")
	flags.BoolVar(&f.tls, "tls", false, "use TLS; the other --tls flags imply it ($OTTLA_CLIENT_TLS)")
	flags.StringVar(&f.ca, "tls-ca", "",
		"PEM `FILE` of the authorities to trust, in place of the system's ($OTTLA_CLIENT_TLS_CA)")
	flags.StringVar(&f.certificate, "tls-cert", "", "PEM `FILE` with a client certificate ($OTTLA_CLIENT_TLS_CERT)")
	flags.StringVar(&f.key, "tls-key", "",
		"PEM `FILE` with its key, if that is not in --tls-cert ($OTTLA_CLIENT_TLS_KEY)")
	flags.StringVar(&f.user, "sasl-user", "", "log in as `NAME` ($OTTLA_CLIENT_USER)")
	flags.StringVar(&f.passwordFile, "sasl-password-file", "",
		"`FILE` with the password (default: $OTTLA_CLIENT_PASSWORD, or else ask)")
	flags.StringVar(&f.mechanism, "sasl-mechanism", "",
		"`MECHANISM`: SCRAM-SHA-512 (the default), SCRAM-SHA-256, PLAIN or OAUTHBEARER ($OTTLA_CLIENT_MECHANISM)")
	flags.StringVar(&f.tokenFile, "sasl-token-file", "",
		"`FILE` with an OAUTHBEARER token (default: $OTTLA_CLIENT_TOKEN)")
}

// orEnv is a flag's value, or else that of its variable.
func orEnv(flag, variable string) string { return cmp.Or(flag, os.Getenv(variable)) }

func (f *loginFlags) settings() (s login.Settings, err error) {
	if file := orEnv(f.file, "OTTLA_CLIENT_CONFIG"); file != "" {
		if s, err = readClientProperties(file); err != nil {
			return s, fmt.Errorf("cannot use the client properties in %s: %w", file, err)
		}
	}
	if err := f.applyTLS(&s); err != nil {
		return s, err
	}
	return s, f.applySASL(&s)
}

func readPropertiesFile(name string) (map[string]string, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return config.ParseProperties(file)
}

func readClientProperties(name string) (login.Settings, error) {
	properties, err := readPropertiesFile(name)
	if err != nil {
		return login.Settings{}, err
	}
	return login.FromProperties(properties)
}

func (f *loginFlags) applyTLS(s *login.Settings) error {
	on, err := strconv.ParseBool(cmp.Or(os.Getenv("OTTLA_CLIENT_TLS"), "false"))
	if err != nil {
		return errors.New("invalid $OTTLA_CLIENT_TLS: use true or false")
	}
	ca := orEnv(f.ca, "OTTLA_CLIENT_TLS_CA")
	certificate, key := orEnv(f.certificate, "OTTLA_CLIENT_TLS_CERT"), orEnv(f.key, "OTTLA_CLIENT_TLS_KEY")
	s.TLS = s.TLS || f.tls || on || ca != "" || certificate != ""
	if ca != "" {
		s.Trust(ca)
	}
	if certificate == "" {
		if key != "" {
			return errors.New("--tls-key needs --tls-cert")
		}
		return nil
	}
	chain, err := os.ReadFile(certificate)
	if err != nil {
		return fmt.Errorf("--tls-cert: %w", err)
	}
	private, err := os.ReadFile(cmp.Or(key, certificate))
	if err != nil {
		return fmt.Errorf("--tls-key: %w", err)
	}
	s.Identify(string(chain), string(private))
	return nil
}

func (f *loginFlags) applySASL(s *login.Settings) (err error) {
	if s.Token, err = secretFrom("--sasl-token-file", f.tokenFile, "OTTLA_CLIENT_TOKEN"); err != nil {
		return err
	}
	password, err := secretFrom("--sasl-password-file", f.passwordFile, "OTTLA_CLIENT_PASSWORD")
	if err != nil {
		return err
	}
	switch user := orEnv(f.user, "OTTLA_CLIENT_USER"); {
	case user != "":
		if s.Mechanism == "" || strings.EqualFold(s.Mechanism, sasl.OAuthBearer) {
			s.Mechanism = sasl.ScramSHA512
		}
		if user != s.User { // the file's password is another user's
			s.User, s.Password, s.Delegated = user, "", false
		}
	case s.Token != "":
		s.Mechanism = sasl.OAuthBearer
	case f.passwordFile != "" && s.User == "":
		return errors.New("--sasl-password-file needs --sasl-user")
	}
	s.Mechanism = cmp.Or(orEnv(f.mechanism, "OTTLA_CLIENT_MECHANISM"), s.Mechanism)
	s.Password = cmp.Or(password, s.Password)
	if s.User != "" && s.Password == "" {
		s.Password, err = askPassword(s.User)
	}
	return err
}

// secretFrom reads a secret from the file that a flag names, or else from the environment.
func secretFrom(flag, file, variable string) (string, error) {
	if file == "" {
		return os.Getenv(variable), nil
	}
	secret, err := readSecret(file, nil)
	if err != nil {
		return "", fmt.Errorf("%s: %w", flag, err)
	}
	return secret, nil
}

// maxSecretBytes is what fits into a SASL request.
const maxSecretBytes = 60 << 10

// readSecret reads a file of one line. Where stdin is given, the name "-" stands for it. The line's
// end and an editor's byte order mark are not part of the secret, but blanks are.
func readSecret(name string, stdin io.Reader) (string, error) {
	from := stdin
	if name != "-" || stdin == nil {
		file, err := os.Open(name)
		if err != nil {
			return "", err
		}
		defer file.Close()
		from = file
	}
	b, err := io.ReadAll(io.LimitReader(from, maxSecretBytes+1))
	if err != nil {
		return "", err
	}
	text, err := charset.Decode(b, "")
	secret := strings.TrimRight(string(text), "\r\n")
	switch {
	case err != nil:
		return "", fmt.Errorf("%s: %w", name, err)
	case secret == "":
		return "", fmt.Errorf("%s is empty", name)
	case len(b) > maxSecretBytes || strings.ContainsAny(secret, "\r\n"):
		return "", fmt.Errorf("%s must have one line, of at most %d bytes", name, maxSecretBytes)
	}
	return secret, nil
}

func askPassword(user string) (string, error) {
	if !term.IsTerminal(int(os.Stdin.Fd())) {
		return "", fmt.Errorf("no password for %s: give --sasl-password-file or set $OTTLA_CLIENT_PASSWORD", cell(user))
	}
	fmt.Fprintf(stderr, "Password for %s: ", cell(user))
	defer fmt.Fprintln(stderr)
	password, err := term.ReadPassword(int(os.Stdin.Fd()))
	return string(password), err
}
