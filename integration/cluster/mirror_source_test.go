package cluster

import (
	"crypto/x509/pkix"
	"fmt"
	"maps"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"ottla"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol/listener/certs"
)

func TestMirrorNamesWhyItCannotLogIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSurveyRig(t, "", "")
		for _, c := range []struct{ port, name, value, want string }{
			{"9094", "sasl.password", "hunter3", "rejected the login"},
			{"9094", "sasl.mechanism", "SCRAM-SHA-256", "does not enable this sasl.mechanism"},
			{"9094", "security.protocol", "PLAINTEXT", "needs TLS or a login"},
			{"9094", "security.protocol", "SASL_SSL", "does not use TLS"},
			{"9092", "sasl.mechanism", "PLAIN", "does not use SASL"},
			{"9099", "sasl.mechanism", "PLAIN", "Cannot reach the source at " + r.source.host(0) + ":9099"},
		} {
			req := r.creation(state.Settings{})
			req.Source.Brokers[0], req.Source.Properties[c.name] = net.JoinHostPort(r.source.host(0), c.port), c.value
			r.expectRefused(req, c.want)
		}
	})
}

func TestMirrorPassesOverASilentAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := surveyRig{newMirrorRig(t, 2, 1)}
		req := r.mirrorRig.creation(state.Settings{})
		r.target.network.Cut(r.source.host(0), r.target.host(0))
		r.expectRefused(req, "Broker 1 of the source: cannot reach")
		r.setReachable(false)
		start := time.Now()
		r.expectRefused(req, "Cannot reach the source at")
		if took := time.Since(start); took > 10*time.Second { // by the bubble's clock
			t.Errorf("the refusal took %v", took)
		}
	})
}

func TestMirrorPassesOverTwoSilentAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 1)
		req := r.creation(state.Settings{})
		for _, host := range []string{r.source.host(1), r.source.host(2)} {
			r.target.network.Cut(host, r.target.host(0))
			req.Source.Brokers = append([]string{host + ":9092"}, req.Source.Brokers...)
		}
		r.source.createTopic("t", 1)
		r.must(req)
		r.await("the topic", func(m api.Mirror) bool { return len(m.Topics) == 1 && m.CaughtUp })
	})
}

func TestMirrorNamesFaultsOfTLSAndAdvertisedAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		authority, err := certs.NewAuthority("ca", time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		stores := map[string]string{"ssl.truststore.certificates": string(authority.Certificate)}
		r := surveyRig{newMirrorRig(t, 1, 1, func(r *mirrorRig) {
			host := r.source.host(0)
			pair, err := authority.Issue(certs.Request{Subject: pkix.Name{CommonName: "node"}, Hosts: []string{host}})
			if err != nil {
				t.Fatal(err)
			}
			stores["ssl.keystore.key"], stores["ssl.keystore.certificate.chain"] = string(pair.Key), string(pair.Certificate)
			r.source.configure = func(c *ottla.Config) {
				const listeners = "PLAINTEXT://%[1]s:9092,SSL://%[1]s:9094,LOST://%[1]s:%d,ASTRAY://%s"
				c.Listen, c.Properties = "", map[string]string{
					"listeners":                      fmt.Sprintf(listeners, host, 9095, host+":9096"),
					"advertised.listeners":           fmt.Sprintf(listeners, host, 9099, r.target.address(0)),
					"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,LOST:PLAINTEXT,ASTRAY:PLAINTEXT",
					"ssl.client.auth":                "required",
				}
				maps.Copy(c.Properties, stores)
			}
		})}
		stores["security.protocol"] = "SSL"
		// Port 9092 hangs up during the handshake, as a proxy does whose broker is down. The other address is used.
		either := r.creation(state.Settings{})
		either.DryRun, either.Source.Properties = true, stores
		either.Source.Brokers = []string{r.source.host(0) + ":9092", r.source.host(0) + ":9094"}
		for range 10 { // the client begins with a random address
			r.must(either)
		}
		for _, c := range []struct {
			port          string
			without, want []string
		}{
			{"9094", []string{"security.protocol"}, []string{"needs TLS"}},
			{"9094", []string{"ssl.truststore.certificates"}, []string{"not signed by a trusted authority"}},
			{"9094", []string{"ssl.keystore.key", "ssl.keystore.certificate.chain"}, []string{"client certificate"}},
			{"9095", []string{"security.protocol"}, []string{":9099, which the source advertises"}},
			{"9096", []string{"security.protocol"}, []string{"leads to another cluster"}},
			{"9094", nil, nil},
		} {
			req := r.creation(state.Settings{})
			req.Source.Brokers[0], req.Source.Properties = net.JoinHostPort(r.source.host(0), c.port), maps.Clone(stores)
			for _, name := range c.without {
				delete(req.Source.Properties, name)
			}
			r.expectRefused(req, c.want...)
		}
	})
}
