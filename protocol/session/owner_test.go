package session

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

func TestOnlyItsPrincipalCanUseOrCloseASession(t *testing.T) {
	c, m := NewCache(Options{Slots: 10, MaxPartitions: 10}), newMetadata()
	m.create("salaries", 1)
	send := func(user string, f fetch) (id int32, err error) {
		var x Context
		f.version, f.replica = 12, -1
		if err := c.Begin(protocol.Principal{Type: "User", Name: user}, &x, f.scanner(t), m, start); err != nil {
			return 0, err
		}
		defer x.End()
		return x.SessionID(), nil
	}
	id, err := send("alice", fetch{want: []wanted{{name: "salaries"}}})
	if err != nil || id == 0 {
		t.Fatal(id, err)
	}
	for _, epoch := range []int32{1, 2} { // the right epoch and a wrong one look the same
		if _, err := send("bob", fetch{id: id, epoch: epoch}); !errors.Is(err, kerr.FetchSessionIDNotFound) {
			t.Errorf("bob in alice's session, epoch %d: %v", epoch, err)
		}
	}
	if _, err := send("bob", fetch{id: id, epoch: -1}); err != nil {
		t.Fatal(err)
	}
	if _, err := send("alice", fetch{id: id, epoch: 1}); err != nil {
		t.Errorf("alice after bob's requests: %v", err)
	}
}

func TestASessionKeepsNoNameThatIsTooLongForATopic(t *testing.T) {
	c, m := NewCache(Options{Slots: 10, MaxPartitions: 10}), newMetadata()
	long := []wanted{{name: strings.Repeat("x", maxTopicName+1)}}
	x := c.mustBegin(t, fetch{version: 12, replica: -1, want: long}, m, 0)
	if x.SessionID() != 0 || x.Len() != 1 {
		t.Fatalf("session %d with %d partitions, want an answer without a session", x.SessionID(), x.Len())
	}
	x = c.mustBegin(t, fetch{version: 12, replica: -1, want: []wanted{{name: "absent"}}}, m, 0)
	next := fetch{version: 12, replica: -1, id: x.SessionID(), epoch: 1, want: long}
	x.End()
	err := c.Begin(protocol.Anonymous, x, next.scanner(t), m, start)
	if !errors.Is(err, kerr.FetchSessionIDNotFound) || c.stats() != (stats{}) {
		t.Fatalf("error %v, and the cache holds %+v", err, c.stats())
	}
}
