package node

import (
	"fmt"
	"strings"
	"testing"

	"ottla/protocol/config"
)

func TestListenersAndRoutesOfAFile(t *testing.T) {
	const (
		three  = "controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093 | "
		mapped = "listener.security.protocol.map=IN:SSL,OUT:SASL_SSL,CONTROLLER:SSL | "
	)
	for _, c := range []struct{ listen, lines, want string }{
		{"", "", "PLAINTEXT :9092>, CONTROLLER :9093>?, via PLAINTEXT PLAINTEXT"},
		{"", three, "PLAINTEXT :9092>, CONTROLLER :9093>n1:9093, via PLAINTEXT CONTROLLER"},
		{"", three + "advertised.listeners=PLAINTEXT://n1:9092,CONTROLLER://localhost:9093",
			"PLAINTEXT :9092>n1:9092, CONTROLLER :9093>n1:9093, via PLAINTEXT CONTROLLER"},
		{"", "controller.quorum.voters=1@n1:9092,2@n2:9092", "PLAINTEXT :9092>, CONTROLLER :9093>?, via PLAINTEXT PLAINTEXT"},
		{":1", "", "PLAINTEXT :1>, via PLAINTEXT PLAINTEXT"},
		{":1", three, "PLAINTEXT :1>, CONTROLLER :9093>n1:9093, via PLAINTEXT CONTROLLER"},
		{":1", mapped + "listeners=IN://:9092,CONTROLLER://:9093",
			"IN :1>:1, CONTROLLER :9093>localhost:9093, via IN CONTROLLER"},
		{":1", mapped + "listeners=IN://:9092,OUT://:9094,CONTROLLER://:9093", "remove the flag"},
		{"", mapped + "listeners=CONTROLLER://c:9093,OUT://o:9094,IN://:9092 | security.inter.broker.protocol=SSL",
			"OUT o:9094>o:9094, IN :9092>:9092, CONTROLLER c:9093>localhost:9093, via IN CONTROLLER"},
		{"", mapped + "listeners=IN://:9092,OUT://:9094,CONTROLLER://:9093", "set inter.broker.listener.name"},
		{"", mapped + "listeners=IN://:9092", "listener CONTROLLER uses SSL, but is not in listeners"},
		{"", "listeners=SSL://:9092,CONTROLLER://:9093", `listener "CONTROLLER" has no security protocol`},
	} {
		s, _, err := resolveLogged(Config{Listen: c.listen, Properties: withLines(t, baseProperties, c.lines)})
		got := fmt.Sprint(err)
		if err == nil {
			got = ""
			for _, l := range s.addresses.Listeners {
				got += fmt.Sprintf("%s %s>%s%s, ", l.Name, l.Listen, l.Advertise, map[bool]string{true: "?"}[l.Optional])
			}
			got += "via " + s.addresses.InterBroker.Name + " " + s.addresses.Quorum.Name
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s with --listen %q:\n got %s\nwant %s", c.lines, c.listen, got, c.want)
		}
	}
}

func TestMisspeltSecuritySettingStopsASecuredNode(t *testing.T) {
	const secured = "listeners=PLAINTEXT://:9092,OUT://:9094,CONTROLLER://:9093 | " +
		"listener.security.protocol.map=OUT:SASL_SSL,CONTROLLER:PLAINTEXT,ELSEWHERE:SSL | "
	for name, cause := range map[string]string{
		"ssl.client.auht":                                 "did you mean ssl.client.auth?",
		"sasl.enabled.mechanism":                          "did you mean sasl.enabled.mechanisms?",
		"authoriser.class.name":                           "did you mean authorizer.class.name?",
		"listener.name.out.ssl.truststore.locaton":        "did you mean ssl.truststore.location?",
		"listener.name.out.plain.sasl.jass.config":        "did you mean sasl.jaas.config?",
		"listener.name.outer.ssl.client.auth":             "no listener is called OUTER",
		"listener.name.OUT.ssl.client.auth":               "lower case",
		"listeners.name.out.ssl.client.auth":              "begin with listener.name.",
		"listener.name.out.scram-sha256.sasl.jaas.config": "is not a SASL mechanism",
		"listener.name.elsewhere.ssl.client.auth":         "",
		"listener.name.out.plain.sasl.jaas.config":        "",
		"ssl.keystore.filename":                           "",
		"confluent.metrics.reporter.ssl.key.password":     "",
	} {
		const enabled = "listener.name.out.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256 | "
		lines := secured + name + "=hunter2"
		if strings.HasSuffix(name, ".config") {
			lines = enabled + lines
		}
		_, _, err := resolveLogged(Config{Properties: withLines(t, baseProperties, lines)})
		if text := fmt.Sprint(err); (err == nil) != (cause == "") || !strings.Contains(text, cause) ||
			strings.Contains(text, "hunter2") || strings.Contains(text, "\n") {
			t.Errorf("%s: got %v, want %q", name, err, cause)
		}
	}
	lines := secured + "authorizer.class=" + config.StandardAuthorizer
	if _, _, err := resolveLogged(Config{Properties: withLines(t, baseProperties, lines)}); err == nil {
		t.Error("a secured node starts without the authorizer that an unknown name asks for")
	}
}

func TestMisspeltSecuritySettingIsNamedOnAnOpenNode(t *testing.T) {
	for line, meant := range map[string]string{
		"authoriser.class.name=x":                         "authorizer.class.name",
		"authorizer.class=" + config.StandardAuthorizer:   "authorizer.class.name",
		"listeners.security.protocol.map=PLAINTEXT:SSL":   "listener.security.protocol.map",
		"security.protocol.map=PLAINTEXT:SSL":             "listener.security.protocol.map",
		"listener.map=PLAINTEXT:SSL,CONTROLLER:PLAINTEXT": "listener.security.protocol.map",
		"ottla.cluster.secert=hunter2":                    "ottla.cluster.secret",
	} {
		_, log, err := resolveLogged(Config{Properties: withLines(t, baseProperties, line)})
		if err != nil || strings.Count(log, "did you mean "+meant+"?") != 1 || strings.Contains(log, "hunter2") ||
			!strings.Contains(log, "the node runs without encryption, logins or ACLs") {
			t.Errorf("%s: %v\n%s", line, err, log)
		}
	}
}

func TestResolvedValuesAreUsedButNeverShown(t *testing.T) {
	t.Setenv("VALUE", "hunter2")
	s, log, err := resolveLogged(Config{Properties: withLines(t, "log.dirs=/${env:VALUE}", "ssl.key.password=${env:UNSET}")})
	if err != nil || s.dirs[0] != "/hunter2" || !strings.Contains(log, "cannot resolve ${env:UNSET}") {
		t.Errorf("got %v\n%s", err, log)
	}
	for lines, want := range map[string]string{
		"num.partitions=${env:VALUE}":                           `num.partitions="${env:VALUE}"`,
		"listeners=${env:VALUE}://:9092":                        `listeners="${env:VALUE}://:9092"`,
		"log.dirs=${env:UNSET}":                                 "log.dirs: cannot resolve",
		"listeners=SSL://:9092 | ssl.key.password=${env:UNSET}": "ssl.key.password: cannot resolve",
	} {
		_, _, err := resolveLogged(Config{Properties: withLines(t, "", lines)})
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(strings.ToLower(text), "hunter2") {
			t.Errorf("%s: got %v", lines, err)
		}
	}
}
