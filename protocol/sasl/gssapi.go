package sasl

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/base/jvm"
	"ottla/internal/base/kerberos"
)

const (
	gssapi         = "GSSAPI"
	kerberosModule = "com.sun.security.auth.module.Krb5LoginModule"
	gssapiHandler  = kafkaSecurity + "authenticator.SaslServerCallbackHandler"

	noDefaultRealm = "no default realm is known: set default_realm in /etc/krb5.conf, or in a file that -D" +
		jvm.KerberosConfig + " names in KAFKA_OPTS"
)

// newGSSAPI returns the function that begins a Kerberos login, or why the mechanism is switched off.
func (s *Server) newGSSAPI(set *settings, jaas jaasEntries) (begin func() exchange, _ error) {
	module := jaas.options(gssapi)
	principal, keytab := module["principal"], module["keyTab"]
	if principal == "" || keytab == "" || !strings.EqualFold(module["useKeyTab"], "true") {
		return nil, fmt.Errorf(`GSSAPI (Kerberos) is enabled but has no keytab, because %s: set %s=%s required `+
			`useKeyTab=true storeKey=true keyTab="FILE" principal="kafka/HOST@REALM";`,
			jaas.lack("Krb5LoginModule with useKeyTab, keyTab and principal"), set.fullName(jaasSetting), kerberosModule)
	}
	if err := checkHandler(set, gssapiHandler); err != nil {
		return nil, err
	}
	java := jvm.Parse(set.JavaOptions)
	krb5, err := kerberos.ReadConfig(java[jvm.KerberosConfig])
	if err != nil {
		return nil, err
	}
	realm := cmp.Or(java[jvm.KerberosRealm], krb5.DefaultRealm)
	if !strings.Contains(principal, "@") {
		if realm == "" {
			return nil, fmt.Errorf("the principal %s has no realm, and %s", principal, noDefaultRealm)
		}
		principal += "@" + realm
	}
	service := principal[:strings.IndexAny(principal, "/@")]
	for _, name := range []string{set.text("sasl.kerberos.service.name"), module["serviceName"]} {
		if name != "" && name != service {
			return nil, fmt.Errorf("the service name is %q, but the principal is %s: set sasl.kerberos.service.name, "+
				"or the login module's serviceName, to %s", name, principal, service)
		}
	}
	rules, err := kerberosRules(set, realm)
	if err != nil {
		return nil, err
	}
	keytab = strings.TrimPrefix(strings.TrimPrefix(keytab, "FILE:"), "file:")
	acceptor, err := kerberos.NewAcceptor(principal, keytab, krb5.ClockSkew)
	if err != nil {
		return nil, err
	}
	acceptor.OnlyTLS = set.KerberosOnlyOverTLS
	s.acceptor = acceptor
	// A warning, because releases up to ottla.metadata 7 admit no such client with the same settings.
	set.Logger.Warn("admitting clients that have a Kerberos ticket", "listener", set.Listener,
		"principal", principal, "keytab", keytab, "default_realm", realm)
	return func() exchange { return gssapiExchange{acceptor.Begin(), rules} }, nil
}

// CheckKerberos returns why no client can log in with GSSAPI, or nil if that works or is not enabled.
func (s *Server) CheckKerberos() error {
	if s.acceptor == nil {
		return s.switchedOff[gssapi]
	}
	return s.acceptor.CheckKeytab()
}

func kerberosRules(set *settings, realm string) (kerberos.Rules, error) {
	const name = "sasl.kerberos.principal.to.local.rules"
	items := (&settings{Options: set.Options}).list(name)
	switch {
	case !slices.Equal(items, set.list(name)): // to follow them would name other users than Kafka does
		return kerberos.Rules{}, fmt.Errorf("%s: the rules are for a whole listener, so take gssapi out of the name",
			set.fullName(name))
	case realm == "" && slices.Equal(items, []string{"DEFAULT"}):
		return kerberos.Rules{}, fmt.Errorf("%s is DEFAULT, but %s", name, noDefaultRealm)
	}
	return kerberos.ParseRules(items, realm)
}

// gssapiExchange is RFC 4752. As in Kafka, a session outlives its ticket.
type gssapiExchange struct {
	login *kerberos.Login
	rules kerberos.Rules
}

func (e gssapiExchange) step(_ caller, message []byte) ([]byte, *Identity, error) {
	answer, done, err := e.login.Step(message)
	if err != nil {
		return nil, nil, e.refuse(err)
	}
	if !done {
		return answer, nil, nil
	}
	user, err := e.rules.User(e.login.Client)
	if err != nil {
		return nil, nil, e.refuse(err)
	}
	return nil, userIdentity(user), nil
}

// refuse tells the client the cause too, since that says nothing about other users.
func (e gssapiExchange) refuse(err error) *Failure {
	f := failure(InvalidCredentials, "", "%v", err)
	if e.login.Client.Realm != "" {
		f.User = shorten(e.login.Client.String())
	}
	switch {
	case errors.Is(err, kerberos.ErrTemporary):
		f.Code = nil
		return f
	case errors.Is(err, kerberos.ErrMalformed):
		f.Reason = Malformed
	case errors.Is(err, kerberos.ErrExpired):
		f.Reason = Expired
	}
	return f.telling("Authentication failed: " + f.Cause)
}
