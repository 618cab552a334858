package main

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
)

func TestAccessKeysAreCreatedListedAndDeleted(t *testing.T) {
	b := startSecuredBroker(t)
	password, _, _ := strings.Cut(b.admin("user create alice"), " ")
	out := b.admin("user key alice")
	printed := regexp.MustCompile(`AWS_ACCESS_KEY_ID=(\w{20}) AWS_SECRET_ACCESS_KEY=(\w{40})$`).FindStringSubmatch(out)
	if printed == nil {
		t.Fatalf("printed %q", out)
	}
	id, secret := printed[1], printed[2]
	var key map[string]string
	if err := json.Unmarshal([]byte(b.admin("user key CN=robot -o json")), &key); err != nil ||
		key["user"] != "CN=robot" || len(key["access_key_id"]) != 20 || len(key["secret_access_key"]) != 40 {
		t.Fatalf("printed %v: %v", key, err)
	}
	b.admin("user key alice")
	expectKeys := func(user string, want int) {
		t.Helper()
		if got := b.admin("user key list " + user); strings.Count(got, " OTLA") != want || strings.Contains(got, secret) {
			t.Errorf("listed %q, want %d keys", got, want)
		}
	}
	expectKeys("", 3)
	expectKeys("alice", 2)

	const denied = "no ACL allows you that on the cluster"
	b.fails("allow alice describe cluster", b.as("alice", password, "user key list")...)
	b.admin("acl allow alice describe cluster")
	b.fails(denied, b.as("alice", password, "user key alice")...)
	b.fails(denied, b.as("alice", password, "user key delete "+id)...)

	b.admin("user key delete " + id)
	b.fails("does not exist", b.asAdmin("user key delete "+id)...)
	b.fails("not the id of a key", b.asAdmin("user key delete alice")...)
	b.fails(`unexpected argument "bob"`, b.asAdmin("user key alice bob")...)
	expectKeys("alice", 1)
	b.admin("user delete alice")
	expectKeys("", 1)
	b.admin("user delete CN=robot")
	expectKeys("", 0)
	b.fails("does not exist", b.asAdmin("user delete alice")...)
}

func TestUserCommandsShowWhoHasAccessKeys(t *testing.T) {
	b := startSecuredBroker(t)
	b.admin("user create alice")
	b.admin("user key alice")
	b.admin("user key robot")
	for line, want := range map[string]string{
		"user list":                    "alice SCRAM-SHA-512 4096 alice access-key - robot access-key -",
		"user set-password alice":      "access keys keep working",
		"acl deny Robot write topic/a": `does not match the user "robot"`,
	} {
		if got := b.admin(line); !strings.Contains(got, want) {
			t.Errorf("ottla %s printed %q, want %q", line, got, want)
		}
	}
	if got := b.admin("user list -o json"); strings.Contains(got, "access-key") || !strings.Contains(got, "alice") {
		t.Errorf("the JSON output must have just the SCRAM credentials: %s", got)
	}
	b.fails("it has only access keys", b.asAdmin("user set-password robot")...)
}
