package decide

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

// withTokenKey returns a cluster at a metadata level whose controller can sign tokens.
func withTokenKey(level int16, records ...*record.Record) (*image.Image, Env) {
	v, env := threeBrokers()
	v, _ = v.Apply(1, 1, append(records, record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(level)})))
	env.Static = map[string]string{"delegation.token.secret.key": "key"}
	return v, env
}

func callerNamed(name string) protocol.Caller {
	return protocol.Caller{Principal: protocol.Principal{Type: "User", Name: name}}
}

func TestCredentialsAreNotWrittenBeforeTheirLevel(t *testing.T) {
	v, env := withTokenKey(record.LevelOfSecurity - 1)
	for _, req := range []kmsg.Request{
		kmsg.NewPtrCreateDelegationTokenRequest(),
		&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			{Name: "a", Mechanism: 1, Iterations: 4096, SaltedPassword: []byte("x")},
		}},
	} {
		if _, err := Decide(env, v, time.Unix(1, 0), callerNamed("a"), req); !errors.Is(err, kerr.UnsupportedVersion) {
			t.Errorf("%T: got %v", req, err)
		}
	}
}

func TestTokensAreBoundedInNumberAndSize(t *testing.T) {
	var records []*record.Record
	for i := range maxTokensPerRequester {
		records = append(records, (&image.DelegationToken{ID: fmt.Sprint(i), Requester: "User:greedy"}).Record())
	}
	v, env := withTokenKey(record.LevelOfSecurity, records...)
	env.Static["delegation.token.max.lifetime.ms"] = fmt.Sprint(int64(math.MaxInt64))
	for _, c := range []struct {
		requester, renewerType, renewer string
		renewers                        int
		want                            error
	}{
		{"modest", "User", "a", record.MaxRenewers, nil},
		{"greedy", "User", "a", 1, kerr.PolicyViolation},
		{"modest", "Group", "a", 1, kerr.InvalidPrincipalType},
		{"modest", "User", "a", record.MaxRenewers + 1, kerr.InvalidRequest},
		{"modest", "User", strings.Repeat("a", 1000), 9, kerr.InvalidRequest},
		{"modest", "User", "\xff", 1, kerr.InvalidRequest},
	} {
		req := kmsg.NewPtrCreateDelegationTokenRequest()
		for range c.renewers {
			req.Renewers = append(req.Renewers,
				kmsg.CreateDelegationTokenRequestRenewer{PrincipalType: c.renewerType, PrincipalName: c.renewer})
		}
		o, err := Decide(env, v, time.Unix(1, 0), callerNamed(c.requester), req)
		if !errors.Is(err, c.want) {
			t.Errorf("%s with %d renewers: got %v, want %v", c.requester, c.renewers, err, c.want)
		}
		if err != nil {
			continue
		}
		if _, _, err := v.ApplyList(2, 1, record.Encode(o.Records)); err != nil ||
			o.Reply.(*kmsg.CreateDelegationTokenResponse).MaxTimestamp != math.MaxInt64 {
			t.Errorf("the record cannot be read (%v), or its lifetime overflowed", err)
		}
	}
}
