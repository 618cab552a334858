package node

import (
	"cmp"
	"crypto/x509/pkix"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"ottla/log/vfs"
	"ottla/protocol/listener/certs"
	"ottla/protocol/sasl"
)

const saslListener = "listeners=SASL_PLAINTEXT://127.0.0.1:0 | inter.broker.listener.name=SASL_PLAINTEXT"

func TestCheckAgreesWithStart(t *testing.T) {
	for lines, want := range map[string]string{
		"log.retention.hours=24":             "",
		"ottla.registry.address=127.0.0.1:0": "",
		"ottla.registry.address=127.0.0.1":   "missing port",
		"log.retention.hours=1day":           "log.retention.hours",
		"node.id=1 | broker.id=2":            "broker.id",
		"process.roles=broker":               "controller",
		"listeners=ODD://127.0.0.1:0":        "ODD",
		"num.partitions=${env:NOT_SET}":      "num.partitions",
		"authorizer.class.name=my.Own":       "authorizer.class.name",
		"ottla.cluster.secret=short":         "secret",
		"ottla.storage.url=ftp://x":          "ottla.storage.url",
		"ottla.http.security=on":             "nobody could log in",
		"ottla.console.registry.token=x":     "ottla.console.registry.url",
		"ottla.iceberg.catalog.token=x":      "ottla.iceberg.catalog.url",
		sasl.InitialUsersSetting + "=x":      sasl.InitialUsersSetting,

		"listeners=SSL://127.0.0.1:0 | inter.broker.listener.name=SSL | ssl.keystore.location=absent": "absent",

		saslListener + " | sasl.enabled.mechanisms=PLAIN | sasl.mechanism.inter.broker.protocol=PLAIN | " +
			"listener.name.sasl_plaintext.plain.sasl.jaas.config=x": "jaas",
	} {
		c := quietly(Config{FS: vfs.NewMem(), HTTP: "127.0.0.1:0", Properties: withLines(t, "", lines)})
		checked := Check(t.Context(), c, false)
		n, started := Start(t.Context(), c)
		if started == nil {
			mustClose(t, n)
		}
		if !failsWith(checked, want) || !failsWith(started, want) {
			t.Errorf("%s: want %q\ncheck: %v\nstart: %v", lines, want, checked, started)
		}
	}
}

// failsWith reports whether err has the text want, or is nil if want is empty.
func failsWith(err error, want string) bool {
	return (err == nil) == (want == "") && strings.Contains(fmt.Sprint(err), want)
}

func TestCheckUsesNoPortNetworkOrDirectory(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a request") }))
	defer other.Close()
	dir, taken := t.TempDir(), other.Listener.Addr().String()
	c := quietly(Config{Data: dir, HTTP: taken, Storage: "s3://bucket/p", Properties: withLines(t, "", saslListener+
		" | sasl.enabled.mechanisms=OAUTHBEARER | sasl.mechanism.inter.broker.protocol=OAUTHBEARER"+
		" | sasl.oauthbearer.expected.audience=a | sasl.oauthbearer.expected.issuer=i"+
		" | sasl.oauthbearer.jwks.endpoint.url="+other.URL+" | ottla.storage.endpoint="+other.URL+
		" | ottla.storage.region=us-east-1 | ottla.storage.access.key=a | ottla.storage.secret.key=b")})
	if err := Check(t.Context(), c, false); err != nil {
		t.Error(err)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("the directory has %v: %v", files, err)
	}
	if err := Check(t.Context(), quietly(Config{HTTP: taken, Listen: taken}), false); !failsWith(err, "twice") {
		t.Errorf("one port for two servers: %v", err)
	}
}

func TestCheckRefusesACertificateThatOtherNodesWould(t *testing.T) {
	ours, err := certs.NewAuthority("ours", time.Hour)
	foreign, foreignErr := certs.NewAuthority("foreign", time.Hour)
	if err := cmp.Or(err, foreignErr); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		issuer     *certs.Authority
		host, want string
	}{{ours, "localhost", ""}, {ours, "other.test", "would refuse"}, {foreign, "localhost", "would refuse"}} {
		pair, err := c.issuer.Issue(certs.Request{Subject: pkix.Name{CommonName: "n"}, Hosts: []string{c.host}})
		if err != nil {
			t.Fatal(err)
		}
		properties := withLines(t, "", "listeners=SSL://127.0.0.1:0 | advertised.listeners=SSL://localhost:9092 | "+
			"inter.broker.listener.name=SSL | ssl.keystore.type=PEM | ssl.truststore.type=PEM")
		properties["ssl.keystore.key"] = string(pair.Key)
		properties["ssl.keystore.certificate.chain"] = string(pair.Certificate)
		properties["ssl.truststore.certificates"] = string(ours.Certificate)
		node := Config{Join: []string{"localhost:9092"}, Secret: strings.Repeat("s", 32), Properties: properties}
		if err := Check(t.Context(), quietly(node), false); !failsWith(err, c.want) {
			t.Errorf("%s: got %v, want %q", c.host, err, c.want)
		}
	}
}

func TestCheckRefusesNamesThatAreNoBrokerSettings(t *testing.T) {
	for name, refused := range map[string]bool{
		"log.retention.huors": true, "retention.ms": true,
		"num.io.threads": false, "inter.broker.protocol.version": false, "app.password": false,
	} {
		err := Check(t.Context(), Config{Data: "/data", Properties: map[string]string{name: "1"}}, false)
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
