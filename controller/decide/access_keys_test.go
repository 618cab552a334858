package decide

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/internal/accesskey"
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
