package cluster

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/log/checkpoint"
	"ottla/protocol/listener/certs"
)

// issueServerOnly is issue with the extended key usage serverAuth alone.
func (s *site) issueServerOnly(name, host string) certs.Pair {
	pair := s.issue(name, host)
	key, err := pair.TLS()
	ca, caErr := s.ca.TLS()
	if err != nil || caErr != nil {
		s.t.Fatal(err, caErr)
	}
	key.Leaf.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	der, err := x509.CreateCertificate(rand.Reader, key.Leaf, ca.Leaf, key.Leaf.PublicKey, ca.PrivateKey)
	if err != nil {
		s.t.Fatal(err)
	}
	pair.Certificate = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	return pair
}

const sslBetweenNodes = "TLS|listener.security.protocol.map=IN:SSL,CONTROLLER:SSL,OUT:SSL|"

func TestNodesWithServerOnlyCertificatesFormACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		lines := threeAlike(combinedLines + voterLines + twoPortLines + sslBetweenNodes)
		for id := range lines {
			pair := s.issueServerOnly(fmt.Sprint("node", id), siteHost(id))
			lines[id] += fmt.Sprintf("ssl.keystore.key=%s|ssl.keystore.certificate.chain=%s", pair.Key, pair.Certificate)
		}
		s.start(lines)
		s.transact("10.0.0.1:9092", 3, kgo.Dialer(s.dialTLS()))
	})
}

func TestAServerOnlyCertificateHasOnlyTheRightsOfAnonymous(t *testing.T) {
	const common = soleVoterLines + sslBetweenNodes +
		"listeners=IN://{host}:9092,CONTROLLER://{host}:9093,OUT://{host}:9094|"
	for lines, admitted := range map[string]bool{
		"":                                      true,
		"ssl.client.auth=required":              false,
		"ssl.client.auth=requested":             false,
		aclLines + "super.users=User:CN=admin":  false,
		aclLines + "super.users=User:ANONYMOUS": true,
		aclLines + "allow.everyone.if.no.acl.found=true": true,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			s.start(map[int]string{1: common + lines})
			caller := s.withCertificate(s.issueServerOnly("admin", siteHost(7)))
			if err := s.hello("10.0.0.1:9093", "", caller); (err == nil) != admitted {
				t.Errorf("%q: got %v, want admitted: %t", lines, err, admitted)
			}
			if s.hello("10.0.0.1:9094", "", caller) == nil {
				t.Errorf("%q: admitted on a listener for clients", lines)
			}
			if s.hello("10.0.0.1:9093", "", s.withCertificate(newSite(t).issueServerOnly("admin", siteHost(7)))) == nil {
				t.Errorf("%q: admitted with another authority", lines)
			}
		})
	}
}

func TestAServerOnlyCertificateDoesNotBypassTheControllerListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.start(map[int]string{1: soleVoterLines + sslBetweenNodes + "listener.name.controller.ssl.client.auth=required"})
		if s.hello("10.0.0.1:9092", "", s.withCertificate(s.issueServerOnly("node7", siteHost(7)))) == nil {
			t.Error("admitted on the inter-broker listener")
		}
	})
}

// renewal is a node whose listener OUT has a key store file that dynamic configs replace.
type renewal struct {
	*site
	dir, lines string
}

const outPrefix = "listener.name.out.ssl."

func startRenewal(t *testing.T) *renewal {
	r := &renewal{site: newSite(t), dir: t.TempDir()}
	r.lines = "listeners=IN://{host}:9092,OUT://{host}:9094|inter.broker.listener.name=IN|" +
		"ssl.allow.san.changes=true|" +
		"listener.security.protocol.map=IN:PLAINTEXT,OUT:SSL|ssl.keystore.location=" + r.write("static", "node") +
		"|ssl.truststore.location=" + replaceFile(t, filepath.Join(r.dir, "ca"), r.ca.Certificate)
	r.restart()
	return r
}

func (r *renewal) restart() {
	r.stop(1)
	r.start(map[int]string{1: r.lines})
}

// write makes a key store whose certificate has the file's name as its last DNS name.
func (r *renewal) write(file, subject string) string {
	return replaceFile(r.t, filepath.Join(r.dir, file), r.issue(subject, siteHost(1), "static", file).KeyStore())
}

func (r *renewal) remove(file string) {
	if err := os.Remove(filepath.Join(r.dir, file)); err != nil {
		r.t.Fatal(err)
	}
}

// alter returns the error message. A pair without a value deletes the config.
func (r *renewal) alter(brokers []int32, pairs ...string) string {
	var changes []kadm.AlterConfig
	for _, pair := range pairs {
		name, value, set := strings.Cut(pair, "=")
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
		if !set {
			changes[len(changes)-1].Op = kadm.DeleteConfig
		}
	}
	cl := r.client("10.0.0.1:9092")
	defer cl.Close()
	altered, err := kadm.NewClient(cl).AlterBrokerConfigs(r.t.Context(), changes, brokers...)
	if err != nil {
		r.t.Fatal(err)
	}
	return altered[0].ErrMessage
}

