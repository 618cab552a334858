package decide

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/internal/meta/accesskey"
)

func TestChangesOfAccessKeys(t *testing.T) {
	type change = accesskey.Change
	const level = record.LevelOfLeases
	old, fresh := accesskey.Generate("alice"), accesskey.Generate("alice")
	for name, c := range map[string]struct {
		level       int16
		keysOfBob   int
		change      change
		wantRecords int
		want        error
	}{
		"create":       {level, maxAccessKeysOfUser, fresh, 1, nil},
		"retry":        {level, 0, old, 0, nil},
		"old level":    {level - 1, 0, fresh, 0, kerr.UnsupportedVersion},
		"no user":      {level, 0, change{Delete: true}, 0, kerr.UnacceptableCredential},
		"anonymous":    {level, 0, accesskey.Generate("ANONYMOUS"), 0, kerr.UnacceptableCredential},
		"bad id":       {level, 0, change{User: "bob", ID: "a/b", Secret: old.Secret}, 0, kerr.UnacceptableCredential},
		"short secret": {level, 0, change{User: "bob", ID: fresh.ID, Secret: "A"}, 0, kerr.UnacceptableCredential},
		"taken id":     {level, 0, change{User: "bob", ID: old.ID, Secret: old.Secret}, 0, kerr.DuplicateResource},
		"full user":    {level, maxAccessKeysOfUser, accesskey.Generate("bob"), 0, kerr.PolicyViolation},
		"full cluster": {level, maxAccessKeys - 1, fresh, 0, kerr.PolicyViolation},
		"delete one":   {level, 3, change{User: "bob", ID: "1", Delete: true}, 1, nil},
		"delete all":   {level, 3, change{User: "bob", Delete: true}, 3, nil},
		"wrong owner":  {level, 3, change{User: "bob", ID: old.ID, Delete: true}, 0, kerr.ResourceNotFound},
	} {
		records := []*record.Record{record.Of(&record.AccessKey{Id: old.ID, User: old.User, Secret: old.Secret})}
		for i := range c.keysOfBob {
			records = append(records, record.Of(&record.AccessKey{Id: fmt.Sprint(i), User: "bob"}))
		}
		v, env := withTokenKey(c.level, records...)
		req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		accesskey.Write(&req.UnknownTags, c.change)
		o, err := Decide(env, v, time.Unix(1, 0), callerNamed("admin"), req)
		if !errors.Is(err, c.want) || len(o.Records) != c.wantRecords {
			t.Errorf("%s: %d records and %v, want %d and %v", name, len(o.Records), err, c.wantRecords, c.want)
		}
	}
}

func TestAccessKeysGoWithTheLastPasswordOfTheirUser(t *testing.T) {
	users := map[string]struct {
		passwords, deletions []int8
		keepsKey             bool
	}{
		"last":            {[]int8{2}, []int8{2}, false},
		"one of two":      {[]int8{1, 2}, []int8{1}, true},
		"wrong mechanism": {[]int8{1}, []int8{2}, true},
		"named twice":     {[]int8{1}, []int8{1, 1}, true},
		"no password":     {nil, []int8{1}, true},
		"new password":    {[]int8{1}, nil, true},
		"not named":       {nil, nil, true},
	}
	var records []*record.Record
	req := &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		{Name: "new password", Mechanism: 1, Iterations: 4096, SaltedPassword: []byte("x")},
	}}
	for name, u := range users {
		records = append(records, record.Of(&record.AccessKey{Id: name, User: name}))
		for _, m := range u.passwords {
			records = append(records, record.Of(&record.ScramCredential{User: name, Mechanism: int32(m)}))
		}
		for _, m := range u.deletions {
			req.Deletions = append(req.Deletions, kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: name, Mechanism: m})
		}
	}
	v, env := withTokenKey(record.LevelOfLeases, records...)
	o, err := Decide(env, v, time.Unix(1, 0), callerNamed("admin"), req)
	if err != nil {
		t.Fatal(err)
	}
	v, _ = v.Apply(2, 1, o.Records)
	for name, u := range users {
		if kept := v.AccessKey(name) != nil; kept != u.keepsKey {
			t.Errorf("%s: keeps its key: %t, want %t", name, kept, u.keepsKey)
		}
	}
}
