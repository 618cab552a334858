package authz

import (
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/config"
)

// The rules themselves are compared with a naive model in integration/access.

var (
	alice  = protocol.Principal{Type: "User", Name: "alice"}
	admin  = protocol.Principal{Type: "User", Name: "admin"}
	host   = netip.MustParseAddr("10.0.0.1")
	orders = protocol.Resource{Type: protocol.ResourceTopic, Name: "team-7.orders"}
)

func writeACL(kind acl.PatternType, name, principal, host string, permission acl.Permission) acl.ACL {
	return acl.ACL{
		Pattern: acl.Pattern{Resource: protocol.ResourceTopic, Type: kind, Name: name},
		Entry:   acl.Entry{Principal: principal, Host: host, Operation: protocol.OpWrite, Permission: permission},
	}
}

func apply(img *image.Image, removed bool, acls ...acl.ACL) *image.Image {
	var records []*record.Record
	for _, a := range acls {
		records = append(records, image.ACLRecord(a, removed))
	}
	next, _ := img.Apply(img.Offset()+1, 1, records)
	return next
}

func TestOnlySuperUsersAreAllowedBeforeTheMetadataIsLoaded(t *testing.T) {
	var img *image.Image
	a := New(Settings{SuperUsers: []protocol.Principal{admin}, AllowIfNoACL: true}, func() *image.Image { return img })
	for _, img = range []*image.Image{nil, image.Empty()} {
		if a.AllowedFrom(alice, host, protocol.OpWrite, orders) || a.AllowedOnAny(alice, host, protocol.OpWrite, orders.Type) {
			t.Error("alice is allowed")
		}
		if !a.AllowedFrom(admin, host, protocol.OpWrite, orders) {
			t.Error("the super user is denied")
		}
	}
	if img = apply(img, false); !a.AllowedFrom(alice, host, protocol.OpWrite, orders) {
		t.Error("the default does not apply in a cluster without ACLs")
	}
	if a.AllowedByACL(alice, host, protocol.OpWrite, orders) || a.AllowedByACL(admin, host, protocol.OpWrite, orders) {
		t.Error("AllowedByACL is true without an ACL")
	}
	img = apply(img, false, writeACL(acl.Literal, "*", acl.Everyone, "*", acl.Deny))
	if !a.AllowedFrom(admin, host, protocol.OpWrite, orders) || !a.AllowedOnAny(admin, host, protocol.OpWrite, orders.Type) {
		t.Error("a Deny applies to the super user")
	}
}

func TestAnUnknownHostMatchesEveryDenyAndNoAllow(t *testing.T) {
	for want, acls := range map[bool][][]acl.ACL{
		true: {{writeACL(acl.Literal, "*", "User:alice", "*", acl.Allow)}},
		false: {
			{writeACL(acl.Literal, "*", "User:alice", "0.0.0.0/0", acl.Allow)},
			{writeACL(acl.Literal, "*", "User:alice", "*", acl.Allow), writeACL(acl.Literal, "*", "User:*", "::1", acl.Deny)},
		},
	} {
		for _, list := range acls {
			img := apply(image.Empty(), false, list...)
			if got := New(Settings{}, func() *image.Image { return img }).Allowed(alice, protocol.OpWrite, orders); got != want {
				t.Errorf("%v: allowed: %t", list, got)
			}
		}
	}
}

// An Allow and the Deny that limits it come and go together, so the Allow alone is never seen.
func TestADecisionNeverSeesHalfAChange(t *testing.T) {
	pair := []acl.ACL{
		writeACL(acl.Prefixed, "team-", "User:alice", "*", acl.Allow), writeACL(acl.Literal, orders.Name, "User:*", "*", acl.Deny),
	}
	var current atomic.Pointer[image.Image]
	current.Store(image.Empty())
	a := New(Settings{}, current.Load)
	var readers sync.WaitGroup
	for range 2 {
		readers.Go(func() {
			for range 20_000 {
				if a.AllowedFrom(alice, host, protocol.OpWrite, orders) {
					t.Error("the Allow is in force without the Deny")
					return
				}
			}
		})
	}
	for i := range 500 {
		current.Store(apply(current.Load(), i%2 == 1, pair...))
		other := protocol.Resource{Type: protocol.ResourceTopic, Name: "team-8"}
		if a.AllowedFrom(alice, host, protocol.OpWrite, other) != (i%2 == 0) {
			t.Fatal("a decision is older than the image")
		}
	}
	readers.Wait()
}

