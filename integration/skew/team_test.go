//go:build skew

package skew

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"ottla/integration/process"
	"ottla/internal/admin/accessadmin"
	"ottla/internal/meta/team"
	"ottla/protocol/config"
)

// lastWithoutTeams is 1.0.
const lastWithoutTeams = lastWithKafkasDefaults

// issueToken returns a file with the issuer's key, and a token of carol, who is in the group payments.
func issueToken(t *testing.T) (keyFile, token string) {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(err)
	private := jose.JSONWebKey{Key: key, KeyID: "1", Algorithm: string(jose.ES256), Use: "sig"}
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{private.Public()}})
	keyFile = filepath.Join(t.TempDir(), "jwks.json")
	check(errors.Join(err, os.WriteFile(keyFile, keys, 0o600)))
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: private}, nil)
	check(err)
	now := time.Now().Unix()
	signed, err := signer.Sign(fmt.Appendf(nil,
		`{"sub":"carol","groups":["payments"],"iss":"issuer","aud":"ottla","iat":%d,"exp":%d}`, now, now+3600))
	check(err)
	token, err = signed.CompactSerialize()
	check(err)
	return keyFile, token
}

func TestTeamsAndGroupsBeginOnceTheUpgradeIsFinalized(t *testing.T) {
	old := past(t, lastWithoutTeams)
	now := present(t, old)
	keyFile, token := issueToken(t)
	a := newNode(t)
	nodes, secured := []*node{a, newNode(t, a.JoinArgs()...), newNode(t, a.JoinArgs()...)}, map[*node]string{}
	for _, n := range nodes {
		address, err := process.FreeAddress()
		if err != nil {
			t.Fatal(err)
		}
		secured[n], n.OwnListeners = address, true
		n.Args = append(n.Args, process.Set("listeners=PLAINTEXT://"+n.Address+",SASL_PLAINTEXT://"+address,
			config.AuthorizerClass+"="+config.StandardAuthorizer, "super.users=User:ANONYMOUS",
			"sasl.enabled.mechanisms=OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=file://"+keyFile,
			"sasl.oauthbearer.expected.issuer=issuer", "sasl.oauthbearer.expected.audience=ottla")...)
		n.start(old)
	}
	a.awaitHealth(now)

	// tryCreate has carol ask one node whether she can create a topic. It does not create it.
	tryCreate := func(n *node, topic string, partitions int32, want string) {
		t.Helper()
		cl := n.client(kgo.SeedBrokers(secured[n]), kgo.SASL(oauth.Auth{Token: token}.AsMechanism()))
		defer cl.Close()
		req := kmsg.NewPtrCreateTopicsRequest()
		req.ValidateOnly = true
		req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: partitions, ReplicationFactor: -1}}
		resp, err := req.RequestWith(t.Context(), cl.SeedBrokers()[0])
		if err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprint(kerr.ErrorForCode(resp.Topics[0].ErrorCode), " ", *cmp.Or(resp.Topics[0].ErrorMessage, new("")))
		if !regexp.MustCompile(want).MatchString(got) {
			t.Fatalf("carol creates %s through %s: %s, want %s", topic, n.Address, got, want)
		}
	}
	admin := a.client()
	acl := kadm.NewACLs().Allow("Group:payments").Topics("shared").Operations(kadm.OpCreate)
	created, err := kadm.NewClient(admin).CreateACLs(t.Context(), acl.ResourcePatternType(kadm.ACLPatternLiteral))
	admin.Close()
	if err != nil || created[0].Err != nil {
		t.Fatal(err, created)
	}

	create := strings.Fields(
		"team create payments --prefix pay. --owner Group:payments --max-partitions 3 --rule partitions<=2")
	a.ottla(now, 1, "upgrade all brokers first", create...)
	switchTo(nodes, old, now, func(n *node) {
		n.awaitHealth(now)
		cl := n.client() // the command may ask any broker, and this one is upgraded for sure
		defer cl.Close()
		change := team.TeamChange{To: &team.Team{Name: "a", Prefix: "a."}}
		err := accessadmin.ChangeTeam(t.Context(), cl.SeedBrokers()[0], change)
		if !strings.Contains(fmt.Sprint(err), "ottla cluster finalize") {
			t.Errorf("a team before finalization: %v", err)
		}
		tryCreate(n, "shared", 1, "TOPIC_AUTHORIZATION_FAILED")
	})
	a.ottla(now, 1, "ottla cluster finalize", create...)
	a.ottla(now, 1, "ottla cluster finalize", "user", "group", "add", "payments", "dave")
	a.ottla(now, 1, "ottla cluster finalize", "config", "set", "cluster", config.TopicRules+"=name~[a-z.]+")
	a.awaitClock()
	a.ottla(now, 0, "the upgrade is finalized", "cluster", "finalize")
	for _, n := range nodes {
		n.awaitLevel(now.level)
	}

	a.ottla(now, 0, "Group:payments", create...)
	a.ottla(now, 0, "added 1 user", "user", "group", "add", "payments", "dave")
	a.ottla(now, 0, "", "config", "set", "cluster", config.TopicRules+"=name~[a-z.]+")
	a.ottla(now, 0, "", "topic", "create", "pay.orders", "--partitions", "2")
	switchTo(nodes, now, now, func(n *node) {
		n.awaitHealth(now)
		n.ottla(now, 0, `(?s)Group:payments.*2 of 3.*partitions<=2.*pay\.orders`, "team", "describe", "payments")
		n.ottla(now, 0, `payments +dave`, "user", "group", "list")
		tryCreate(n, "shared", 1, "<nil>")
		tryCreate(n, "pay.refunds", 1, "<nil>")
		tryCreate(n, "pay.refunds", 2, "POLICY_VIOLATION.*its limit is 3")
		tryCreate(n, "pay.UPPER", 1, "POLICY_VIOLATION.*name~")
		tryCreate(n, "outside", 1, "TOPIC_AUTHORIZATION_FAILED")
	})
}
