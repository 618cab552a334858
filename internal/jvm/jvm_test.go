package jvm

import (
	"fmt"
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
	}
	want := Properties{"a": "opts", "b": "last", "c": "x=-Dy", "d": "it's", "spaced": "x y", "flag": "", "heap": "1"}
	if got := Parse(Options(func(name string) string { return environment[name] })); !maps.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestATrustStoreThatCannotBeUsedIsRefusedOrNamed(t *testing.T) {
	none := func(string) (string, bool) { return "", false }
	for options, want := range map[string]string{
		"-Djavax.net.ssl.trustStore=/nonexistent/a.jks": "-Djavax.net.ssl.trustStore=/nonexistent/a.jks: no such file",
		"-Dcom.sun.net.ssl.checkRevocation=true":        "cannot check whether a certificate is revoked",
	} {
		if _, err := Parse(options).WithTrustStore(none); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v", options, err)
		}
	}
	p := Parse("-Djavax.net.ssl.trustStore=/nonexistent/cacerts -Djavax.net.ssl.keyStore=a -Djava.awt.headless=true")
	if _, err := p.WithTrustStore(none); err != nil || !slices.Equal(p.Ignored(), []string{"javax.net.ssl.keyStore", TrustStore}) {
		t.Errorf("got %v, and %q are ignored", err, p.Ignored())
	}
}

func TestTheTrustStoreIsOpenedWithItsPassword(t *testing.T) {
	const options = "-Djavax.net.ssl.trustStore=../../protocol/listener/certs/testdata/trust-pkcs12.jks " +
		"-Djavax.net.ssl.trustStoreType=jks -Djavax.net.ssl.trustStorePassword="
	own := func(name string) (string, bool) {
		return map[string]string{"ssl.truststore.password": "of another store"}[name], name == "ssl.truststore.password"
	}
	lookup, err := Parse(options + "store-secret").WithTrustStore(own)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := certs.NewClient(certs.Options{Lookup: lookup}); err != nil {
		t.Errorf("the settings cannot be loaded: %v", err)
	}
	if location, _ := lookup("ssl.truststore.location"); !strings.HasSuffix(location, "trust-pkcs12.jks") {
		t.Errorf("the trust store is %q", location)
	}
	_, err = Parse(options + "hunter2").WithTrustStore(own)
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