// largeCluster has 10,000 ACLs: literal and prefixed ones of many users, some on one topic, and some
// on the wildcard.
func largeCluster() *image.Image {
	acls := []acl.ACL{writeACL(acl.Prefixed, "team-7.", "User:alice", "10.0.0.0/8", acl.Allow)}
	for i := 1; len(acls) < 10_000; i++ {
		user := fmt.Sprint("User:service-", i)
		acls = append(acls, []acl.ACL{
			writeACL(acl.Literal, fmt.Sprint("topic-", i), user, "*", acl.Allow),
			writeACL(acl.Prefixed, fmt.Sprintf("team-%d.", i), user, "*", acl.Allow),
			writeACL(acl.Literal, orders.Name, user, "*", acl.Allow),
			writeACL(acl.Literal, "*", user, "*", acl.Deny),
		}[min(i%10, 3)])
	}
	return apply(image.Empty(), false, acls...)
}

func TestDecisionsDoNotAllocate(t *testing.T) {
	img := largeCluster()
	a := New(Settings{}, func() *image.Image { return img })
	if n := testing.AllocsPerRun(100, func() {
		if !a.AllowedFrom(alice, host, protocol.OpWrite, orders) || a.AllowedFrom(admin, host, protocol.OpWrite, orders) ||
			!a.AllowedOnAny(alice, host, protocol.OpWrite, orders.Type) {
			t.Error("wrong decision")
		}
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkDecisionAmong10000ACLs(b *testing.B) {
	img := largeCluster()
	a := New(Settings{}, func() *image.Image { return img })
	a.index()
	for b.Loop() {
		a.AllowedFrom(alice, host, protocol.OpWrite, orders)
	}
}

func BenchmarkIndexAfterAChangeAmong10000ACLs(b *testing.B) {
	img := largeCluster()
	previous := newIndex(img, &index{})
	changed := apply(img, false, writeACL(acl.Literal, "new", "User:alice", "*", acl.Allow))
	for b.Loop() {
		newIndex(changed, previous)
	}
}

func TestParseSettings(t *testing.T) {
	on := func(name, value string) map[string]string {
		return map[string]string{config.AuthorizerClass: config.StandardAuthorizer, name: value}
	}
	s, err := ParseSettings(on(config.SuperUsers, " User:admin ;; User:CN=a,O=b:c;"))
	if err != nil || fmt.Sprint(s) != "{true [User:admin User:CN=a,O=b:c] false}" {
		t.Errorf("%v, %v", s, err)
	}
	if s, err := ParseSettings(on(config.AllowIfNoACL, "TRUE ")); err != nil || !s.AllowIfNoACL {
		t.Errorf("%v, %v", s, err)
	}
	if s, err := ParseSettings(on(config.AllowIfNoACL, "yes")); err != nil || s.AllowIfNoACL {
		t.Errorf("a value other than true: %v, %v", s, err)
	}
	if s, err := ParseSettings(map[string]string{config.SuperUsers: "admin"}); err != nil || s.Enabled {
		t.Errorf("without a class: %v, %v", s, err)
	}
	for name, value := range map[string]string{
		config.AuthorizerClass: "kafka.security.authorizer.AclAuthorizer", config.SuperUsers: "admin",
	} {
		if _, err := ParseSettings(on(name, value)); err == nil || !strings.HasPrefix(err.Error(), name) {
			t.Errorf("%s=%s: %v", name, value, err)
		}
	}
}
