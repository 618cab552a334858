package sasl

import (
	"bytes"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var somewhere = netip.MustParseAddrPort("192.0.2.1:1234")

// optionsOf returns the options of listener OUT with these "name=value" settings. Failures have no delay.
func optionsOf(lines ...string) Options {
	properties := map[string]string{"connection.failed.authentication.delay.ms": "0"}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, "=")
		properties[name] = value
	}
	return Options{Listener: "OUT", Lookup: func(name string) (string, bool) {
		if value, ok := properties["listener.name.out."+name]; ok {
			return value, true
		}
		value, ok := properties[name]
		return value, ok
	}}
}

// logged adds a logger to the options.
func logged(o Options) (Options, *bytes.Buffer) {
	log := new(bytes.Buffer)
	o.Logger = slog.New(slog.NewTextHandler(log, nil))
	return o, log
}

func serverOf(t testing.TB, o Options) *Server {
	t.Helper()
	s, err := NewServer(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func writeFile(t testing.TB, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestUnusableSettingsStopTheStart(t *testing.T) {
	const (
		plain, scram = "sasl.enabled.mechanisms=PLAIN", "sasl.enabled.mechanisms=SCRAM-SHA-256"
		bearer, keys = "sasl.enabled.mechanisms=OAUTHBEARER", jwksSetting + "=file:///nonexistent"
		audience     = "sasl.oauthbearer.expected.audience=kafka"
		issuer       = "sasl.oauthbearer.expected.issuer=me"
		jaas         = "plain.sasl.jaas.config="
		users        = jaas + PlainModule + ` required user_a="hunter2";`
	)
	for want, lines := range map[string][]string{
		"GSSAPI (Kerberos)":                 {"sasl.enabled.mechanisms=GSSAPI"},
		"no logins are configured":          {},
		"set KAFKA_CLIENT_PASSWORDS":        {"sasl.enabled.mechanisms=PLAIN"},
		`unknown SASL mechanism "plain"`:    {"sasl.enabled.mechanisms=plain"},
		"sasl.enabled.mechanisms is empty":  {"sasl.enabled.mechanisms="},
		"listener.name.out.plain.sasl.jaas": {plain},
		"the setting takes one":             {plain, users + PlainModule + " required;"},
		"expected ';'":                      {plain, strings.TrimSuffix(users, ";")},
		"names the class x.All":             {scram, handlerSetting + "=x.All"},
		"JAAS file /nonexistent":            {scram, "ottla.jaas.file=/nonexistent"},
		"connections.max.reauth.ms must be": {scram, "scram-sha-256.connections.max.reauth.ms=1h"},
		"entry 1: iterations must be": {scram,
			InitialUsersSetting + "=SCRAM-SHA-256=[name=a,password=hunter2,iterations=1]"},
		"needs " + jwksSetting:                  {bearer, audience, issuer},
		"needs sasl.oauthbearer.expected.aud":   {bearer, keys, issuer},
		"needs sasl.oauthbearer.expected.iss":   {bearer, keys, audience},
		"cannot load the signing keys":          {bearer, keys, audience, issuer},
		"must be an https, http or file URL":    {bearer, jwksSetting + "=ftp://u:hunter2@x", audience, issuer},
		"ClientJwtValidator, but ottla cannot ": {bearer, keys, "sasl.oauthbearer.jwt.validator.class=x.ClientJwtValidator"},
	} {
		_, err := NewServer(t.Context(), optionsOf(lines...))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	for mechanism, want := range map[string]string{
		"GSSAPI": "Kerberos", Plain: "no credentials", ScramSHA512: "no credentials", OAuthBearer: "no token",
	} {
		if _, err := NewNodeClient(optionsOf(), mechanism); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("client for %s: got %v, want %q", mechanism, err, want)
		}
	}
}

func TestPlainUsersComeFromTheMostSpecificSource(t *testing.T) {
	module := func(user string) string { return PlainModule + ` required user_` + user + `="${secret}";` }
	dir := t.TempDir()
	general := writeFile(t, filepath.Join(dir, "general"), "KafkaServer {"+ScramModule+" required;"+module("file")+"};")
	both := writeFile(t, filepath.Join(dir, "both"),
		"KafkaServer {"+module("file")+"}; out.KafkaServer {"+module("section")+"};")
	for _, c := range []struct{ user, password, setting string }{
		{"file", "s3", "sasl.jaas.config=" + module("unprefixed")},
		{"section", "s3", "ottla.jaas.file=" + both},
		{"line", "${secret}", "plain.sasl.jaas.config=" + module("line")},
	} {
		o := optionsOf("sasl.enabled.mechanisms=PLAIN", c.setting)
		o.JavaOptions = "-Xmx1g -Dsecret=s3 -Djava.security.auth.login.config=" + general
		users := serverOf(t, o).plain
		if _, matches := users.verify(c.user, c.password); !matches || len(users) != 1 {
			t.Errorf("%s cannot log in, or is not the only one of %d users", c.user, len(users))
		}
	}
}

func TestInitialUsersInBothFormsGiveTheSameKeys(t *testing.T) {
	const password = "p=a,s]s;"
	entry, err := FormatInitialUser(ScramSHA512, "a,b", password)
	if err != nil || strings.Contains(entry, password) {
		t.Fatal(entry, err)
	}
	salted, err := ParseInitialUsers(entry)
	if err != nil {
		t.Fatal(err)
	}
	users, err := ParseInitialUsers(`SCRAM-SHA-256=[name=x,password=y]; SCRAM-SHA-512=[name="a,b",password="` + password +
		`",salt=` + encode(salted[0].Credential.Salt) + `]`)
	if err != nil || len(users) != 2 || users[1].Name != salted[0].Name ||
		!bytes.Equal(users[1].Credential.StoredKey, salted[0].Credential.StoredKey) {
		t.Fatalf("got %v, %v", users, err)
	}
	for _, text := range []string{
		"SCRAM-SHA-1=[name=a,password=hunter2]", "SCRAM-SHA-256=[password=hunter2]", "SCRAM-SHA-256=[name=a]",
		"SCRAM-SHA-256=[name=a,password=b,hunter2=]", `SCRAM-SHA-256=[name=a,password="hunter2]`,
		"SCRAM-SHA-256=[name=a,salt=YQ==,saltedpassword=hunter2=]", entry + entry,
	} {
		if _, err := ParseInitialUsers(text); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v", text, err)
		}
	}
}
