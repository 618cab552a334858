package cluster

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"encoding/base64"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	kgosasl "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla"
	"ottla/protocol/listener/certs"
	"ottla/protocol/sasl"
)

// setScramUser sets a SCRAM-SHA-256 password, or deletes it if password is empty.
func setScramUser(t *testing.T, n *node, user, password string) {
	t.Helper()
	var deletions []kadm.DeleteSCRAM
	upsertions := []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}}
	if password == "" {
		deletions, upsertions = []kadm.DeleteSCRAM{{User: user, Mechanism: kadm.ScramSha256}}, nil
	}
	cl := n.client(t)
	defer cl.Close()
	altered, err := kadm.NewClient(cl).AlterUserSCRAMs(t.Context(), deletions, upsertions)
	if err = errors.Join(err, altered.Error()); err != nil {
		t.Fatal(err)
	}
}

func TestScramUsersAreCreatedChangedAndDeleted(t *testing.T) {
	const user, password = "a=b,c", "ｗｉｄｅ" // SASLprep would change the password
	synctest.Test(t, func(t *testing.T) {
		n := startSASLNode(t, nil)
		admin := n.as(asAlice())
		setScramUser(t, admin, user, password)
		if !n.accepts(withScram(user, password)) || n.accepts(withScram(user, "wide")) ||
			n.accepts(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()) {
			t.Error("only the exact password and mechanism may log in")
		}
		users, err := admin.admin(t).DescribeUserSCRAMs(t.Context())
		want := []kadm.CredInfo{
			{Mechanism: kadm.ScramSha256, Iterations: 4096}, {Mechanism: kadm.ScramSha512, Iterations: 5000},
		}
		if err != nil || len(users) != 2 || len(users[user].CredInfos) != 1 || !slices.Equal(users["bob"].CredInfos, want) {
			t.Errorf("got %v, %v", users, err)
		}
		setScramUser(t, admin, user, "new")
		if n.accepts(withScram(user, password)) || !n.accepts(withScram(user, "new")) {
			t.Error("the password did not change")
		}
		c := n.dial()
		session, first := c.begin(1, withScram(user, "new"))
		_, final, err := session.Challenge(c.authenticate(first).SASLAuthBytes)
		setScramUser(t, admin, user, "")
		if err != nil || c.authenticate(final).ErrorCode == 0 {
			t.Errorf("a deleted user finished a login that began earlier (%v)", err)
		}
	})
}

func TestInvalidScramCredentialsAreRefusedPerUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		set := func(user string, mechanism int8, iterations int32) {
			req.Upsertions = append(req.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
				Name: user, Mechanism: mechanism, Iterations: iterations, Salt: []byte("salt"), SaltedPassword: []byte("x"),
			})
		}
		req.Deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion{
			{Name: "none", Mechanism: 1}, {Name: "bob", Mechanism: 1},
		}
		set("bob", 2, 4096)
		set("good", 1, 16384)
		set("few", 1, 1)
		set("many", 2, 1<<31-1)
		set("", 1, 4096)
		set("\xff", 1, 4096)
		set("hash", 3, 4096)
		want := map[string]error{
			"good": nil, "bob": kerr.DuplicateResource, "none": kerr.ResourceNotFound, "hash": kerr.UnsupportedSaslMechanism,
			"few": kerr.UnacceptableCredential, "many": kerr.UnacceptableCredential, "": kerr.UnacceptableCredential,
			"\xff": kerr.UnacceptableCredential,
		}
		n := startSASLNode(t, nil)
		results := n.loggedIn(asAlice()).ask(0, req).(*kmsg.AlterUserSCRAMCredentialsResponse).Results
		for _, r := range results {
			if err := kerr.ErrorForCode(r.ErrorCode); !errors.Is(err, want[r.User]) {
				t.Errorf("%q: got %v, want %v", r.User, err, want[r.User])
			}
		}
		users, err := n.as(asAlice()).admin(t).DescribeUserSCRAMs(t.Context())
		if err != nil || len(results) != len(want) || len(users) != 2 || len(users["bob"].CredInfos) != 2 {
			t.Errorf("%d results, and then the users %v, %v", len(results), users, err)
		}
	})
}

