package cluster

import (
	"strings"
	"testing"
	"testing/synctest"
)

const (
	plaintextNodeLines  = "listener.security.protocol.map=IN:PLAINTEXT,CONTROLLER:PLAINTEXT,OUT:SSL|"
	anonymousRootLines  = aclLines + "super.users=User:ANONYMOUS|"
	controllerOnlyLines = "process.roles=controller|listeners=CONTROLLER://{host}:9093|"
	brokerOnlyLines     = "process.roles=broker|listeners=IN://{host}:9092|"
)

func TestClusterThatTrustsAnonymousCallersNeedsNoSecret(t *testing.T) {
	const (
		three   = combinedLines + voterLines + twoPortLines
		outside = "TLS|listeners=IN://{host}:9092,CONTROLLER://{host}:9093,OUT://{host}:9094|"
		logins  = plainLines + "listener.security.protocol.map=IN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT|"
	)
	alike := func(lines string) map[int]string { return map[int]string{1: lines, 2: lines, 3: lines} }
	split := func(lines string) map[int]string {
		lines = soleVoterLines + lines
		return map[int]string{1: lines + controllerOnlyLines, 2: lines + brokerOnlyLines, 3: lines + brokerOnlyLines}
	}
	for name, c := range map[string]struct {
		nodes   map[int]string
		refused string // a port of node 1
	}{
		"anonymous super user": {nodes: alike(three + plaintextNodeLines + anonymousRootLines)},
		"TLS for clients only": {nodes: alike(three + plaintextNodeLines + outside), refused: "9094"},
		"TLS without client certificates": {refused: "9092",
			nodes: alike(three + anonymousRootLines + "TLS|listener.security.protocol.map=IN:SSL,CONTROLLER:SSL")},
		"one controller":           {nodes: split(plaintextNodeLines)},
		"one controller with ACLs": {nodes: split(logins + aclLines + "super.users=User:ANONYMOUS;User:node|")},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t)
				s.start(c.nodes)
				if c.refused != "" && s.hello("10.0.0.1:"+c.refused, "", s.withCertificate()) == nil {
					t.Error("a caller without a certificate acts as a node on a TLS listener")
				}
				for id := 3; id > 0; id-- {
					s.stop(id)
				}
				s.start(c.nodes)
			})
		})
	}
}

func TestDedicatedControllerClosesWhenItGetsACLsOrASecret(t *testing.T) {
	for _, added := range []string{aclLines, "ottla.cluster.secret=" + siteSecret} {
		synctest.Test(t, func(t *testing.T) {
			const lines = soleVoterLines + plaintextNodeLines + controllerOnlyLines
			s := newSite(t)
			s.start(map[int]string{1: lines})
			if err := s.hello("10.0.0.1:9093", "", nil); err != nil || !strings.Contains(s.logged(), "can act as a node") {
				t.Errorf("at first: %v, or no warning", err)
			}
			s.stop(1)
			s.start(map[int]string{1: lines + added})
			if s.hello("10.0.0.1:9093", "", nil) == nil {
				t.Errorf("with %s, an anonymous caller acts as a node", added)
			}
		})
	}
}

func TestPlaintextInterBrokerListenerDoesNotBypassASecuredControllerListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		err := s.refusal(s.config(1, combinedLines+voterLines+twoPortLines+plainLines+
			"listener.security.protocol.map=IN:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT"))
		if !strings.Contains(err.Error(), "would get past it") {
			t.Errorf("got %v", err)
		}
	})
}

func TestSecretThatOverridesTheStoredOneIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lines, warning = "listeners=PLAINTEXT://{host}:9092|", "overrides a different one in the data directory"
		s := newSite(t)
		s.start(map[int]string{1: lines})
		for range 2 {
			s.stop(1)
			s.start(map[int]string{1: lines + "ottla.cluster.secret=" + siteSecret})
		}
		if got := strings.Count(s.logged(), warning); got != 1 {
			t.Errorf("%d warnings, want 1", got)
		}
	})
}
