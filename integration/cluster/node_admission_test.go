package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/listener/certs"
	"ottla/protocol/peer"
	"ottla/protocol/sasl"
)

const (
	soleVoterLines = combinedLines + twoPortLines + "controller.quorum.voters=1@10.0.0.1:9093|"
	siteSecret     = "a secret for this test"
	optionalLine   = "ottla.cluster.secret.optional=true|"
)

// hello tries to act as a node at address, with the secret if one is given.
func (s *site) hello(address, secret string, secure client.SecureFunc) error {
	c, err := s.dialAsNode(address, secret, secure)
	if err == nil {
		c.Close()
	}
	return err
}

func (s *site) dialAsNode(address, secret string, secure client.SecureFunc) (*client.Conn, error) {
	o := client.Options{
		Dial: s.network.Dial, Secure: secure, SecretOptional: secret == "",
		Self: func() peer.Identity {
			return peer.Identity{Node: protocol.Node{ID: 7, Directory: protocol.NewID(), Roles: protocol.RoleBroker}}
		},
	}
	if secret != "" {
		var err error
		if o.Secret, err = peer.ParseSecret(secret); err != nil {
			return nil, err
		}
	}
	return client.Dial(s.t.Context(), o, client.Target{Node: protocol.NoBroker, Address: address})
}

func (s *site) withCertificate(pairs ...certs.Pair) client.SecureFunc {
	return func(ctx context.Context, nc net.Conn, address string) (net.Conn, []byte, error) {
		config := s.tlsConfig(address, pairs...)
		config.NextProtos = []string{certs.NodeProtocol}
		stream := tls.Client(nc, config)
		if err := stream.HandshakeContext(ctx); err != nil {
			return nil, nil, err
		}
		binding, err := certs.ChannelBinding(stream.ConnectionState())
		return stream, binding, err
	}
}

func withLogin(user string) client.SecureFunc {
	return func(ctx context.Context, nc net.Conn, _ string) (net.Conn, []byte, error) {
		module := `org.apache.kafka.common.security.plain.PlainLoginModule required username="` + user +
			`" password="` + user + `-pw";`
		login, err := sasl.NewNodeClient(sasl.Options{Lookup: func(name string) (string, bool) {
			return module, strings.HasSuffix(name, "sasl.jaas.config")
		}}, "PLAIN")
		if err != nil {
			return nil, nil, err
		}
		return nc, nil, login.Login(ctx, nc)
	}
}

