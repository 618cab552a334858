package cluster

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	encoding "encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	kgosasl "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/integration/txnclient"
	"ottla/protocol/peer"
	"ottla/protocol/sasl"
)

// useFully produces in a transaction and reads the record in a group.
func useFully(t *testing.T, n *node, name string) {
	t.Helper()
	n.topic(t, name, 1)
	cl := n.client(t, kgo.DefaultProduceTopic(name), kgo.TransactionalID(name))
	if err := cl.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Value: make([]byte, 100<<10)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if err := txnclient.End(t.Context(), cl, kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	n.consumeAll(t, name, 1, kgo.ConsumerGroup(name), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
}

func passwordMechanisms() []kgosasl.Mechanism {
	bob := scram.Auth{User: "bob", Pass: bobPassword}
	return []kgosasl.Mechanism{asAlice(), bob.AsSha256Mechanism(), bob.AsSha512Mechanism()}
}

func TestClientsWorkOverEachPasswordMechanism(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSASLNode(t, nil)
		for _, m := range passwordMechanisms() {
			useFully(t, n.as(m), m.Name())
		}
	})
}

func TestOldClientsLogInWithBareTokens(t *testing.T) {
	bare := func(b []byte) []byte { return append(encoding.BigEndian.AppendUint32(nil, uint32(len(b))), b...) }
	synctest.Test(t, func(t *testing.T) {
		n := startSASLNode(t, nil)
		for _, m := range passwordMechanisms() {
			c := n.dial()
			session, message := c.begin(0, m)
			for done := false; !done; {
				answer := c.exchange(bare(message))
				var err error
				if done, message, err = session.Challenge(answer); answer == nil || err != nil {
					t.Fatalf("%s: answer %q, %v", m.Name(), answer, err)
				}
			}
			if !c.served() {
				t.Errorf("%s: not served after the login", m.Name())
			}
		}
		for _, message := range []string{"\x00alice\x00wrong", ""} {
			c := n.dial()
			c.handshake(0, sasl.Plain)
			if answer := c.exchange(bare([]byte(message))); answer != nil {
				t.Errorf("%q got the answer %q", message, answer)
			}
		}
	})
}

func TestNothingIsAnsweredBeforeLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSASLNode(t, nil)
		var frames [][]byte
		for key := range int16(kmsg.MaxKey + 1) {
			if req := kmsg.RequestForKey(key); req != nil && key != 17 && key != 18 && key != 36 {
				frames = append(frames, saslFrame(req.MaxVersion(), req))
			}
		}
		for key := int16(peer.FirstKey); key <= peer.KeyReplicate; key++ {
			frame := saslFrame(0, kmsg.NewPtrMetadataRequest())
			encoding.BigEndian.PutUint16(frame[4:], uint16(key))
			frames = append(frames, frame)
		}
		for stage, advance := range map[string]func(*saslConn){
			"at first":            func(*saslConn) {},
			"after the handshake": func(c *saslConn) { c.handshake(1, sasl.Plain) },
			"halfway through": func(c *saslConn) {
				_, first := c.begin(1, withScram("bob", "x"))
				c.authenticate(first)
			},
		} {
			for _, frame := range frames {
				c := n.dial()
				advance(c)
				if start := time.Now(); c.exchange(frame) != nil || time.Since(start) > 0 {
					t.Errorf("%s, key %d did not close the connection at once", stage, encoding.BigEndian.Uint16(frame[4:]))
				}
			}
		}
		n.expectLog("audit=login_failed", "Produce request before login")
	})
}

func TestRequestsPipelinedBehindALoginShareItsFate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSASLNode(t, nil)
		for topic, password := range map[string]string{"accepted": alicePassword, "refused": "wrong"} {
			create := &kmsg.CreateTopicsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{
				{Topic: topic, NumPartitions: 1, ReplicationFactor: 1},
			}}
			c, answers := n.dial(), 0
			for next := slices.Concat(saslFrame(1, &kmsg.SASLHandshakeRequest{Mechanism: sasl.Plain}),
				saslFrame(1, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00alice\x00" + password)}),
				saslFrame(4, create)); answers < 3 && c.exchange(next) != nil; next = nil {
				answers++
			}
			topics, err := n.as(asAlice()).admin(t).ListTopics(t.Context())
			if want := password == alicePassword; err != nil || topics.Has(topic) != want || (answers == 3) != want {
				t.Errorf("%s: %d answers, topics %v, %v", topic, answers, topics.Names(), err)
			}
		}
	})
}

func TestALoginIsBoundedInSizeTimeAndRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSASLNode(t, nil)
		c, start := n.dial(), time.Now()
		if c.exchange([]byte{0, 1, 0, 1, 0, 0, 0, 9}) != nil || time.Since(start) > 0 {
			t.Error("the node waited for a Produce request of more than 64 KiB")
		}
		c, answers := n.dial(), 0
		for answers < 100 && c.ask(0, kmsg.NewPtrApiVersionsRequest()) != nil {
			answers++
		}
		if answers != 4 {
			t.Errorf("%d ApiVersions requests were answered", answers)
		}
		c = n.dial()
		c.handshake(1, sasl.Plain)
		if c.exchange(nil); time.Since(start) > 30*time.Second {
			t.Errorf("a silent client was kept for %v", time.Since(start))
		}
	})
}

