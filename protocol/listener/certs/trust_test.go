package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

type edit = func(*x509.Certificate)

func authority(c *x509.Certificate) { c.IsCA, c.BasicConstraintsValid = true, true }
func expired(c *x509.Certificate)   { c.NotAfter = time.Now().Add(-time.Hour) }
func serverOnly(c *x509.Certificate) {
	c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
}
func named(hosts ...string) edit { return func(c *x509.Certificate) { c.DNSNames = hosts } }

// certify returns a certificate, followed by those of its issuer. It is self-signed if issuer is nil.
func certify(name string, issuer *Pair, edits ...edit) Pair {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: endOfTime,
	}
	for _, edit := range edits {
		edit(template)
	}
	if issuer == nil {
		return must(sign(template, nil, nil))
	}
	parent := must(issuer.TLS())
	pair := must(sign(template, parent.Leaf, parent.PrivateKey))
	pair.Certificate = slices.Concat(pair.Certificate, issuer.Certificate)
	return pair
}

func trusting(key, trusted Pair, more ...string) Options {
	return inline(key, &Authority{Pair: trusted}, more...)
}

func expectError(t *testing.T, what string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%s: got %v, want %q", what, err, want)
	}
}

// useAtBothEnds returns the explained errors when a store's certificate is the server's and the client's.
func useAtBothEnds(o Options, host string) (asServer, asClient error) {
	store := must(NewServer(o))
	_, _, _, asServer = connect(store, store.ClientConfig(host))
	lookup := o.Lookup
	o.Lookup = func(name string) (string, bool) {
		if name == clientAuthKey {
			return "required", true
		}
		return lookup(name)
	}
	store = must(NewServer(o))
	state, _, asClient, _ := connect(store, &tls.Config{InsecureSkipVerify: true, Certificates: store.current.Load().keys})
	if asClient != nil {
		asClient = ExplainClientFailure(asClient)
	} else if p, err := store.Principal(state); err != nil || p != must(store.OwnPrincipal()) {
		asClient = fmt.Errorf("the principal is %v: %v", p, err)
	}
	return ExplainServerFailure(asServer), asClient
}

func TestCertificatesAreVerifiedAsInJava(t *testing.T) {
	ca, old, plain := certify("ca", nil, authority), certify("old", nil, authority, expired), certify("plain", nil)
	oldIntermediate := certify("intermediate", &ca, authority, expired)
	constrained := certify("constrained", &ca, authority, func(c *x509.Certificate) {
		c.PermittedDNSDomains = []string{"example.org"}
	})
	pinnedExpired, pinnedServer := certify("node", nil, expired), certify("node", nil, serverOnly)
	netscapeServer := func(c *x509.Certificate) {
		c.ExtraExtensions = []pkix.Extension{{Id: []int{2, 16, 840, 1, 113730, 1, 1}, Value: []byte{3, 2, 6, 0x40}}}
	}
	encipherOnly := func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageKeyEncipherment }
	atAddress := func(c *x509.Certificate) { c.IPAddresses = []net.IP{net.IPv4(10, 0, 0, 1)} }
	leaf, leafOfOld := certify("leaf", &ca), certify("leaf", &old)
	belowPinned := certify("x", &pinnedExpired, named("node"))
	const noName, noClient = "no subject alternative name", "lacks the extended key usage clientAuth"
	for name, c := range map[string]struct {
		key, trusted             Pair
		host, asServer, asClient string
	}{
		"common name":               {certify("NODE", &ca), ca, "", "", ""},
		"wildcard common name":      {certify("*.example.org", &ca), ca, "a.example.org", "", ""},
		"another common name":       {certify("other", &ca), ca, "", noName, ""},
		"common name and DNS name":  {certify("node", &ca, named("other")), ca, "", noName, ""},
		"IP address as common name": {certify("10.0.0.1", &ca), ca, "10.0.0.1", noName, ""},
		"constrained common name":   {certify("node", &constrained), ca, "", "not authorized to sign for this name", ""},
		"expired authority":         {certify("node", &old), old, "", "", ""},
		"expired intermediate":      {certify("node", &oldIntermediate), ca, "", `"CN=intermediate"`, `"CN=intermediate"`},
		"trusted intermediate":      {certify("node", &oldIntermediate), oldIntermediate, "", "", ""},
		"issuer that is no CA":      {certify("node", &plain), plain, "", "CA:true", "CA:true"},
		"pinned and expired":        {pinnedExpired, pinnedExpired, "", "", ""},
		"pinned for another host":   {pinnedExpired, pinnedExpired, "other", noName, ""},
		"pinned and server-only":    {pinnedServer, pinnedServer, "", "", ""},
		"impostor of a pinned one":  {certify("node", nil), pinnedServer, "", "CA:true", "CA:true"},
		"server-only":               {certify("node", &ca, serverOnly), ca, "", "", noClient},
		"server-only, old CA":       {certify("node", &old, serverOnly), old, "", "", noClient},
		"server-only for Netscape":  {certify("node", &ca, netscapeServer), ca, "", "", ""},
		"not for signatures":        {certify("node", &ca, encipherOnly), ca, "", "", ""},
		"constrained IP address":    {certify("Node One", &constrained, atAddress), ca, "10.0.0.1", "", ""},
		"another IP address":        {certify("node", &ca, atAddress), ca, "10.0.0.2", noName, ""},
		"wildcard for two labels":   {certify("*.org", &ca), ca, "a.example.org", noName, ""},
		"wildcard for no label":     {certify("*.example.org", &ca), ca, "example.org", noName, ""},
		"wildcard alone":            {certify("*", &ca), ca, "", noName, ""},
		"leaf as an intermediate":   {certify("node", &leaf), ca, "", "CA:true", "CA:true"},
		"leaf under an old CA":      {certify("node", &leafOfOld), old, "", "CA:true", "CA:true"},
		"expired leaf as the root":  {belowPinned, pinnedExpired, "", "CA:true", "CA:true"},
	} {
		asServer, asClient := useAtBothEnds(trusting(c.key, c.trusted), cmp.Or(c.host, "node"))
		expectError(t, name+", as server", asServer, c.asServer)
		expectError(t, name+", as client", asClient, c.asClient)
	}
}

