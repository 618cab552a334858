package certs

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// settings parses "name=value" pairs. The prefix "ssl." is added to names that do not have one.
func settings(pairs ...string) Options {
	values := map[string]string{}
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		if !strings.Contains(name, "ssl.") {
			name = "ssl." + name
		}
		values[name] = value
	}
	return Options{Name: "TEST", Lookup: func(name string) (string, bool) {
		value, ok := values[name]
		return value, ok
	}}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func testdata(name string) string { return string(must(os.ReadFile(filepath.Join("testdata", name)))) }

// The files in testdata were written by keytool and openssl: see generate.sh.
const (
	keyStore      = "keystore.location=testdata/"
	keyFile       = "ottla.ssl.key.location=testdata/"
	trustStore    = "truststore.location=testdata/"
	storePassword = "keystore.password=store-secret"
	keyPassword   = "key.password=key-secret"
	trustPassword = "truststore.password=store-secret"
)

func TestKeyStoresOfKeytoolAndOpenSSLAreRead(t *testing.T) {
	oneLine := strings.NewReplacer("\n", " ") // as a properties file with continuation lines has it
	for name, pairs := range map[string][]string{
		"PKCS12 of Java 8":           {keyStore + "java8.p12", storePassword},
		"PKCS12 of openssl":          {keyStore + "openssl.p12", storePassword, "keystore.type=pkcs12"},
		"PKCS12 without a password":  {keyStore + "no-password.p12"},
		"PKCS12 with a key password": {keyStore + "key-password.p12", storePassword, keyPassword},
		"JKS with a key password":    {keyStore + "key-password.jks", storePassword, keyPassword},
		"PEM with the key last":      {keyStore + "plain.pem", "keystore.type=PEM"},
		"PEM with an AES key":        {keyStore + "chain.pem", keyFile + "key-aes.pem", keyPassword},
		"PEM with a 3DES key":        {keyStore + "chain.pem", keyFile + "key-3des.pem", keyPassword},
		"PEM with a DES key":         {keyStore + "chain.pem", keyFile + "key-des.pem", keyPassword},
		"PEM with a SEC 1 key":       {keyStore + "chain.pem", keyFile + "key-sec1.pem"},
		"PEM in settings": {
			"keystore.key=" + oneLine.Replace(testdata("key-aes.pem")), keyPassword,
			"keystore.certificate.chain=" + oneLine.Replace(testdata("chain.pem")),
		},
	} {
		s, err := NewServer(settings(pairs...))
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got := chains(s); !slices.Equal(got, []string{"ec<ca"}) {
			t.Errorf("%s: chains %q", name, got)
		}
	}
	s := must(NewServer(settings(keyStore+"several.p12", storePassword)))
	if got := chains(s); !slices.Equal(got, []string{"ec<ca", "rsa<ca"}) {
		t.Errorf("several entries: chains %q", got)
	}
}

func chains(s *Store) (all []string) {
	for _, key := range s.current.Load().keys {
		var names []string
		for _, der := range key.Certificate {
			names = append(names, must(x509.ParseCertificate(der)).Subject.CommonName)
		}
		all = append(all, strings.Join(names, "<"))
	}
	slices.Sort(all)
	return all
}

func TestTrustStoresOfKeytoolAndOpenSSLAreRead(t *testing.T) {
	ca := x509.NewCertPool()
	ca.AppendCertsFromPEM([]byte(testdata("ca.pem")))
	for _, pairs := range [][]string{
		{trustStore + "trust.jks", trustPassword}, {trustStore + "trust.jks"},
		{trustStore + "trust-pkcs12.jks", trustPassword}, {trustStore + "trust-openssl.p12", trustPassword},
		{trustStore + "trust-open.p12"}, {trustStore + "ca.pem"}, {"truststore.certificates=" + testdata("ca.pem")},
	} {
		s, err := NewClient(settings(pairs...))
		if err != nil || !s.ClientConfig("localhost").RootCAs.Equal(ca) {
			t.Errorf("%.60q does not hold exactly the authority: %v", pairs, err)
		}
	}
}

func TestAKeyStoreUsedAsTrustStoreDoesNotTrustTheIssuersOfItsKeys(t *testing.T) {
	own := x509.NewCertPool()
	own.AddCert(must(NewServer(settings(keyStore + "plain.pem"))).current.Load().keys[0].Leaf)
	for _, file := range []string{"key-password.jks", "java8.p12", "openssl.p12"} {
		if !must(NewClient(settings(trustStore+file, trustPassword))).ClientConfig("").RootCAs.Equal(own) {
			t.Errorf("%s trusts other certificates than that of its key", file)
		}
	}
}

func TestAClientNeedsNoStores(t *testing.T) {
	config := must(NewClient(settings())).ClientConfig("example.com")
	if config.RootCAs != nil || config.Certificates != nil {
		t.Errorf("the configuration is not that for the system's authorities: %+v", config)
	}
	ca := must(NewAuthority("private", time.Hour))
	_, _, _, err := connect(must(NewServer(inline(issue(ca, "node", "example.com"), ca))), config)
	if !errors.As(err, new(*tls.CertificateVerificationError)) {
		t.Errorf("a server with a private authority: got %v", err)
	}
}