func TestSASLRequestsOutOfPlace(t *testing.T) {
	illegal := kerr.IllegalSaslState.Code
	synctest.Test(t, func(t *testing.T) {
		n := startSASLNode(t, nil)
		c := n.dial()
		if resp := c.handshake(1, "GSSAPI"); resp.ErrorCode != kerr.UnsupportedSaslMechanism.Code ||
			len(resp.SupportedMechanisms) != 3 || c.exchange(nil) != nil {
			t.Errorf("a mechanism that is not enabled: %+v", resp)
		}
		if c = n.dial(); c.authenticate([]byte("\x00alice\x00"+alicePassword)).ErrorCode != illegal || c.served() {
			t.Error("SaslAuthenticate worked without a handshake")
		}
		open := newCluster(t, 1)
		open.form()
		for name, c := range map[string]*saslConn{
			"after a login": n.loggedIn(asAlice()), "without SASL": (&saslNode{node: open.nodes[0], t: t}).dial(),
		} {
			if c.handshake(0, sasl.Plain).ErrorCode != illegal || c.handshake(1, sasl.Plain).ErrorCode != illegal ||
				c.authenticate(nil).ErrorCode != illegal || !c.served() {
				t.Errorf("%s: want ILLEGAL_SASL_STATE on a connection that stays usable", name)
			}
		}
	})
}

func TestUnknownUsersFailLikeWrongPasswords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSASLNode(t, map[string]string{"connection.failed.authentication.delay.ms": "250"})
		for _, user := range []string{"bob", "nobody\nlevel=FORGED"} {
			for want, m := range map[string]kgosasl.Mechanism{
				"Authentication failed: Invalid username or password": plain.Auth{User: user, Pass: "wrong"}.AsMechanism(),
				"Authentication failed during authentication due to invalid credentials with SASL mechanism " +
					"SCRAM-SHA-256": withScram(user, "wrong"),
			} {
				c, start := n.dial(), time.Now()
				resp := c.login(m)
				if resp.ErrorCode != kerr.SaslAuthenticationFailed.Code || *resp.ErrorMessage != want ||
					time.Since(start) != 250*time.Millisecond || c.served() {
					t.Errorf("%s as %q: code %d after %v", m.Name(), user, resp.ErrorCode, time.Since(start))
				}
			}
		}
		challenge := func(user string) string {
			c := n.dial()
			c.handshake(1, sasl.ScramSHA512)
			_, saltAndIterations, _ := strings.Cut(string(c.authenticate([]byte("n,,n="+user+",r=x")).SASLAuthBytes), ",")
			return saltAndIterations
		}
		known, decoy := challenge("bob"), challenge("nobody")
		if len(decoy) != len(known) || !strings.HasSuffix(decoy, ",i=5000") || decoy != challenge("nobody") ||
			decoy == challenge("other") {
			t.Errorf("the challenge %q gives an unknown user away: a real one gets %q", decoy, known)
		}
		n.expectLog("audit=login_failed", "user=bob", "wrong password")
		n.expectLog("audit=login_failed", "nobody", "unknown user")
		if strings.Contains(n.log.String(), "\nlevel=FORGED") {
			t.Error("a user name forged a line of the log")
		}
	})
}

func TestGuessingIsThrottledPerAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, start := startSASLNode(t, map[string]string{"connection.failed.authentication.delay.ms": "0"}), time.Now()
		for i := range 80 {
			if n.accepts(plain.Auth{User: "alice", Pass: fmt.Sprint("guess", i)}.AsMechanism()) {
				t.Fatal("a guess was accepted")
			}
		}
		guessed := time.Now()
		if took := guessed.Sub(start); took < 5*time.Second {
			t.Errorf("80 guesses took %v", took)
		}
		if !n.accepts(asAlice()) || time.Since(guessed) > time.Second {
			t.Errorf("the user was locked out for %v", time.Since(guessed))
		}
	})
}

// scramFinal returns the message that proves bob's password for these other parts of an exchange.
func scramFinal(t *testing.T, firstBare, challenge, withoutProof string) string {
	salt, err := base64.StdEncoding.DecodeString(strings.Split(challenge, ",")[1][len("s="):])
	if err != nil {
		t.Fatal(err)
	}
	salted, err := sasl.SHA256.SaltPassword(bobPassword, salt, 4096)
	if err != nil {
		t.Fatal(err)
	}
	mac := func(key []byte, text string) []byte {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(text))
		return h.Sum(nil)
	}
	proof := mac(salted, "Client Key")
	stored := sha256.Sum256(proof)
	subtle.XORBytes(proof, proof, mac(stored[:], firstBare+","+challenge+","+withoutProof))
	return withoutProof + ",p=" + base64.StdEncoding.EncodeToString(proof)
}