func (r *renewal) set(pairs ...string) {
	r.t.Helper()
	if refusal := r.alter([]int32{1}, pairs...); refusal != "" {
		r.t.Fatal(refusal)
	}
}

func (r *renewal) expectServed(file string) {
	r.t.Helper()
	synctest.Wait()
	nc, err := r.dialTLS()(r.t.Context(), "tcp", "10.0.0.1:9094")
	if err != nil {
		r.t.Fatal(err)
	}
	defer nc.Close()
	if err := nc.(*tls.Conn).Handshake(); err != nil {
		r.t.Fatal(err)
	}
	if names := nc.(*tls.Conn).ConnectionState().PeerCertificates[0].DNSNames; names[len(names)-1] != file {
		r.t.Fatalf("the node serves %q, want %s", names, file)
	}
}

func TestAKeyStoreIsRenewedThroughDynamicConfigs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRenewal(t)
		const location, password = outPrefix + "keystore.location", "conspicuous-password"
		r.set(location+"="+r.write("renewed", "node"), outPrefix+"keystore.password="+password)
		r.expectServed("renewed")

		describe := kmsg.NewPtrDescribeConfigsRequest()
		describe.IncludeSynonyms = true
		describe.Resources = []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"},
		}
		described := string(askSeed[*kmsg.DescribeConfigsResponse](t, r.client("10.0.0.1:9092"), describe).AppendTo(nil))
		if !strings.Contains(described, outPrefix+"keystore.password") || !strings.Contains(described, "/renewed") {
			t.Error("DescribeConfigs leaves out the listener's configs")
		}
		if strings.Contains(described+r.logged(), password) || strings.Contains(r.logged(), "no effect") {
			t.Error("the password is shown, or the change is reported to have no effect")
		}

		r.remove("static")
		r.restart()
		r.expectServed("renewed")
		if r.alter([]int32{1}, location) == "" {
			t.Error("the config was deleted, although the static file is gone")
		}
		r.write("static", "node")
		r.remove("renewed")
		r.restart()
		r.expectServed("static")
		r.write("renewed", "node")
		time.Sleep(5 * time.Second)
		r.expectServed("renewed")

		replaced, err := kadm.NewClient(r.client("10.0.0.1:9092")).AlterBrokerConfigsState(t.Context(), nil, 1)
		if err != nil || replaced[0].Err != nil {
			t.Fatal(err, replaced)
		}
		r.expectServed("static")
		if _, err := r.disks[1].Stat("/data/ottla.tls-configs"); err == nil {
			t.Error("the copy of the configs outlives them")
		}
	})
}

func TestDynamicStoresOutliveALostClusterSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRenewal(t)
		r.set(outPrefix + "keystore.password=only-copy")
		synctest.Wait()
		r.stop(1)
		if err := r.disks[1].Remove("/data/cluster.secret"); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			config := r.config(1, r.lines)
			config.Secret = "another secret of the cluster"
			n, err := ottla.Start(t.Context(), config)
			if err != nil {
				t.Fatal(err)
			}
			r.expectServed("static")
			closeNode(t, n)
		}
		saved, _, err := checkpoint.ReadTLSConfigs(r.disks[1], "/data")
		if got := saved[outPrefix+"keystore.password"]; err != nil || got != "only-copy" {
			t.Errorf("the node's copy has the password %q (%v)", got, err)
		}
		if !strings.Contains(r.logged(), "encrypted with another cluster secret") {
			t.Error("the operator is not told")
		}
	})
}

func TestUnusableDynamicStoresAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRenewal(t)
		good := "keystore.location=" + r.write("good", "node")
		for change, want := range map[string]string{
			outPrefix + "keystore.location=" + r.write("other", "other"): "distinguished name",
			outPrefix + "truststore.location=" + r.dir + "/absent":       "that the node can read",
			outPrefix + "client.auth=required":                           "cannot be changed dynamically",
			"listener.name.in.ssl." + good:                               "no TLS listener",
			"ssl." + good:                                                "only for one listener",
		} {
			if got := r.alter([]int32{1}, change); !strings.Contains(got, want) {
				t.Errorf("%s: got %q, want %q", change, got, want)
			}
		}
		if got := r.alter(nil, outPrefix+good); !strings.Contains(got, "broker id must be specified") {
			t.Errorf("for all brokers: got %q", got)
		}
		r.expectServed("static")

		r.set(outPrefix + "truststore.location=" + replaceFile(t, r.dir+"/narrower", r.ca.Certificate))
		synctest.Wait()
		r.stop(1)
		r.remove("narrower")
		if err := r.refusal(r.config(1, r.lines)); !strings.Contains(err.Error(), "ottla.tls-configs") {
			t.Errorf("a start without the dynamic trust store: %v", err)
		}
	})
}

