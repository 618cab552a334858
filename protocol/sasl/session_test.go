package sasl

import (
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const plainUsersLine = "plain.sasl.jaas.config=" + PlainModule + ` required user_alice="right" user_bob="right";`

func plainLogin(t *testing.T, s *Server, from netip.AddrPort, user, password string) error {
	session, wait := s.NewSession(from), waitOn(t.Context())
	if err := session.Handshake(Plain, wait); err != nil {
		return err
	}
	_, err := session.Authenticate([]byte("\x00"+user+"\x00"+password), wait)
	return err
}

func TestParallelGuessesAreThrottledWithoutLockingOthersOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serverOf(t, optionsOf("sasl.enabled.mechanisms=PLAIN", plainUsersLine))
		guesser := func(i int) netip.AddrPort { return netip.MustParseAddrPort(fmt.Sprintf("[2001:db8::%x]:1", i)) }
		if err := plainLogin(t, s, guesser(0), "alice", "right"); err != nil {
			t.Fatal(err)
		}
		var checked atomic.Int32
		var guesses sync.WaitGroup
		for i := range 1000 {
			guesses.Go(func() {
				f, _ := errors.AsType[*Failure](plainLogin(t, s, guesser(i), "bob", fmt.Sprint("guess", i)))
				if f.Reason != Throttled {
					checked.Add(1)
				}
			})
		}
		synctest.Wait()
		start := time.Now()
		if f, ok := errors.AsType[*Failure](plainLogin(t, s, guesser(0), "bob", "right")); !ok || f.Reason != Throttled {
			t.Errorf("the right guess was checked out of turn: %v", f)
		}
		err := errors.Join(plainLogin(t, s, guesser(0), "alice", "right"), plainLogin(t, s, somewhere, "bob", "right"))
		if err != nil || time.Since(start) > 0 {
			t.Errorf("a known user and another address got %v after %v", err, time.Since(start))
		}
		guesses.Wait()
		if want := int32((failureBurst + maxQueueing) / failureCost); checked.Load() != want {
			t.Errorf("%d guesses were checked, want %d", checked.Load(), want)
		}
		if err := plainLogin(t, s, guesser(0), "bob", "right"); err != nil || time.Since(start) > maxQueueing+failureCost {
			t.Errorf("after the guesses: %v at %v", err, time.Since(start))
		}
	})
}

func TestSuccessfulLoginsAreNeverThrottled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, start := serverOf(t, optionsOf("sasl.enabled.mechanisms=PLAIN", plainUsersLine)), time.Now()
		for range 500 {
			if err := plainLogin(t, s, somewhere, "alice", "right"); err != nil || time.Since(start) > 0 {
				t.Fatal(err, time.Since(start))
			}
		}
	})
}

func TestThrottleRemembersABoundedNumberOfSources(t *testing.T) {
	var throttle Throttle
	address := somewhere.Addr()
	for range maxSources + 100 {
		address = address.Next()
		from := source{address, "alice"}
		throttle.succeeded(from, 0, throttle.reserve(from, 0, time.Time{}))
	}
	if len(throttle.addresses) != maxSources || len(throttle.users) != maxSources {
		t.Errorf("%d addresses and %d users", len(throttle.addresses), len(throttle.users))
	}
}

// initialOnly is the credentials of a node that has no metadata.
type initialOnly struct{ noCredentials }

func (initialOnly) UseInitialUsers() bool { return true }

func TestCheckPasswordRefusesInitialUsersWithoutMetadata(t *testing.T) {
	o := optionsOf("sasl.enabled.mechanisms=SCRAM-SHA-256,PLAIN", plainUsersLine,
		InitialUsersSetting+"=SCRAM-SHA-256=[name=admin,password=right]")
	o.Credentials = initialOnly{}
	all := Servers{serverOf(t, o)}
	for _, c := range []struct {
		user, password string
		ok             bool
	}{{"alice", "right", true}, {"alice", "", false}, {"admin", "right", false}, {"", "", false}} {
		if id, err := all.CheckPassword(t.Context(), c.user, c.password, somewhere); (err == nil) != c.ok ||
			c.ok && id.Principal.Name != c.user {
			t.Errorf("%+v: got %v, %v", c, id, err)
		}
	}
	if _, err := all.CheckToken(t.Context(), "a.b.c", somewhere); !errors.Is(err, ErrNoMechanism) {
		t.Errorf("a token without OAUTHBEARER: %v", err)
	}
}

// FuzzSession feeds two messages to each mechanism. No input knows a secret, so none may log in.
func FuzzSession(f *testing.F) {
	f.Add(uint8(0), []byte("a\x00alice\x00pass"), []byte{})
	f.Add(uint8(1), []byte("n,a=a=2Cb,n=a=2Cb,r=abc,tokenauth=true"), []byte("c=biws,r=abc,p=AAAA"))
	f.Add(uint8(1), []byte("n,,n=node,r=abc,ottlanode=true"), []byte("c=biws,r=,x=y,p="))
	f.Add(uint8(2), []byte("n,,\x01auth=Bearer eyJhbGciOiJFUzI1NiJ9.e30.AAAA\x01k=v\x01\x01"), []byte{1})
	secret := string(newSalt())
	s := serverOf(f, optionsOf(append(newProvider(f).settings(), "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,OAUTHBEARER",
		"plain.sasl.jaas.config="+PlainModule+" required user_alice="+secret+";", tokenKeySetting+"="+secret,
		"scram-sha-256.sasl.jaas.config="+ScramModule+" required username=node password="+secret+";")...))
	noWait := func(<-chan struct{}) error { return nil }
	f.Fuzz(func(t *testing.T, mechanism uint8, first, second []byte) {
		session := s.NewSession(somewhere)
		if err := session.Handshake(s.names[int(mechanism)%len(s.names)], noWait); err != nil {
			t.Fatal(err)
		}
		for _, message := range [][]byte{first, second} {
			if step, _ := session.Authenticate(message, noWait); step.Identity != nil || session.Valid(time.Now()) {
				t.Fatalf("logged in with %q, %q", first, second)
			}
		}
		if m, err := parseClientFinal(string(second)); err == nil && len(m.withoutProof) >= len(second) {
			t.Errorf("the proof of %q is part of what it signs", second)
		}
		if _, _, n, err := parseServerFirst(string(first), "a"); err == nil && (n < MinIterations || n > MaxIterations) {
			t.Errorf("a server may ask for %d iterations", n)
		}
	})
}
