package jvm

import (
	"fmt"
	"log/slog"
	"maps"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"ottla/protocol/listener/certs"
)

func TestPropertiesComeFromEveryVariableInJavasOrder(t *testing.T) {
	environment := map[string]string{
		"JAVA_TOOL_OPTIONS": `-Da=tool -Dspaced="x y" -Dflag`, "KAFKA_HEAP_OPTS": "-Xmx1g -Dheap=1",
		"KAFKA_OPTS": "\"-Da=opts\n  -Db=opts -Dc=x=-Dy\"", "EXTRA_ARGS": "-Dd=it's", "_JAVA_OPTIONS": "-Db=last",
		"KAFKA_CFG_NODE_ID": "1",
	}
	want := Properties{"a": "opts", "b": "last", "c": "x=-Dy", "d": "it's", "spaced": "x y", "flag": "", "heap": "1"}
	options, foreign := Options(func(name string) string { return environment[name] })
	if got := Parse(options); !maps.Equal(got, want) || foreign != "" {
		t.Errorf("got %q, and %q are foreign", got, foreign)
	}
}

func TestVariablesOfEveryJavaProgramAreForeignOutsideAnImage(t *testing.T) {
	environment := map[string]string{"KAFKA_OPTS": "-Da=opts", "KAFKA_HOME": "/opt/kafka",
		"JAVA_TOOL_OPTIONS": "-D" + TrustStore + "=a -Duser.timezone=UTC", "JDK_JAVA_OPTIONS": "-Dhttps.proxyHost=b",
		"EXTRA_ARGS": "-D" + LoginConfig + "=c", "_JAVA_OPTIONS": "-Da=last -D" + checkRevocation + "=true"}
	options, foreign := Options(func(name string) string { return environment[name] })
	want := []string{checkRevocation, "https.proxyHost", LoginConfig, TrustStore}
	if !maps.Equal(Parse(options), Properties{"a": "opts"}) || !slices.Equal(Parse(foreign).Supported(), want) {
		t.Errorf("%q apply, and %q are foreign", options, foreign)
	}
}

func lookupIn(settings map[string]string) Lookup {
	return func(name string) (string, bool) {
		value, set := settings[name]
		return value, set
	}
}

var discard = slog.New(slog.DiscardHandler)

func TestAnOptionThatCannotBeFollowedStopsOnlyAListenerWithClientCertificates(t *testing.T) {
	for options, want := range map[string]string{
		"-Djavax.net.ssl.trustStore=/nonexistent/a.jks": "-Djavax.net.ssl.trustStore=/nonexistent/a.jks: no such file",
		"-Dcom.sun.net.ssl.checkRevocation=true":        "cannot check whether a certificate is revoked",
	} {
		_, err := Parse(options).WithTrustStore(lookupIn(map[string]string{"ssl.client.auth": "Requested"}), discard)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v", options, err)
		}
		var log strings.Builder
		lookup, err := Parse(options).WithTrustStore(lookupIn(nil), slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil {
			t.Fatalf("%s without client certificates: %v", options, err)
		}
		if _, set := lookup("ssl.truststore.location"); set || !strings.Contains(log.String(), want) {
			t.Errorf("%s: a trust store is set, or the log lacks the cause:\n%s", options, &log)
		}
	}
	p := Parse("-Djavax.net.ssl.trustStore=a -Djavax.net.ssl.keyStore=a -Djava.awt.headless=true")
	if !slices.Equal(p.Ignored(), []string{"javax.net.ssl.keyStore"}) {
		t.Errorf("%q are ignored", p.Ignored())
	}
}

func TestTheTrustStoreReturnsWhenAListenersOwnIsDeleted(t *testing.T) {
	settings := map[string]string{"ssl.truststore.location": "own"}
	lookup, err := Parse("-D"+TrustStore+"=jvm").WithTrustStore(lookupIn(settings), discard)
	if err != nil {
		t.Fatal(err)
	}
	before, _ := lookup("ssl.truststore.location")
	clear(settings)
	if after, _ := lookup("ssl.truststore.location"); before != "own" || after != "jvm" {
		t.Errorf("the trust store is %q, and then %q", before, after)
	}
}

func TestTheTrustStoreIsOpenedWithItsPassword(t *testing.T) {
	const options = "-Djavax.net.ssl.trustStore=../../../protocol/listener/certs/testdata/trust-pkcs12.jks " +
		"-Djavax.net.ssl.trustStoreType=jks -Djavax.net.ssl.trustStorePassword="
	own := lookupIn(map[string]string{"ssl.truststore.password": "of another store", "ssl.client.auth": "required"})
	lookup, err := Parse(options+"store-secret").WithTrustStore(own, discard)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := certs.NewClient(certs.Options{Lookup: lookup}); err != nil {
		t.Errorf("the settings cannot be loaded: %v", err)
	}
	if location, _ := lookup("ssl.truststore.location"); !strings.HasSuffix(location, "trust-pkcs12.jks") {
		t.Errorf("the trust store is %q", location)
	}
	_, err = Parse(options+"hunter2").WithTrustStore(own, discard)
	if got := fmt.Sprint(err); !strings.Contains(got, "trustStorePassword is wrong") || strings.Contains(got, "hunter2") {
		t.Errorf("with a wrong password: %s", got)
	}
}

func TestProxyFollowsJavasProperties(t *testing.T) {
	p := Parse("-Dhttps.proxyHost=proxy.test -Dhttp.nonProxyHosts=*.inside.test|other.test")
	for target, want := range map[string]string{
		"https://login.test": "http://proxy.test:443", "https://a.b.inside.test:8443": "<nil>", "https://localhost": "<nil>",
	} {
		if got, err := p.Proxy(httptest.NewRequest("GET", target, nil)); err != nil || fmt.Sprint(got) != want {
			t.Errorf("%s: got %v, %v", target, got, err)
		}
	}
}

func TestAProxyHostWithAPasswordIsRefusedWithoutQuotingIt(t *testing.T) {
	_, err := Parse("-Dhttps.proxyHost=me:hunter2@proxy.test").Proxy(httptest.NewRequest("GET", "https://login.test", nil))
	if err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v", err)
	}
}
