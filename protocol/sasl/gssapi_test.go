package sasl

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

func TestKerberosIsServedOnlyIfAllItsSettingsCanBeFollowed(t *testing.T) {
	const (
		rules = "sasl.kerberos.principal.to.local.rules="
		entry = "gssapi.sasl.jaas.config=" + kerberosModule + " required "
		// One AES key of kafka/h@R.
		keytab = "\x05\x02\x00\x00\x00\x2c\x00\x02\x00\x01R\x00\x05kafka\x00\x01h" +
			"\x00\x00\x00\x01\x00\x00\x00\x00\x01\x00\x11\x00\x100123456789abcdef"
	)
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "keytab"), keytab)
	java := fmt.Sprintf("-Ddir=%s -Djava.security.krb5.conf=%s -Djava.security.auth.login.config=%s ", dir,
		writeFile(t, filepath.Join(dir, "krb5.conf"), "[libdefaults]\ndefault_realm = R"),
		writeFile(t, filepath.Join(dir, "jaas.conf"),
			"KafkaServer {"+kerberosModule+` required useKeyTab=true keyTab="${dir}/keytab" principal="kafka/h";};`))
	for change, want := range map[string]string{
		"sasl.kerberos.service.name=kafka":                  "admitting clients",
		"sasl.kerberos.service.name=web":                    "but the principal is kafka/h@R",
		"-Djava.security.krb5.realm=S":                      "no AES key of kafka/h@S",
		"-Djava.security.krb5.conf=/dev/null":               "no default realm",
		"-Ddir=/nonexistent":                                "cannot read the keytab",
		rules + "RULE:x":                                    "expected DEFAULT",
		"listener.name.out.gssapi." + rules + "RULE:[1:$1]": "take gssapi out",
		"gssapi." + handlerSetting + "=x.Check":             "names the class x.Check",
		entry + "useTicketCache=true;":                      "has no keytab",
	} {
		o, log := logged(optionsOf(change))
		o.JavaOptions = java + change
		served := len(serverOf(t, o).Mechanisms()) > 0
		if served != (want == "admitting clients") || !strings.Contains(log.String(), want) {
			t.Errorf("%s: served is %v, want %q in:\n%s", change, served, want, log)
		}
	}
}
