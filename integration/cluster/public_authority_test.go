//go:build linux

package cluster

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
)

// A node without a secret or a trust store trusts the system's authorities, from which anyone can get a
// certificate. Its subject must count for nothing.
func TestAPublicCertificateIsANodeOnlyWhereAnonymousHasClusterAction(t *testing.T) {
	// A process reads the system's authorities only once, so the test needs its own.
	const inChild = "TEST_WITH_OWN_AUTHORITIES"
	if os.Getenv(inChild) == "" {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), inChild+"=1")
		if output, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, output)
		}
		return
	}
	const common = soleVoterLines + sslBetweenNodes + "ssl.truststore.certificates=|" +
		"listeners=IN://{host}:9092,CONTROLLER://{host}:9093,OUT://{host}:9094|"
	synctest.Test(t, func(t *testing.T) {
		public := newSite(t)
		t.Setenv("SSL_CERT_FILE", replaceFile(t, filepath.Join(t.TempDir(), "roots"), public.ca.Certificate))
		for lines, ports := range map[string]string{
			"":                                     "9092 9093",
			anonymousRootLines:                     "9092 9093",
			allowAllLines:                          "9092 9093",
			aclLines + "super.users=User:CN=node1": "",
			"ottla.cluster.secret=" + siteSecret:   "",
			plainLines + "listener.security.protocol.map=IN:SSL,CONTROLLER:SASL_PLAINTEXT,OUT:SSL": "",
		} {
			s := newSite(t)
			s.start(map[int]string{1: common + lines})
			for _, port := range []string{"9093", "9092", "9094"} {
				address := "10.0.0.1:" + port
				err := s.hello(address, "", s.withCertificate(public.issue("node1", siteHost(1))))
				if want := strings.Contains(ports, port); (err == nil) != want {
					t.Errorf("%q, port %s: got %v, want admitted: %t", lines, port, err, want)
				}
				if s.hello(address, "", s.withCertificate(newSite(t).issue("node1", siteHost(1)))) == nil {
					t.Errorf("%q, port %s: admitted with an unknown authority", lines, port)
				}
			}
			s.stop(1)
		}
	})
}