// scramClusterConfig is the config of a node whose only mechanism, between nodes too, is SCRAM.
func scramClusterConfig(c *cluster, i int, nodePassword string, log *saslLog) ottla.Config {
	config := c.founders()[i]
	config.Listen, config.Logger = "", log.logger()
	config.Properties = saslProperties(c.address(i), map[string]string{
		"sasl.enabled.mechanisms": sasl.ScramSHA256, "sasl.mechanism.inter.broker.protocol": sasl.ScramSHA256,
		saslPrefix + "scram-sha-256.sasl.jaas.config": sasl.ScramModule +
			" required username=node password=" + nodePassword + ";",
		sasl.InitialUsersSetting: "SCRAM-SHA-256=[name=admin,password=first] SCRAM-SHA-256=[name=gone,password=first] " +
			"SCRAM-SHA-256=[name=node,password=first]",
		"delegation.token.secret.key": "key", "connections.max.reauth.ms": "5000",
	})
	return config
}

func TestAScramOnlyClusterFormsAndChangesItsPasswords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, log := newCluster(t, 3), new(saslLog)
		at := func(i int) *saslNode { return &saslNode{node: c.nodes[i], t: t, log: log} }
		configs := map[int]ottla.Config{}
		for i := range c.nodes {
			configs[i] = scramClusterConfig(c, i, "first", log)
		}
		c.startAll(0, configs)
		var tokens []*kmsg.CreateDelegationTokenResponse
		for i := range c.nodes { // two of them forward the request
			tokens = append(tokens, createToken(at(i).loggedIn(withScram("admin", "first")), ""))
		}
		admin := at(0).as(withScram("admin", "first"))
		setScramUser(t, admin, "gone", "")
		setScramUser(t, admin, "node", "second")
		setScramUser(t, admin, "admin", "second")
		for i := range c.nodes {
			closeNode(t, c.nodes[i].Node)
			c.start(i, scramClusterConfig(c, i, "second", log))
		}
		time.Sleep(6 * time.Second) // longer than a session
		if strings.Contains(log.String(), "did not re-authenticate") {
			t.Error("a connection between nodes expired")
		}
		for i := range c.nodes {
			if n := at(i); n.accepts(withScram("gone", "first")) || n.accepts(withScram("admin", "first")) ||
				!n.accepts(withScram("admin", "second")) || !n.accepts(withToken(tokens[(i+1)%3])) {
				t.Errorf("node %d does not have the current users and tokens", i)
			}
		}
		admin = at(2).as(withScram("admin", "second"))
		everywhere := map[string]*string{"min.insync.replicas": new("3")}
		if _, err := admin.admin(t).CreateTopic(t.Context(), 1, 3, everywhere, "t"); err != nil {
			t.Fatal(err)
		}
		if err := admin.client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
			t.Error(err)
		}
	})
}

func TestANodesOwnLoginModuleGivesNoAccessAsAClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSASLNode(t, map[string]string{
			saslPrefix + "scram-sha-256.sasl.jaas.config": sasl.ScramModule + " required username=node password=static;",
		})
		client, err := sasl.NewNodeClient(sasl.Options{Lookup: func(name string) (string, bool) {
			return sasl.ScramModule + " required username=node password=static;", name == "sasl.jaas.config"
		}}, sasl.ScramSHA256)
		if err != nil {
			t.Fatal(err)
		}
		c := n.dial()
		if err := client.Login(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		if c.served() || n.accepts(withScram("node", "static")) {
			t.Error("a user who is not in the metadata was served")
		}
	})
}

func withToken(token *kmsg.CreateDelegationTokenResponse) kgosasl.Mechanism {
	password := base64.StdEncoding.EncodeToString(token.HMAC)
	return scram.Auth{User: token.TokenID, Pass: password, IsToken: true}.AsSha256Mechanism()
}

