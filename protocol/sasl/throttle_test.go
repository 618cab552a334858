package sasl

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// throttledLogins is a server's throttle and failure delay, with clients at one address.
type throttledLogins struct {
	*Server
	ctx     context.Context
	clients sync.WaitGroup
	checked atomic.Int32 // wrong passwords
}

func withThrottle(t *testing.T, test func(*testing.T, *throttledLogins)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		l := &throttledLogins{Server: serverOf(t, optionsOf("sasl.enabled.mechanisms=PLAIN", plainUsersLine)), ctx: ctx}
		defer l.clients.Wait()
		defer cancel()
		test(t, l)
	})
}

// hidden logs in as SCRAM does, without showing the throttle the password.
func (l *throttledLogins) hidden(user, password string) error {
	c := caller{somewhere, waitOn(l.ctx)}
	return l.fail(c, ScramSHA256, l.o.Throttle.attempt(c, user, 0, func() *Failure {
		if password == "right" {
			return nil
		}
		l.checked.Add(1)
		return wrongPassword(user, true)
	}))
}

func (l *throttledLogins) basic(user, password string) error {
	_, err := Servers{l.Server}.CheckPassword(l.ctx, user, password, somewhere)
	return err
}

// every calls try at intervals, without waiting for its answer.
func (l *throttledLogins) every(interval time.Duration, try func(i int)) {
	l.clients.Go(func() {
		for i := 0; l.ctx.Err() == nil; i++ {
			l.clients.Go(func() { try(i) })
			time.Sleep(interval)
		}
	})
}

func expectPromptLogins(t *testing.T, logIn func(user, password string) error, users ...string) {
	t.Helper()
	for range 50 {
		for _, user := range users {
			start := time.Now()
			if err := logIn(user, "right"); err != nil || time.Since(start) > 0 {
				t.Fatalf("%s got %v after %v", user, err, time.Since(start))
			}
		}
		time.Sleep(370 * time.Millisecond)
	}
}

func TestAnOldPasswordDoesNotSlowGoodLogins(t *testing.T) {
	for _, mechanism := range []string{Plain, "Basic", ScramSHA256} {
		t.Run(mechanism, func(t *testing.T) {
			withThrottle(t, func(t *testing.T, l *throttledLogins) {
				logIn, clients := l.basic, 200
				switch mechanism {
				case Plain:
					logIn = func(user, password string) error { return plainLogin(t, l.Server, somewhere, user, password) }
				case ScramSHA256:
					logIn, clients = l.hidden, 60
				}
				for range clients {
					l.clients.Go(func() {
						for l.ctx.Err() == nil {
							start := time.Now()
							if err := logIn("alice", "old"); err == nil || time.Since(start) > maxHold {
								t.Errorf("the old password got %v after %v", err, time.Since(start))
							}
							time.Sleep(50 * time.Millisecond) // the client's backoff
						}
					})
					time.Sleep(time.Millisecond)
				}
				time.Sleep(20 * time.Second)
				expectPromptLogins(t, logIn, "bob", "alice")
			})
		})
	}
}

func TestGuessesForOneUserDoNotSlowAnotherWhoHasNotLoggedIn(t *testing.T) {
	withThrottle(t, func(t *testing.T, l *throttledLogins) {
		l.every(5*time.Millisecond, func(int) { _ = l.hidden("alice", "guess") })
		time.Sleep(10 * time.Second)
		expectPromptLogins(t, l.hidden, "bob")
	})
}

func TestAGuesserWhoDoesNotWaitForAnswersGetsTenChecksASecondOfEachBudget(t *testing.T) {
	for users, budgets := range map[int]int32{1: 1, 1000: lentBudgets + 1} {
		withThrottle(t, func(t *testing.T, l *throttledLogins) {
			l.every(5*time.Millisecond, func(i int) { _ = l.hidden(fmt.Sprint(i%users), "guess") })
			time.Sleep(30 * time.Second)
			if got, most := l.checked.Load(), budgets*(300+31); got > most {
				t.Errorf("%d users: %d guesses were checked in 30 s, want at most %d", users, got, most)
			}
		})
	}
}

func TestARepeatedPasswordIsCheckedAgainButNotOutOfTurn(t *testing.T) {
	var throttle Throttle
	from, old, now := source{somewhere.Addr(), "alice"}, fingerprintOf("alice", "old"), time.Now()
	throttle.succeeded(from, 0, throttle.reserve(from, 0, now))
	throttle.failed(old, throttle.reserve(from, old, now))
	repeat := throttle.reserve(from, old, now)
	if repeat.paidOff != &repeat.budget.repeats {
		t.Error("a repeat counts as a guess")
	}
	for range 100 {
		throttle.reserve(from, 0, now)
	}
	if got, want := throttle.reserve(from, old, now).debt, throttle.reserve(from, 0, now).debt; got != want {
		t.Errorf("a guesser can tell a repeat, with a debt of %v, from a guess with %v", got, want)
	}
	throttle.succeeded(from, old, repeat)
	if again := throttle.reserve(from, old, now); again.paidOff != &again.budget.guesses {
		t.Error("a password that has become right still counts as a wrong one")
	}
}
