package cluster

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/log/checkpoint"
	"ottla/protocol/peer"
)

const allowAllLines = aclLines + "allow.everyone.if.no.acl.found=true|"

// withTwoBrokers is a sole voter, which has the added lines, and two brokers.
func withTwoBrokers(common, added string) map[int]string {
	common = soleVoterLines + common
	return map[int]string{1: common + added, 2: common + brokerOnlyLines, 3: common + brokerOnlyLines}
}

func TestBrokersJoinASoleVoterWithoutASecret(t *testing.T) {
	for name, c := range map[string]struct {
		nodes   map[int]string
		brokers int16
	}{
		"combined":                      {withTwoBrokers(plaintextNodeLines, ""), 3},
		"combined, everyone is allowed": {withTwoBrokers(plaintextNodeLines+allowAllLines, ""), 3},
		"everyone is allowed":           {withTwoBrokers(plaintextNodeLines+allowAllLines, controllerOnlyLines), 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t)
				s.start(c.nodes)
				for id := 3; id > 0; id-- {
					s.stop(id)
				}
				s.start(c.nodes)
				s.transact("10.0.0.2:9092", c.brokers)
			})
		})
	}
}

func TestServerOnlyCertificatesJoinThroughAPlaintextControllerListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		nodes := withTwoBrokers("TLS|listener.security.protocol.map=IN:SSL,CONTROLLER:PLAINTEXT|", "")
		for id := range nodes {
			pair := s.issueServerOnly("node", siteHost(id))
			nodes[id] += "ssl.keystore.key=" + string(pair.Key) + "|ssl.keystore.certificate.chain=" + string(pair.Certificate)
		}
		s.start(nodes)
		s.transact("10.0.0.2:9092", 3, kgo.Dialer(s.dialTLS()))
	})
}

// The stored secrets are those that the releases at ottla.metadata 5 and 6 have generated or were given.
func TestUpgradeAdmitsNoAnonymousNode(t *testing.T) {
	const (
		plaintext = soleVoterLines + plaintextNodeLines
		rollout   = optionalLine + "ottla.cluster.secret=" + siteSecret
	)
	for _, c := range []struct{ stored, lines string }{
		{siteSecret, plaintext},
		{siteSecret, plaintext + controllerOnlyLines},
		{siteSecret, plaintext + anonymousRootLines + rollout},
		{"optional." + siteSecret, plaintext + anonymousRootLines + optionalLine},
		{"optional." + siteSecret, plaintext + allowAllLines},
		{"optional." + siteSecret, soleVoterLines + sslBetweenNodes},
		{siteSecret, soleVoterLines + sslBetweenNodes + rollout},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			s.start(map[int]string{1: c.lines + "|ottla.cluster.secret=" + c.stored})
			s.stop(1)
			s.start(map[int]string{1: c.lines})
			if s.hello("10.0.0.1:9093", "", nil) == nil ||
				s.hello("10.0.0.1:9093", "", s.withCertificate(s.issueServerOnly("node7", siteHost(7)))) == nil {
				t.Errorf("admitted with %q and %s", c.stored, c.lines)
			}
		})
	}
}

// The release at ottla.metadata 6 admits nodes by their credentials only if the secret begins with "optional.".
func TestGeneratedSecretStaysOptionalAfterARollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.start(map[int]string{1: soleVoterLines + sslBetweenNodes + controllerOnlyLines})
		if secret, err := checkpoint.ReadSecret(s.disks[1], "/data"); !strings.HasPrefix(secret, "optional.") {
			t.Errorf("got %q, %v", secret, err)
		}
	})
}

func TestSecretIsAddedToAClusterWithAnAnonymousSuperUser(t *testing.T) {
	const (
		lines  = combinedLines + voterLines + twoPortLines + plaintextNodeLines + anonymousRootLines
		secret = "ottla.cluster.secret=" + siteSecret + "|"
	)
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.start(threeAlike(lines))
		for _, added := range []string{secret + optionalLine, secret} {
			for id := 1; id <= 3; id++ {
				s.stop(id)
				s.start(map[int]string{id: lines + added})
			}
		}
		s.transact("10.0.0.1:9092", 3)
		if s.hello("10.0.0.1:9093", "", nil) == nil {
			t.Error("an anonymous caller acts as a node")
		}
	})
}

func TestBrokersKeepTheirDataWhenTheirOpenSoleVoterReturnsEmpty(t *testing.T) {
	for _, id := range []string{"", "ottla.cluster.id=fixed-id|"} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			nodes := withTwoBrokers(plaintextNodeLines+id, "")
			s.start(nodes)
			s.transact("10.0.0.2:9092", 3)
			s.stop(1)
			original := s.disks[1]
			delete(s.disks, 1)
			s.start(map[int]string{1: nodes[1]})
			time.Sleep(time.Minute)
			r := &kgo.Record{Topic: "new"}
			cl := s.client("10.0.0.1:9092", kgo.AllowAutoTopicCreation(), kgo.RecordDeliveryTimeout(5*time.Second))
			if cl.ProduceSync(t.Context(), r).FirstErr() == nil {
				t.Errorf("%q: the second cluster takes writes", id)
			}
			for node := 2; node <= 3; node++ {
				if _, err := s.disks[node].Stat("/data/" + siteMarker + "-0"); err != nil {
					t.Errorf("%q: node %d: %v", id, node, err)
				}
			}
			s.stop(1)
			s.disks[1] = original
			s.start(map[int]string{1: nodes[1]})
			s.read("10.0.0.2:9092", 3)
		})
	}
}

func TestClusterACLEndsTheConnectionsOfAnonymousNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.start(withTwoBrokers(plaintextNodeLines+allowAllLines, ""))
		acl := kadm.NewACLs().Allow("User:*").AllowHosts("*").Clusters().Operations(kadm.OpDescribe).
			ResourcePatternType(kadm.ACLPatternLiteral)
		admin := kadm.NewClient(s.client("10.0.0.1:9092"))
		if created, err := admin.CreateACLs(t.Context(), acl); err != nil || created[0].Err != nil {
			t.Fatal(err, created)
		}
		time.Sleep(time.Minute)
		if err := s.hello("10.0.0.1:9093", "", nil); !errors.Is(err, peer.ErrNotANode) {
			t.Errorf("a new connection: %v", err)
		}
		described, err := kadm.NewClient(s.client("10.0.0.1:9092")).BrokerMetadata(t.Context())
		if err != nil || len(described.Brokers) != 1 || !strings.Contains(s.logged(), "lacks ClusterAction") {
			t.Errorf("brokers: %v, %v; or the log lacks the cause", described.Brokers, err)
		}
		s.stop(1) // the brokers cannot shut down in order without a controller
		s.start(map[int]string{1: soleVoterLines + plaintextNodeLines + anonymousRootLines})
		time.Sleep(time.Minute)
	})
}
