//go:build deploy && linux

package deploy

import (
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/protocol/listener/certs"
)

const adminPassword = `two "words", [a=b]; $x\`

var adminLogin = kgo.SASL(scram.Auth{User: "admin", Pass: adminPassword}.AsSha512Mechanism())

// createCertificate creates a secret with ca.crt and one without. It returns the configuration of a client that
// connects to the first host.
func (r *release) createCertificate(secret string, hosts ...string) *tls.Config {
	authority, err := certs.NewAuthority(secret, 90*24*time.Hour)
	noError(r.t, err)
	pair, err := authority.Issue(certs.Request{Subject: pkix.Name{CommonName: "ottla"}, Hosts: hosts})
	noError(r.t, err)
	data := map[string]string{"tls.crt": string(pair.Certificate), "tls.key": string(pair.Key)}
	r.createSecret(secret+"-without-authority", data)
	data["ca.crt"] = string(authority.Certificate)
	r.createSecret(secret, data)
	return &tls.Config{RootCAs: authority.Pool(), ServerName: hosts[0]}
}

func (r *release) tlsDialer(config *tls.Config) kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := r.dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return tls.Client(conn, config), nil
	})
}

func testSecured(r *release) {
	domain := r.namespace + ".svc.cluster.local"
	names := []string{"ottla." + domain, "*.ottla-nodes." + domain}
	r.createCertificate("inner", names...)
	forClients := r.createCertificate("client", names...)
	forOutside := r.createCertificate("outer", nodeAddress)
	r.createSecret("shared", map[string]string{"secret": "a \"quoted\" secret from a file\\\n"})
	r.createSecret("admin", map[string]string{"password": adminPassword})
	r.createSecret("passwords", map[string]string{"PROMETHEUS_PASSWORD": "scraper"})
	const secured = "clusterSecret=shared,sasl.secret=admin,tls.secret=inner-without-authority,"
	const values = secured + "external.enabled=true,external.bootstrap.enabled=true," +
		"tls.listeners.external.secret=outer-without-authority,console.ingress.host=console.example.org," +
		"networkPolicy.enabled=true,networkPolicy.http[0].ipBlock.cidr=10.200.0.0/24,"
	wantText(r.t, r.upgrade(values, "-f", "testdata/provision.yaml"), "the IP address of each Kubernetes node")
	r.wantCluster(3)
	wantText(r.t, r.shell(0, "ottla export"), "orders", "prometheus")
	w := r.startWorkload(kgo.SeedBrokers(nodeAddress+":31089"), adminLogin, r.tlsDialer(forOutside))
	for _, port := range []string{"9092", "9093", "9094"} {
		script := `unset OTTLA_CLIENT_USER OTTLA_CLIENT_PASSWORD; ottla topic list -b ${OTTLA_BROKERS%:*}:$0`
		if out, err := r.try("kubectl", "exec", pod(0), "--", "sh", "-c", script, port); err == nil {
			r.t.Errorf("port %s serves a client without a login: %s", port, out)
		}
	}

	r.step("mistakes")
	r.wantRefusal(secured+"clusterSecret=", "Give clusterSecret the value that it had")
	r.createSecret("other", map[string]string{"secret": "the secret of another cluster"})
	r.wantRefusal(secured+"clusterSecret=other", "could not join them")
	r.wantRefusal(secured+"tls.secret=typo", "typo of tls.secret does not exist")
	r.createCertificate("narrow", "ottla-0.ottla-nodes."+domain)
	r.wantRefusal(secured+"tls.secret=narrow", "does not fit pod 1")
	r.wantRefusal(secured+"provision.topics[0].name=new,provision.topics[0].partitons=1", "provision.yaml:3", "partitons")
	r.wantRefusal(secured+"sasl.secret=", "cannot be added or left out")

	r.step("other certificates")
	r.upgrade(values + "tls.secret=inner,tls.listeners.client.secret=client,external.hostPattern=" + nodeAddress)
	r.wantCluster(3)
	w.check()
	exercise(r.t, "inside", 3, kgo.SeedBrokers(names[0]+":9092"), adminLogin, r.tlsDialer(forClients))
	authority := r.kubectl("get", "secret/inner", "-o", `go-template={{index .data "ca.crt" | base64decode}}`)
	wantText(r.t, r.shell(0, "cat /etc/kafka/secrets/ca.crt"), authority)
	for id := range 3 {
		if log := r.kubectl("logs", pod(id)); strings.Contains(log, "login_failed") {
			r.t.Errorf("a restart has logged a failed login:\n%s", log)
		}
	}
}
