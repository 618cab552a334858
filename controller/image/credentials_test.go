package image

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"

	"ottla/controller/record"
	"ottla/protocol/config"
)

func TestCredentialsTokensAndGroupConfigsSurviveASnapshotAndLeaveNoTrace(t *testing.T) {
	credential := &ScramCredential{User: "alice", Mechanism: 2, Iterations: 4096, Salt: []byte{1}, StoredKey: []byte{2},
		ServerKey: []byte{3}}
	token := &DelegationToken{ID: "id", Owner: "User:a", Requester: "User:b", Renewers: []string{"User:c"},
		IssueTimestampMs: 1, MaxTimestampMs: 3, ExpiryTimestampMs: 2}
	setting := func(value *string) *record.Record {
		return record.Of(&record.Config{ResourceType: int32(config.Group), ResourceName: "g", Name: "n", Value: value})
	}
	before, _ := Empty().Apply(0, 1, []*record.Record{
		credential.Record(), token.Record(), (&DelegationToken{ID: "other", Renewers: []string{"User:d"}}).Record(),
		setting(new("v")), record.Of(&record.AccessKey{Id: "key", User: "alice", Secret: "s", CreatedMs: 4}),
	})
	img, _, err := Empty().ApplyList(0, 1, record.Encode(slices.Collect(before.Snapshot())))
	if err != nil || img.Hash() != before.Hash() || !reflect.DeepEqual(img.ScramCredential("alice", 2), credential) ||
		img.ScramCredential("alice", 1) != nil || !reflect.DeepEqual(img.DelegationToken("id"), token) ||
		!slices.Equal(img.ConfigResources(config.Group), []string{"g"}) || img.ConfigResources(config.Topic) != nil {
		t.Fatalf("%v: %v, %v", err, img.ScramCredentials(), img.DelegationTokens())
	}
	if key := img.AccessKey("key"); key == nil || *key != (AccessKey{"key", "alice", "s", 4}) {
		t.Errorf("the snapshot has %v", key)
	}
	after, _ := img.Apply(1, 1, []*record.Record{
		record.Of(&record.AccessKeyRemoval{Id: "key"}),
		record.Of(&record.ScramCredentialRemoval{User: "alice", Mechanism: 2}), setting(nil),
		record.Of(&record.DelegationTokenRemoval{Id: "id"}), record.Of(&record.DelegationTokenRemoval{Id: "other"}),
	})
	if after.Hash() != Empty().Hash() || img.Hash() != before.Hash() {
		t.Error("the removals left something behind, or changed the older image")
	}
}

func TestACredentialPrintsWithoutItsSecrets(t *testing.T) {
	secret := []byte("secret")
	c := &ScramCredential{User: "alice", Salt: secret, StoredKey: secret, ServerKey: secret}
	var out strings.Builder
	fmt.Fprintf(&out, "%v %+v %#v %s", c, *c, c, c)
	slog.New(slog.NewJSONHandler(&out, nil)).Info("", "credential", c)
	if err := json.NewEncoder(&out).Encode(c); err != nil {
		t.Fatal(err)
	}
	for _, form := range []string{"secret", "115 101", "0x73", "c2VjcmV0"} {
		if strings.Contains(out.String(), form) {
			t.Errorf("%q is in %s", form, &out)
		}
	}
}