func TestUnusableSettingsGiveOneLineWithoutSecrets(t *testing.T) {
	ca := must(NewAuthority("ca", time.Hour))
	inline := func(r Request) []string {
		r.Subject = pkix.Name{CommonName: "node"}
		pair := must(ca.Issue(r))
		return []string{"keystore.key=" + string(pair.Key), "keystore.certificate.chain=" + string(pair.Certificate)}
	}
	const good, wrongStore = keyStore + "plain.pem", "keystore.password=wrong-secret"
	past := time.Date(2001, 2, 3, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		want  string
		pairs []string
	}{
		{"set ssl.keystore.location", nil},
		{"testdata/absent: no such file", []string{keyStore + "absent"}},
		{"not PEM, PKCS12 or JKS", []string{keyStore + "names.tsv"}},
		{"expected a path", []string{"keystore.location=" + string(ca.Key)}},
		{"ssl.keystore.password is wrong", []string{keyStore + "openssl.p12", wrongStore}},
		{"ssl.keystore.password is wrong", []string{keyStore + "key-password.jks", wrongStore, keyPassword}},
		{"set ssl.keystore.password", []string{keyStore + "openssl.p12"}},
		{"set ssl.key.password", []string{keyStore + "key-password.jks", storePassword}},
		{"ssl.key.password is wrong", []string{keyStore + "java8.p12", storePassword, "key.password=wrong-secret"}},
		{"set ssl.key.password", []string{keyStore + "chain.pem", keyFile + "key-aes.pem"}},
		{"openssl pkcs8 -topk8", []string{keyStore + "chain.pem", keyFile + "key-traditional.pem", keyPassword}},
		{"found no private key", []string{keyStore + "chain.pem"}},
		{"found no certificate", []string{keyStore + "key-sec1.pem"}},
		{`does not match certificate "CN=ec"`, []string{keyStore + "chain.pem", "keystore.key=" + string(ca.Key)}},
		{"no END line", []string{keyStore + "chain.pem", "keystore.key=" + string(ca.Key[:100])}},
		{`"CN=node" expired on 2001-02-03`, inline(Request{NotBefore: past, NotAfter: past})},
		{"is not valid until", inline(Request{NotBefore: time.Now().Add(time.Minute)})},
		{"remove one", append(inline(Request{}), good)},
		{"set ssl.truststore.password", []string{good, trustStore + "trust-openssl.p12"}},
		{"no certificate to trust", []string{good, trustStore + "key-aes.pem"}},
		{"set ssl.truststore.location", []string{good, "client.auth=required"}},
		{"ssl.client.auth=requierd", []string{good, "client.auth=requierd"}},
		{"ssl.keystore.type=PKCS11", []string{good, "keystore.type=PKCS11"}},
		{"ssl.engine.factory.class", []string{good, "engine.factory.class=com.example.Factory"}},
		{"ssl.endpoint.identification.algorithm", []string{good, "endpoint.identification.algorithm=htps"}},
		{"before TLS 1.2", []string{good, "enabled.protocols=TLSv1,TLSv1.1"}},
		{`unknown protocol "TLS1.3"`, []string{good, "enabled.protocols=TLS1.3"}},
		{"unknown cipher suite", []string{good, "cipher.suites=TLS_AES_256_GCM_SHA348"}},
		{"no supported suite", []string{good, "cipher.suites=TLS_DHE_RSA_WITH_AES_256_GCM_SHA384"}},
		{"ssl.principal.mapping.rules: rule 2", []string{good, "principal.mapping.rules=DEFAULT,RULE:(?=a)/b/"}},
	} {
		_, err := NewServer(settings(c.pairs...))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		} else if text := err.Error(); strings.Contains(text, "\n") || strings.Contains(text, "-secret") ||
			strings.Contains(text, "MIG") { // how a PKCS#8 P-256 key begins
			t.Errorf("the error has a secret or several lines: %q", text)
		}
	}
}

func TestATruncatedStoreIsAnError(t *testing.T) {
	for _, file := range []string{"key-password.jks", "openssl.p12"} {
		data := []byte(testdata(file))
		for n := range data {
			if _, err := decode(data[:n], password{}); err == nil {
				t.Fatalf("the first %d bytes of %s were accepted", n, file)
			}
		}
	}
}

func TestPEMMayBeUTF16WithAByteOrderMark(t *testing.T) {
	wide := "\xff\xfe" + strings.Join(strings.Split(testdata("ca.pem"), ""), "\x00") + "\x00"
	if c, err := decode([]byte(wide), password{}); len(c.trusted) == 0 || err != nil {
		t.Errorf("got %d certificates, %v", len(c.trusted), err)
	}
}