// described returns the value that DescribeConfigs gives, or "" if it lists none.
func (r *renewal) described(name string) string {
	cl := r.client("10.0.0.1:9092")
	defer cl.Close()
	resources, err := kadm.NewClient(cl).DescribeBrokerConfigs(r.t.Context(), 1)
	if err != nil || resources[0].Err != nil {
		r.t.Fatal(err, resources)
	}
	for _, c := range resources[0].Configs {
		if c.Key == name {
			return c.MaybeValue()
		}
	}
	return ""
}

// An earlier release stores such configs without applying them, and so without writing the file.
func TestAStoreConfigThatTheNodeHasNotAcceptedStaysWithoutEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRenewal(t)
		const location = outPrefix + "keystore.location"
		stale := r.write("stale", "node")
		r.set(location + "=" + stale)
		r.expectServed("stale")
		r.stop(1)
		if err := r.disks[1].RemoveAll("/data/ottla.tls-configs"); err != nil {
			t.Fatal(err)
		}
		r.restart()
		r.expectServed("static")
		if !strings.Contains(r.logged(), location+" has no effect, because an earlier release has stored it") {
			t.Error("the operator is not told")
		}
		if got := r.described(location); got != "" {
			t.Errorf("%s is described as if it were in force", got)
		}

		validated, err := kadm.NewClient(r.client("10.0.0.1:9092")).ValidateAlterBrokerConfigs(t.Context(),
			[]kadm.AlterConfig{{Name: location, Value: &stale}}, 1)
		if err != nil || validated[0].Err != nil {
			t.Fatal(err, validated)
		}
		r.set(outPrefix + "keystore.type=PEM")
		r.restart()
		r.expectServed("static")

		r.set(location + "=" + stale)
		r.expectServed("stale")
		r.restart()
		r.expectServed("stale")
		if got := r.described(location); got != stale {
			t.Errorf("the config in force is described as %q", got)
		}
	})
}

func TestANodeThatReturnsEmptyWarnsOfTheStoreConfigsThatItApplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const warning = "keystore.location overrides the properties of this node"
		r := startRenewal(t)
		r.stop(1)
		clear(r.disks)
		nodes := withTwoBrokers(plaintextNodeLines, "")
		nodes[2] += "listeners=IN://{host}:9092,OUT://{host}:9094|ssl.keystore.location=" + r.write("static", "node") +
			"|listener.security.protocol.map=IN:PLAINTEXT,CONTROLLER:PLAINTEXT,OUT:SSL|ssl.allow.san.changes=true"
		r.start(nodes)
		if refusal := r.alter([]int32{2}, outPrefix+"keystore.location="+r.write("new", "node")); refusal != "" {
			t.Fatal(refusal)
		}
		r.stop(2)
		if strings.Contains(r.logged(), warning) {
			t.Error("a change that the node has checked causes the warning")
		}
		delete(r.disks, 2)
		r.start(map[int]string{2: nodes[2]})
		synctest.Wait()
		if !strings.Contains(r.logged(), warning) {
			t.Error("the operator is not told")
		}
	})
}

func TestAClusterRestartsWithStoresThatWereRenewedBetweenNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, dir := newSite(t), t.TempDir()
		write := func(file string, id int) string {
			pair := s.issue(fmt.Sprint("node", id), siteHost(id))
			return replaceFile(t, filepath.Join(dir, fmt.Sprint(file, id)), pair.KeyStore())
		}
		lines := threeAlike(combinedLines + voterLines + twoPortLines + "ssl.client.auth=required|" +
			"listener.security.protocol.map=IN:SSL,CONTROLLER:SSL|ssl.truststore.location=" +
			replaceFile(t, filepath.Join(dir, "ca"), s.ca.Certificate))
		for id := range lines {
			lines[id] += "|ssl.keystore.location=" + write("static", id)
		}
		s.start(lines)
		secure := kgo.Dialer(s.dialTLS(s.issue("admin")))
		admin := s.client("10.0.0.1:9092", secure)
		for id := range lines {
			renewed := write("renewed", id)
			altered, err := kadm.NewClient(admin).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{
				{Name: "listener.name.in.ssl.keystore.location", Value: &renewed},
				{Name: "listener.name.controller.ssl.keystore.location", Value: &renewed},
			}, int32(id))
			if err != nil || altered[0].Err != nil {
				t.Fatal(err, altered)
			}
		}
		admin.Close()
		for id := range lines {
			s.stop(id)
			if err := os.Remove(filepath.Join(dir, fmt.Sprint("static", id))); err != nil {
				t.Fatal(err)
			}
		}
		s.start(lines)
		s.transact("10.0.0.1:9092", 3, secure)
	})
}