func TestScramAcceptsOnlyAProofOfThisExchange(t *testing.T) {
	const bare = "n=bob,r=mine"
	synctest.Test(t, func(t *testing.T) {
		n := startSASLNode(t, nil)
		var earlier string
		same := func(final string) string { return final }
		for _, c := range []struct {
			name, withoutProof string // NONCE stands for the one of the challenge
			alter              func(string) string
			accepted           bool
		}{
			{"a correct proof", "c=biws,r=NONCE", func(final string) string { earlier = final; return final }, true},
			{"old librdkafka's nonce", "c=biws,r=mineNONCE", same, true},
			{"a replay", "c=biws,r=NONCE", func(string) string { return earlier }, false},
			{"only the client's nonce", "c=biws,r=mine", same, false},
			{"another prefix", "c=biws,r=xNONCE", same, false},
			{"a longer nonce", "c=biws,r=NONCEx", same, false},
			{"another channel binding", "c=eSws,r=NONCE", same, false},
			{"an empty proof", "c=biws,r=NONCE", func(final string) string { return final[:len(final)-44] }, false},
			{"a longer proof", "c=biws,r=NONCE", func(final string) string { return final[:len(final)-1] + "A" }, false},
		} {
			conn := n.dial()
			conn.handshake(1, sasl.ScramSHA256)
			challenge := string(conn.authenticate([]byte("n,," + bare)).SASLAuthBytes)
			nonce, _, _ := strings.Cut(challenge[len("r="):], ",")
			final := c.alter(scramFinal(t, bare, challenge, strings.Replace(c.withoutProof, "NONCE", nonce, 1)))
			if code := conn.authenticate([]byte(final)).ErrorCode; (code == 0) != c.accepted || conn.served() != c.accepted {
				t.Errorf("%s: error code %d", c.name, code)
			}
		}
		for _, first := range []string{
			"y,," + bare, "p=tls-unique,," + bare, "n,a=alice," + bare, "n,,m=x," + bare, "n,,n=b=ob,r=x", "n,,n=bob,r=", "",
		} {
			conn := n.dial()
			conn.handshake(1, sasl.ScramSHA256)
			if code := conn.authenticate([]byte(first)).ErrorCode; code != kerr.SaslAuthenticationFailed.Code {
				t.Errorf("%q: error code %d", first, code)
			}
		}
		if n.accepts(plain.Auth{Zid: "bob", User: "alice", Pass: alicePassword}.AsMechanism()) {
			t.Error("alice logged in with bob's authorization id")
		}
	})
}

func TestReauthenticationKeepsThePrincipalAndTheMechanism(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSASLNode(t, map[string]string{saslPrefix + "plain.connections.max.reauth.ms": "60000"})
		if ms := n.dial().login(withScram("bob", bobPassword)).SessionLifetimeMillis; ms != 0 {
			t.Errorf("a mechanism without a limit has a lifetime of %d ms", ms)
		}
		renewed, expired, midway := n.loggedIn(asBob()), n.loggedIn(asBob()), n.loggedIn(asBob())
		time.Sleep(59 * time.Second)
		if resp := renewed.login(asBob()); resp.ErrorCode != 0 || resp.SessionLifetimeMillis != 60_000 {
			t.Errorf("re-authentication: %+v", resp)
		}
		if renewed.handshake(1, sasl.Plain).ErrorCode != kerr.IllegalSaslState.Code {
			t.Error("a second re-authentication within a second was allowed")
		}
		if midway.handshake(1, sasl.Plain); midway.served() {
			t.Error("a request was served in the middle of a re-authentication")
		}
		if !expired.served() {
			t.Error("the session ended early")
		}
		time.Sleep(time.Second)
		if expired.ask(0, kmsg.NewPtrHeartbeatRequest()) != nil || !renewed.served() {
			t.Error("after a minute only the renewed session may be served")
		}
		for want, m := range map[string]kgosasl.Mechanism{
			"Cannot change principals during re-authentication from User.bob: User.alice": asAlice(),
			"is not supported for re-authentication of mechanism 'PLAIN'":                 withScram("bob", bobPassword),
		} {
			c := n.loggedIn(asBob())
			if resp := c.login(m); resp.ErrorCode != kerr.SaslAuthenticationFailed.Code ||
				!strings.Contains(*resp.ErrorMessage, want) || c.served() {
				t.Errorf("want %q, got error code %d", want, resp.ErrorCode)
			}
		}
	})
}

func TestAClientOutlivesManySessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSASLNode(t, map[string]string{"connections.max.reauth.ms": "5000"})
		alice := n.as(asAlice())
		alice.topic(t, "long", 1)
		cl := alice.client(t, kgo.DefaultProduceTopic("long"))
		for i := range 20 {
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Value: fmt.Append(nil, i)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		if log := n.log.String(); strings.Contains(log, "did not re-authenticate") {
			t.Errorf("a session expired:\n%s", log)
		}
		alice.consumeAll(t, "long", 20)
	})
}