func TestAnExpiredAuthorityDoesNotAdmitExpiredOrMissingCertificates(t *testing.T) {
	old := certify("old", nil, authority, expired)
	server := must(NewServer(trusting(certify("node", &old), old, "client.auth=required")))
	for want, keys := range map[string][]tls.Certificate{
		"expired on": {must(certify("alice", &old, expired).TLS())}, "sent no certificate": nil,
	} {
		_, _, err, _ := connect(server, &tls.Config{InsecureSkipVerify: true, Certificates: keys})
		if err == nil {
			t.Fatalf("accepted, want %q", want)
		}
		expectError(t, "handshake", ExplainClientFailure(err), want)
	}
}

func TestTheExpiryCoversTheWholeChain(t *testing.T) {
	soon := time.Now().Add(time.Hour).Truncate(time.Second)
	endsSoon := func(c *x509.Certificate) { c.NotAfter = soon }
	ca, short := certify("ca", nil, authority), certify("short", nil, authority, endsSoon)
	intermediate := certify("intermediate", &ca, authority, endsSoon)
	withoutChain := certify("node", &short)
	withoutChain.Certificate = withoutChain.Certificate[:len(withoutChain.Certificate)-len(short.Certificate)]
	unrelated := Pair{Certificate: slices.Concat(certify("ca", nil, authority, expired).Certificate, ca.Certificate)}
	for authority, o := range map[string]Options{
		"CN=short": trusting(withoutChain, short), "CN=intermediate": trusting(certify("node", &intermediate), ca),
		"": trusting(certify("node", &ca, endsSoon), unrelated),
	} {
		o.Metrics = NewMetrics(prometheus.NewRegistry())
		must(NewServer(o))
		if at, of := o.Metrics.Expiries()[o.Name], o.Metrics.ExpiringAuthority(o.Name); !at.Equal(soon) || of != authority {
			t.Errorf("%q expires at %v, want %q at %v", of, at, authority, soon)
		}
	}
}

