package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/finding"
	"ottla/internal/queue/push"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/listener"
	"ottla/protocol/sasl"
)

func TestARiskIsReportedOnceTheClusterUsesWhatItAffects(t *testing.T) {
	dir := t.TempDir()
	originOn := func(volume string) *push.Origin {
		return push.NewOrigin(dir, slog.New(slog.DiscardHandler), func(string) string { return volume })
	}
	everything := func(protocol.Resource) bool { return true }
	withDirectory(t, 1, func(d directoryTest) {
		expect := func(f riskFinder, origin *push.Origin, want ...string) {
			d.Helper()
			f.image = d.node.metadata.Image
			found := f.findings(1)
			d.node.queues.Origin = origin
			for _, feature := range d.node.features {
				if feature.Findings != nil {
					found = append(found, feature.Findings(d.deadline(), false, everything)...)
				}
			}
			var kinds []string
			for _, risk := range found {
				kinds = append(kinds, string(risk.Kind))
			}
			if !slices.Equal(kinds, want) {
				d.Errorf("found %q, want %q", kinds, want)
			}
		}
		risky := riskFinder{networkDirs: []string{"/mnt/nfs"}}
		expect(risky, originOn(""), "disk_remote")
		d.check(groupadmin.SetGroupConfigs(d.deadline(), d.kafka, "q", map[string]*string{
			config.PushURL: new("https://a.test"), config.PushSecret: new("whsec_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"),
		}))
		expect(risky, originOn(""), "disk_remote", "secrets_unencrypted", "push_unguarded")
		expect(riskFinder{sealsSecrets: true}, originOn("vol-1"))
	})
}

func TestKerberosIsReportedIfItIsOffOrHasNoTLS(t *testing.T) {
	// One AES key of kafka/h@R.
	const keytab = "\x05\x02\x00\x00\x00\x2c\x00\x02\x00\x01R\x00\x05kafka\x00\x01h" +
		"\x00\x00\x00\x01\x00\x00\x00\x00\x01\x00\x11\x00\x100123456789abcdef"
	path := filepath.Join(t.TempDir(), "keytab")
	write := func(content string) {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	withTLS := listener.Route{Name: "OUT", Protocol: listener.SASLSSL}
	withoutTLS := listener.Route{Name: "OUT", Protocol: listener.SASLPlaintext}
	for i, c := range []struct {
		route                           listener.Route
		mechanism, atStart, later, want string
	}{
		{withTLS, "GSSAPI", keytab, keytab, ""},
		{withTLS, "GSSAPI", keytab, "", "Restore the file"},
		{withTLS, "GSSAPI", "", keytab, "has switched Kerberos off"},
		{withoutTLS, "GSSAPI", keytab, keytab, "without TLS"},
		{withoutTLS, sasl.ScramSHA256, "", "", ""},
	} {
		write(c.atStart)
		logins, err := sasl.NewServer(t.Context(), sasl.Options{
			Listener: "OUT", JavaOptions: "-Djava.security.krb5.conf=/dev/null -Djava.security.krb5.realm=R",
			Lookup: c.route.Lookup(map[string]string{
				"sasl.enabled.mechanisms": c.mechanism,
				"listener.name.out.gssapi.sasl.jaas.config": "com.sun.security.auth.module.Krb5LoginModule required " +
					`useKeyTab=true principal="kafka/h" keyTab="` + path + `";`,
			}),
		})
		if err != nil {
			t.Fatal(err)
		}
		write(c.later)
		f := riskFinder{sealsSecrets: true, listeners: []listener.Listener{{Route: c.route}}, logins: sasl.Servers{logins}}
		risks := finding.List(f.findings(1), "")
		if (risks == nil) != (c.want == "") || (risks != nil && !strings.Contains(risks[0].Message, c.want)) {
			t.Errorf("case %d: found %+v, want %q", i, risks, c.want)
		}
		logins.Close()
	}
}
