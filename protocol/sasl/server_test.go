package sasl

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestAMechanismThatCannotBeServedIsSwitchedOff(t *testing.T) {
	const (
		kerberos = `com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab="${java.home}/k";`
		strimzi  = "io.strimzi.kafka.oauth.server.JaasServerOauthValidatorCallbackHandler"
		bearer   = "oauthbearer.sasl.jaas.config=" + OAuthBearerModule + ` required unsecuredLoginStringClaim_sub="a";`
		users    = "plain.sasl.jaas.config=" + PlainModule + ` required user_a="hunter2";`
	)
	file := "ottla.jaas.file=" + writeFile(t, filepath.Join(t.TempDir(), "jaas.conf"), "KafkaServer {"+kerberos+"};")
	keys := newProvider(t).settings()[1:]
	for _, c := range []struct {
		mechanism, cause string
		lines            []string
	}{
		{"GSSAPI", "Kerberos", []string{file}},
		{"AWS_MSK_IAM", "unknown SASL mechanism", []string{file}},
		{Plain, "has no PlainLoginModule", []string{file}},
		{Plain, "unknown login module x.Ldap", []string{`plain.sasl.jaas.config=x.Ldap required password="hunter2";`}},
		{Plain, "names the class x.Check", []string{users, "plain." + handlerSetting + "=x.Check"}},
		{ScramSHA256, "names the class x.Check", []string{file, "scram-sha-256." + handlerSetting + "=x.Check"}},
		{OAuthBearer, "For tests with unsigned tokens", []string{bearer}},
		{OAuthBearer, "needs " + jwksSetting, []string{bearer, handlerSetting + "=" + bearerHandlers[0]}},
		{OAuthBearer, "expected.issuer", []string{bearer, keys[0], keys[1]}},
		{OAuthBearer, "Strimzi's oauth.* options", append([]string{bearer, handlerSetting + "=" + strimzi}, keys...)},
		{OAuthBearer, "ClientJwtValidator",
			append([]string{bearer, oauthPrefix + "jwt.validator.class=" + oauthPackage + "ClientJwtValidator"}, keys...)},
	} {
		for _, others := range [][]string{nil, {ScramSHA512}} {
			enabled := "sasl.enabled.mechanisms=" + strings.Join(append([]string{c.mechanism}, others...), ",")
			o, log := logged(optionsOf(append([]string{enabled}, c.lines...)...))
			s := serverOf(t, o)
			if said := log.String(); !strings.Contains(said, "is switched off") || !strings.Contains(said, c.cause) ||
				strings.Contains(said, "nobody can log in") != (others == nil) || strings.Contains(said, "hunter2") {
				t.Errorf("%s: want %q in the log:\n%s", enabled, c.cause, said)
			}
			session := s.NewSession(somewhere)
			f, refused := errors.AsType[*Failure](session.Handshake(c.mechanism, waitOn(t.Context())))
			if !refused || !strings.Contains(f.Cause, c.cause) || session.Identity() != nil {
				t.Errorf("%s: the handshake's result is %v", enabled, f)
			}
			if all := (Servers{s}); !slices.Equal(s.Mechanisms(), others) || all.AcceptTokens() ||
				all.AcceptPasswords() != (others != nil) {
				t.Errorf("%s: the listener serves %q", enabled, s.Mechanisms())
			}
		}
	}
}

func TestLoginClassesConcernOnlyTheLoginToOtherNodes(t *testing.T) {
	for _, name := range []string{"sasl.login.class", loginHandlerSetting, "sasl.client.callback.handler.class"} {
		o := optionsOf("sasl.enabled.mechanisms=PLAIN", "listener.name.out.plain."+name+"=x.Vault",
			"plain.sasl.jaas.config="+PlainModule+" required username=a password=b user_a=b;")
		if cause := causeOf(Servers{serverOf(t, o)}.CheckPassword(t.Context(), "a", "b", somewhere)); cause != "" {
			t.Errorf("%s: %s", name, cause)
		}
		if _, err := NewNodeClient(o, Plain); err == nil || !strings.Contains(err.Error(), name+" names the class x.Vault") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