func TestWhoMayActAsANodeWithoutTheSecret(t *testing.T) {
	const (
		withSASL = soleVoterLines + plainLines + "listener.security.protocol.map=IN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT|"
		withSSL  = soleVoterLines + "TLS|listener.security.protocol.map=IN:SSL,CONTROLLER:SSL,OUT:SSL|" +
			"listeners=IN://{host}:9092,CONTROLLER://{host}:9093,OUT://{host}:9094|"
		open = soleVoterLines + "listener.security.protocol.map=IN:PLAINTEXT,CONTROLLER:PLAINTEXT,OUT:SSL|"
	)
	// Callers are written PORT/WHO.
	for name, c := range map[string]struct{ lines, admitted, refused string }{
		"no security":          {open, "9093/anonymous", "9092/anonymous"},
		"an optional secret":   {open + optionalLine, "9093/anonymous", "9092/anonymous"},
		"a configured secret":  {open + "ottla.cluster.secret=" + siteSecret, "", "9093/anonymous 9092/anonymous"},
		"no quorum settings":   {"listeners=PLAINTEXT://{host}:9092", "", "9092/anonymous"},
		"anonymous super user": {open + aclLines + "super.users=User:ANONYMOUS", "9093/anonymous", "9092/anonymous"},
		"everyone is allowed":  {open + allowAllLines, "9093/anonymous", "9092/anonymous"},
		"nobody is allowed":    {open + aclLines, "", "9093/anonymous 9092/anonymous"},
		"a secured controller listener": {soleVoterLines + plainLines + optionalLine +
			"listener.security.protocol.map=IN:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "9093/node",
			"9092/anonymous 9093/anonymous 9093/alice"},
		"an anonymous super user behind a login": {withSSL + plainLines + anonymousRootLines +
			"listener.security.protocol.map=IN:SSL,CONTROLLER:SASL_PLAINTEXT,OUT:SSL", "",
			"9092/broker-cert 9092/server-cert 9092/no-cert"},
		"an anonymous super user with SSL": {withSSL + anonymousRootLines, "9093/broker-cert 9093/server-cert",
			"9092/server-cert 9093/no-cert 9093/client-cert 9093/foreign-cert 9094/server-cert"},
		"TLS for clients only": {open + "TLS|listeners=IN://{host}:9092,CONTROLLER://{host}:9093,OUT://{host}:9094",
			"9093/anonymous", "9092/anonymous 9094/broker-cert"},
		"SASL": {withSASL + "super.users=User:admin", "9092/node 9092/admin",
			"9092/alice 9092/anonymous 9093/anonymous"},
		"SASL and a secret": {withSASL + "ottla.cluster.secret=" + siteSecret, "", "9092/node"},
		"ACLs":              {withSASL + aclLines + "super.users=User:admin", "9092/admin", "9092/node 9092/alice"},
		"ACLs that allow everyone": {withSASL + aclLines + "allow.everyone.if.no.acl.found=true", "9092/node",
			"9092/alice 9093/anonymous"},
		"SSL": {withSSL, "9092/broker-cert 9093/broker-cert",
			"9092/no-cert 9093/no-cert 9092/client-cert 9092/foreign-cert 9094/broker-cert"},
		"SSL and ACLs": {withSSL + aclLines + "allow.everyone.if.no.acl.found=true|super.users=User:CN=client",
			"9092/client-cert", "9092/broker-cert 9092/no-cert"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t)
				s.start(map[int]string{1: c.lines})
				callers := map[string]client.SecureFunc{
					"anonymous": nil, "node": withLogin("node"), "admin": withLogin("admin"), "alice": withLogin("alice"),
					"no-cert": s.withCertificate(), "client-cert": s.withCertificate(s.issue("client")),
					"broker-cert":  s.withCertificate(s.issue("node7", siteHost(7))),
					"server-cert":  s.withCertificate(s.issueServerOnly("node7", siteHost(7))),
					"foreign-cert": s.withCertificate(newSite(t).issue("node1", siteHost(1))),
				}
				for _, caller := range strings.Fields(c.refused + " " + c.admitted) {
					port, who, _ := strings.Cut(caller, "/")
					err := s.hello("10.0.0.1:"+port, "", callers[who])
					if admitted := strings.Contains(c.admitted, caller); (err == nil) != admitted {
						t.Errorf("%s: got %v, want admitted: %t", caller, err, admitted)
					}
				}
			})
		})
	}
}

func TestClusterActionACLAdmitsANodeUntilItIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.start(map[int]string{1: soleVoterLines + plainLines + aclLines + "super.users=User:admin|" +
			"listener.security.protocol.map=IN:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT"})
		err := s.hello("10.0.0.1:9093", "", withLogin("alice"))
		synctest.Wait() // the node logs the cause after it has answered
		if !errors.Is(err, peer.ErrNotANode) || !strings.Contains(s.logged(), "add it to super.users") {
			t.Errorf("without an ACL: %v", err)
		}
		admin := s.client("10.0.0.1:9092", kgo.SASL(plain.Auth{User: "admin", Pass: "admin-pw"}.AsMechanism()))
		acl := kadm.NewACLs().Allow("User:alice").AllowHosts("*").Clusters().Operations(kadm.OpClusterAction).
			ResourcePatternType(kadm.ACLPatternLiteral)
		if created, err := kadm.NewClient(admin).CreateACLs(t.Context(), acl); err != nil || created[0].Err != nil {
			t.Fatal(err, created)
		}
		c, err := s.dialAsNode("10.0.0.1:9093", "", withLogin("alice"))
		if err != nil {
			t.Fatalf("with an ACL: %v", err)
		}
		defer c.Close()
		apiVersions := kmsg.ApiVersions.Int16()
		if _, err := c.Call(t.Context(), apiVersions, 0, nil); err != nil {
			t.Errorf("a request with the ACL: %v", err)
		}
		if deleted, err := kadm.NewClient(admin).DeleteACLs(t.Context(), acl); err != nil || len(deleted[0].Deleted) != 1 {
			t.Fatal(err, deleted)
		}
		if _, err := c.Call(t.Context(), apiVersions, 0, nil); err == nil {
			t.Error("the connection outlives the ACL")
		}
	})
}