func createToken(c *saslConn, owner string, renewers ...string) *kmsg.CreateDelegationTokenResponse {
	req := &kmsg.CreateDelegationTokenRequest{OwnerPrincipalType: new("User"), OwnerPrincipalName: &owner}
	for _, name := range renewers {
		req.Renewers = append(req.Renewers,
			kmsg.CreateDelegationTokenRequestRenewer{PrincipalType: "User", PrincipalName: name})
	}
	return c.ask(3, req).(*kmsg.CreateDelegationTokenResponse)
}

func renewToken(c *saslConn, hmac []byte) *kmsg.RenewDelegationTokenResponse {
	return c.ask(2, &kmsg.RenewDelegationTokenRequest{HMAC: hmac, RenewTimeMillis: -1}).(*kmsg.RenewDelegationTokenResponse)
}

func expireToken(c *saslConn, hmac []byte, periodMs int64) int16 {
	req := &kmsg.ExpireDelegationTokenRequest{HMAC: hmac, ExpiryPeriodMillis: periodMs}
	return c.ask(2, req).(*kmsg.ExpireDelegationTokenResponse).ErrorCode
}

func describeTokens(c *saslConn) *kmsg.DescribeDelegationTokenResponse {
	return c.ask(3, kmsg.NewPtrDescribeDelegationTokenRequest()).(*kmsg.DescribeDelegationTokenResponse)
}

func expectTokenError(t *testing.T, what string, code int16, want error) {
	t.Helper()
	if err := kerr.ErrorForCode(code); !errors.Is(err, want) {
		t.Errorf("%s: got %v, want %v", what, err, want)
	}
}

func TestADelegationTokenLivesFromCreationToSweep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSASLNode(t, map[string]string{
			"delegation.token.secret.key": "key", "delegation.token.expiry.time.ms": "20000",
			"delegation.token.max.lifetime.ms": "30000", "delegation.token.expiry.check.interval.ms": "40000",
		})
		alice, bob := n.loggedIn(asAlice()), n.loggedIn(asBob())
		token, private := createToken(alice, "", "bob"), createToken(alice, "")
		if token.ErrorCode != 0 || token.PrincipalName != "alice" || token.ExpiryTimestamp != token.IssueTimestamp+20_000 {
			t.Fatalf("got %+v", token)
		}
		expectTokenError(t, "renewal by a stranger",
			renewToken(bob, private.HMAC).ErrorCode, kerr.DelegationTokenOwnerMismatch)
		expectTokenError(t, "expiry by a stranger", expireToken(bob, private.HMAC, -1), kerr.DelegationTokenOwnerMismatch)
		expectTokenError(t, "another HMAC", renewToken(alice, token.HMAC[1:]).ErrorCode, kerr.DelegationTokenNotFound)
		expectTokenError(t, "expiry by the owner", expireToken(alice, private.HMAC, -1), nil)
		forged := *token
		forged.HMAC = private.HMAC
		if n.accepts(withToken(private)) || n.accepts(withToken(&forged)) {
			t.Error("a removed token, or another token's HMAC, logged in")
		}

		time.Sleep(time.Until(time.UnixMilli(token.IssueTimestamp + 15_000)))
		if got := renewToken(bob, token.HMAC); got.ErrorCode != 0 || got.ExpiryTimestamp != token.MaxTimestamp {
			t.Errorf("renewal: %+v, want an expiry of %d", got, token.MaxTimestamp)
		}
		delegated := n.dial()
		if resp := delegated.login(withToken(token)); resp.ErrorCode != 0 || resp.SessionLifetimeMillis != 15_000 {
			t.Fatalf("login: %+v", resp)
		}
		for _, code := range []int16{
			createToken(delegated, "").ErrorCode, renewToken(delegated, token.HMAC).ErrorCode,
			expireToken(delegated, token.HMAC, -1), describeTokens(delegated).ErrorCode,
		} {
			expectTokenError(t, "a request after a token login", code, kerr.DelegationTokenRequestNotAllowed)
		}

		time.Sleep(16 * time.Second)
		if delegated.served() || n.accepts(withToken(token)) || len(describeTokens(alice).TokenDetails) != 1 {
			t.Error("an expired token must stop working before it is swept")
		}
		expectTokenError(t, "late renewal", renewToken(alice, token.HMAC).ErrorCode, kerr.DelegationTokenExpired)
		expectTokenError(t, "late expiry", expireToken(alice, token.HMAC, 1<<62), kerr.DelegationTokenExpired)
		fresh := createToken(alice, "")
		time.Sleep(10 * time.Second)
		if left := describeTokens(alice).TokenDetails; len(left) != 1 || left[0].TokenID != fresh.TokenID {
			t.Errorf("the sweep left %d tokens, want only the fresh one", len(left))
		}
	})
}