func TestUnusualFilesWorkOrNameTheCause(t *testing.T) {
	const unusual = "unusual/"
	for file, want := range map[string]string{
		"negative-serial.pem": "", "version-1.pem": "", "sha1.pem": "signed with SHA-1", "dsa-signed.pem": "signed with DSA",
	} {
		var log lockedLog
		o := settings(keyStore+unusual+file, keyFile+unusual+"node.key", trustStore+unusual+"authorities.pem")
		o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		asServer, asClient := useAtBothEnds(o, "node")
		expectError(t, file+", as server", asServer, want)
		expectError(t, file+", as client", asClient, want)
		if warned := strings.Contains(log.String(), "will refuse"); warned != (want != "") || !strings.Contains(log.String(), want) {
			t.Errorf("%s: the log at start is %s", file, &log)
		}
	}
	for file, want := range map[string]string{
		"dsa.p12": "DSA keys are not", "secp256k1.key": "secp256k1 keys are not", "rsa-512.pem": "512-bit RSA keys are not",
		"bouncy-castle.p12": "",
	} {
		_, err := NewServer(settings(keyStore+unusual+file, storePassword))
		expectError(t, file, err, want)
	}
	asServer, _ := useAtBothEnds(settings(keyStore+unusual+"version-1.pem", keyFile+unusual+"node.key",
		trustStore+unusual+"respelled.der"), "node")
	expectError(t, "an authority whose name is respelled", asServer, "differs in case or string type")
}

func TestADynamicChangeIsCheckedAsInKafka(t *testing.T) {
	ca, other := certify("ca", nil, authority), certify("other", nil, authority)
	both := Pair{Certificate: slices.Concat(ca.Certificate, other.Certificate)}
	node, foreign := certify("node", &ca, named("a")), certify("node", &other, named("a"))
	store := must(NewServer(trusting(node, ca, "client.auth=required")))
	for name, c := range map[string]struct {
		next         Options
		betweenNodes bool
		want         string
	}{
		"renewed":               {trusting(certify("node", &ca, named("b", "a")), both), true, ""},
		"another subject":       {trusting(certify("x", &ca, named("a")), ca), false, "ssl.allow.dn.changes"},
		"allowed subject":       {trusting(certify("x", &ca, named("a")), ca, "allow.dn.changes=true"), true, ""},
		"a lost name":           {trusting(certify("node", &ca, named("b")), ca), false, "ssl.allow.san.changes"},
		"an allowed loss":       {trusting(certify("node", &ca), ca, "allow.san.changes=true"), true, ""},
		"expired":               {trusting(certify("node", &ca, named("a"), expired), ca), false, "expired on"},
		"another type":          {trusting(node, ca, "keystore.type=PKCS11"), false, "PKCS11"},
		"new CA for clients":    {trusting(foreign, other), false, ""},
		"new CA between nodes":  {trusting(foreign, both), true, "other nodes would refuse"},
		"old CA removed early":  {trusting(node, other), true, "would refuse other nodes"},
		"server-only for nodes": {trusting(certify("node", &ca, named("a"), serverOnly), ca), true, "clientAuth"},
	} {
		expectError(t, name, store.CheckChange(c.next.Lookup, c.betweenNodes), c.want)
	}
	untrusting := must(NewServer(trusting(node, Pair{})))
	expectError(t, "a first trust store", untrusting.CheckChange(trusting(node, ca).Lookup, false), "cannot be added")
}

func TestADynamicChangeDoesNotRevealOtherFiles(t *testing.T) {
	dir, ca := t.TempDir(), certify("ca", nil, authority)
	for name, content := range map[string]string{"empty": "", "text": "root:x:0:0"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var log lockedLog
	o := trusting(certify("node", &ca), ca)
	o.Logger = slog.New(slog.NewTextHandler(&log, nil))
	store := must(NewServer(o))
	for _, setting := range []string{"ssl.keystore.location", "ottla.ssl.key.location", "ssl.truststore.location"} {
		for _, name := range []string{"absent", "empty", "text", "text/below", "."} {
			path := filepath.Join(dir, name)
			err := store.CheckChange(func(name string) (string, bool) {
				if name == setting {
					return path, true
				}
				return "", false
			}, false)
			expectError(t, name, err, setting+"="+path+" is not a PEM, PKCS12 or JKS file that the node can read")
		}
	}
	if !strings.Contains(log.String(), "no such file") {
		t.Errorf("the log lacks the cause: %s", &log)
	}
}

func TestOnlyTheFirstReadOfAStoreMayBeFromAPipe(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	must(w.Write(certify("ca", nil, authority).Certificate))
	w.Close()
	piped := func(name string) (string, bool) {
		if name == "ssl.truststore.location" {
			return fmt.Sprint("/dev/fd/", r.Fd()), true
		}
		return "", false
	}
	var log lockedLog
	store, err := NewClient(Options{Lookup: piped, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	if store.Reload(); !strings.Contains(log.String(), "not a regular file") {
		t.Errorf("the pipe was read again: %s", &log)
	}
}