func TestSecuredNodeWithoutCredentialsForNodesNeedsASecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		err := s.refusal(s.config(1, combinedLines+voterLines+twoPortLines+aclLines+
			"listener.security.protocol.map=IN:PLAINTEXT,CONTROLLER:PLAINTEXT"))
		if !strings.Contains(err.Error(), "OTTLA_SECRET") || strings.Contains(err.Error(), "\n") {
			t.Errorf("got %v", err)
		}
	})
}

func TestSoleVoterWithoutSecurityRequiresItsGeneratedSecret(t *testing.T) {
	const (
		open       = soleVoterLines + "listener.security.protocol.map=IN:PLAINTEXT,CONTROLLER:PLAINTEXT|"
		controller = open + "process.roles=controller|listeners=CONTROLLER://{host}:9093|"
		broker     = open + "process.roles=broker|listeners=IN://{host}:9092|"
		secret     = "ottla.cluster.secret=" + siteSecret
	)
	for name, earlier := range map[string]string{
		"its secret was optional": optionalLine, "it had security": aclLines,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t)
				s.start(map[int]string{1: controller + earlier})
				s.stop(1)
				s.start(map[int]string{1: controller})
				err := s.refusal(s.config(2, broker))
				if !errors.Is(err, peer.ErrWrongSecret) || !strings.Contains(err.Error(), "OTTLA_SECRET on all nodes") {
					t.Errorf("got %v", err)
				}
				s.stop(1)
				s.start(map[int]string{1: controller + secret, 2: broker + secret})
			})
		})
	}
}

// A process without credentials has taken the controller port of a node that is down.
func TestSecuredControllerDoesNotTrustAnAnonymousOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.start(map[int]string{1: soleVoterLines + optionalLine +
			"listener.security.protocol.map=IN:PLAINTEXT,CONTROLLER:PLAINTEXT"})
		err := s.refusal(s.config(2, combinedLines+twoPortLines+"controller.quorum.bootstrap.servers=10.0.0.1:9093|"+
			"TLS|listener.security.protocol.map=IN:SSL,CONTROLLER:PLAINTEXT"))
		if !errors.Is(err, peer.ErrWrongSecret) {
			t.Errorf("got %v", err)
		}
	})
}

// The relay has a certificate that both sides trust, and passes every byte on unchanged.
func TestSecretFailsThroughARelayThatEndsTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.start(map[int]string{1: "TLS|listeners=SSL://{host}:9092|ottla.cluster.secret=" + siteSecret})
		if err := s.hello("10.0.0.1:9092", siteSecret, s.withCertificate()); err != nil {
			t.Fatalf("without the relay: %v", err)
		}
		relay, err := s.network.Listen("10.0.0.8:9092")
		if err != nil {
			t.Fatal(err)
		}
		defer relay.Close()
		config := s.tlsConfig("10.0.0.8:9092", s.issue("relay", "10.0.0.8"))
		go func() {
			front, err := relay.Accept()
			if err != nil {
				t.Error(err)
				return
			}
			back, err := s.dialTLS()(t.Context(), "tcp", "10.0.0.1:9092")
			if err != nil {
				t.Error(err)
				return
			}
			defer back.Close()
			stream := tls.Server(front, config)
			go func() { _, _ = io.Copy(stream, back) }() // both copies end when the caller hangs up
			_, _ = io.Copy(back, stream)
		}()
		if err := s.hello("10.0.0.8:9092", siteSecret, s.withCertificate()); !errors.Is(err, peer.ErrWrongSecret) {
			t.Errorf("through the relay: %v", err)
		}
	})
}

func TestNodesVerifyHostNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		const common = "listeners=SSL://{host}:9092|ottla.cluster.secret=" + siteSecret + "|"
		const joiner = common + "TLS|controller.quorum.bootstrap.servers=10.0.0.1:9092|"
		s.start(map[int]string{1: common + "TLS=10.0.0.99"})
		err := s.refusal(s.config(2, joiner))
		n := strings.Count(s.logged(), "cannot join: retrying")
		if n != 1 || !strings.Contains(s.logged(), "name for 10.0.0.1") {
			t.Errorf("%d lines name the cause of %v", n, err)
		}
		s.start(map[int]string{2: joiner + "ssl.endpoint.identification.algorithm="})
	})
}