func TestDelegationTokensFollowTheACLsOfTheirOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSASLNode(t, map[string]string{
			"delegation.token.secret.key": "key", "super.users": "User:bob",
			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		})
		alice, bob := n.loggedIn(asAlice()), n.loggedIn(asBob())
		expectTokenError(t, "for another user", createToken(alice, "bob").ErrorCode, kerr.DelegationTokenAuthorizationFailed)
		bobs, alices := createToken(bob, ""), createToken(bob, "alice")
		seen := describeTokens(alice).TokenDetails
		if len(seen) != 1 || !slices.Equal(seen[0].HMAC, alices.HMAC) || seen[0].TokenRequesterPrincipalName != "bob" ||
			len(describeTokens(bob).TokenDetails) != 2 {
			t.Errorf("alice sees %d tokens, want only her own", len(seen))
		}
		for token, want := range map[*kmsg.CreateDelegationTokenResponse]error{
			bobs: nil, alices: kerr.ClusterAuthorizationFailed,
		} {
			resp := n.loggedIn(withToken(token)).ask(0, kmsg.NewPtrDescribeUserSCRAMCredentialsRequest())
			expectTokenError(t, token.PrincipalName, resp.(*kmsg.DescribeUserSCRAMCredentialsResponse).ErrorCode, want)
		}
	})
}

func TestDelegationTokensNeedAKeyAndALogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		open := newCluster(t, 1)
		open.form()
		for want, c := range map[error]*saslConn{
			kerr.DelegationTokenAuthDisabled:      startSASLNode(t, nil).loggedIn(asAlice()),
			kerr.DelegationTokenRequestNotAllowed: (&saslNode{node: open.nodes[0], t: t}).dial(),
		} {
			expectTokenError(t, "create", createToken(c, "").ErrorCode, want)
			expectTokenError(t, "renew", renewToken(c, nil).ErrorCode, want)
			expectTokenError(t, "expire", expireToken(c, nil, -1), want)
			expectTokenError(t, "describe", describeTokens(c).ErrorCode, want)
		}
	})
}

func TestDelegationTokensOverTLSNeedAClientCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, err := certs.NewAuthority("test", time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		issued, err := ca.Issue(certs.Request{Subject: pkix.Name{CommonName: "app"}, Hosts: []string{bubbleHost}})
		if err != nil {
			t.Fatal(err)
		}
		pair, err := issued.TLS()
		if err != nil {
			t.Fatal(err)
		}
		n := startSASLNode(t, map[string]string{
			"listeners":                   "SASL_PLAINTEXT://" + bubbleHost + ":9092,SSL://" + bubbleHost + ":9093",
			"delegation.token.secret.key": "key", "ssl.client.auth": "requested",
			"ssl.keystore.type": "PEM", "ssl.keystore.key": string(issued.Key),
			"ssl.keystore.certificate.chain": string(issued.Certificate),
			"ssl.truststore.type":            "PEM", "ssl.truststore.certificates": string(ca.Certificate),
		})
		create := func(shown ...tls.Certificate) *kmsg.CreateDelegationTokenResponse {
			nc, err := n.network.Dial(t.Context(), "tcp", bubbleHost+":9093")
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			stream := tls.Client(nc, &tls.Config{ServerName: bubbleHost, RootCAs: ca.Pool(), Certificates: shown})
			return createToken(&saslConn{Conn: stream, t: t}, "")
		}
		expectTokenError(t, "without a certificate", create().ErrorCode, kerr.DelegationTokenRequestNotAllowed)
		if token := create(pair); token.PrincipalName != "CN=app" || !n.accepts(withToken(token)) {
			t.Errorf("with a certificate: error code %d for %q", token.ErrorCode, token.PrincipalName)
		}
	})
}
