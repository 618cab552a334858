package decide

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/sasl"
)

// Any authenticated user may create tokens, so their number and size are bounded.
const (
	maxTokens             = 20_000
	maxTokensPerRequester = 5_000
	maxRenewerBytes       = 8 << 10 // of all renewers of a token
)

// tokenKey returns the key with which this controller signs delegation tokens.
func (d *decision) tokenKey() (sasl.TokenKey, error) {
	key := sasl.TokenKeyOf(d.Static)
	if key == "" {
		return "", kerr.DelegationTokenAuthDisabled
	}
	return key, RequireLevel(d.view, record.LevelOfSecurity, "Using delegation tokens")
}

// after returns now plus a period that is not negative, in milliseconds, without overflow.
func (d *decision) after(periodMs int64) int64 {
	now := d.now.UnixMilli()
	return now + min(periodMs, math.MaxInt64-max(now, 0))
}

// afterAtMost is after for the period of a setting, or for a shorter one that the client asks for.
func (d *decision) afterAtMost(setting string, askedMs int64) int64 {
	period := d.broker().Int(setting)
	if askedMs > 0 {
		period = min(period, askedMs)
	}
	return d.after(period)
}

// createToken decides key 38. The node that received the request has authorized it.
func (d *decision) createToken(req *kmsg.CreateDelegationTokenRequest) (Outcome, error) {
	owner, requester := sasl.TokenOwner(req, d.by.Principal), d.by.Principal
	renewers, err := tokenRenewers(req, owner)
	if err != nil {
		return Outcome{}, err
	}
	key, err := d.tokenKey()
	if err != nil {
		return Outcome{}, err
	}
	if !validUserName(requester.Name) || !d.mayHoldAnotherToken(requester.String()) {
		return Outcome{}, kerr.PolicyViolation
	}
	t := &image.DelegationToken{
		ID: d.NewTopicID().String(), Owner: owner.String(), Requester: requester.String(), Renewers: renewers,
		IssueTimestampMs: d.now.UnixMilli(),
		MaxTimestampMs:   d.afterAtMost("delegation.token.max.lifetime.ms", req.MaxLifetimeMillis),
	}
	t.ExpiryTimestampMs = min(t.MaxTimestampMs, d.afterAtMost("delegation.token.expiry.time.ms", 0))
	d.records = append(d.records, t.Record())

	resp := req.ResponseKind().(*kmsg.CreateDelegationTokenResponse)
	resp.TokenID, resp.HMAC, resp.PrincipalType, resp.PrincipalName = t.ID, key.HMAC(t.ID), owner.Type, owner.Name
	resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName = requester.Type, requester.Name
	resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = t.IssueTimestampMs, t.ExpiryTimestampMs, t.MaxTimestampMs
	return d.outcome(resp, false)
}

// tokenRenewers checks the principals of a new token and returns its renewers.
func tokenRenewers(req *kmsg.CreateDelegationTokenRequest, owner protocol.Principal) ([]string, error) {
	const user = "User"
	if owner.Type != user {
		return nil, kerr.InvalidPrincipalType
	}
	valid, size := validUserName(owner.Name), 0
	var renewers []string
	for _, r := range req.Renewers {
		if r.PrincipalType != user {
			return nil, kerr.InvalidPrincipalType
		}
		valid, size = valid && validUserName(r.PrincipalName), size+len(r.PrincipalName)
		renewers = append(renewers, user+":"+r.PrincipalName)
	}
	if !valid || size > maxRenewerBytes || len(renewers) > record.MaxRenewers {
		return nil, kerr.InvalidRequest
	}
	return renewers, nil
}

func (d *decision) mayHoldAnotherToken(requester string) bool {
	all := d.view.DelegationTokenCount()
	if all < maxTokensPerRequester {
		return true
	}
	own := 0
	for _, t := range d.view.DelegationTokens() {
		if t.Requester == requester {
			own++
		}
	}
	return all < maxTokens && own < maxTokensPerRequester
}

// findToken returns the token with this HMAC.
func (d *decision) findToken(hmac []byte) (*image.DelegationToken, error) {
	key, err := d.tokenKey()
	if err != nil {
		return nil, err
	}
	matches := key.Matcher(hmac)
	for _, t := range d.view.DelegationTokens() {
		if matches(t.ID) {
			return t, nil
		}
	}
	return nil, kerr.DelegationTokenNotFound
}

func (d *decision) mayRenew(t *image.DelegationToken) bool {
	caller := d.by.Principal.String()
	return t.Owner == caller || slices.Contains(t.Renewers, caller)
}

func (d *decision) tokenExpired(t *image.DelegationToken) bool {
	return min(t.ExpiryTimestampMs, t.MaxTimestampMs) < d.now.UnixMilli()
}

// setTokenExpiry moves a token's expiry, but not past its maximum lifetime, and returns it.
func (d *decision) setTokenExpiry(t *image.DelegationToken, expiryMs int64) int64 {
	changed := *t
	changed.ExpiryTimestampMs = min(t.MaxTimestampMs, expiryMs)
	d.records = append(d.records, changed.Record())
	return changed.ExpiryTimestampMs
}

// renewToken decides key 39.
func (d *decision) renewToken(req *kmsg.RenewDelegationTokenRequest) (Outcome, error) {
	resp := req.ResponseKind().(*kmsg.RenewDelegationTokenResponse)
	switch t, err := d.findToken(req.HMAC); {
	case err != nil:
		resp.ErrorCode = protocol.ErrorCode(err)
	case d.tokenExpired(t):
		resp.ErrorCode = kerr.DelegationTokenExpired.Code
	case !d.mayRenew(t):
		resp.ErrorCode = kerr.DelegationTokenOwnerMismatch.Code
	default:
		resp.ExpiryTimestamp = d.setTokenExpiry(t, d.afterAtMost("delegation.token.expiry.time.ms", req.RenewTimeMillis))
	}
	return d.outcome(resp, false)
}

// expireToken decides key 40.
func (d *decision) expireToken(req *kmsg.ExpireDelegationTokenRequest) (Outcome, error) {
	resp := req.ResponseKind().(*kmsg.ExpireDelegationTokenResponse)
	switch t, err := d.findToken(req.HMAC); {
	case err != nil:
		resp.ErrorCode = protocol.ErrorCode(err)
	case !d.mayRenew(t):
		resp.ErrorCode = kerr.DelegationTokenOwnerMismatch.Code
	case req.ExpiryPeriodMillis < 0:
		resp.ExpiryTimestamp = d.now.UnixMilli()
		d.records = append(d.records, record.Of(&record.DelegationTokenRemoval{Id: t.ID}))
	case d.tokenExpired(t):
		resp.ErrorCode = kerr.DelegationTokenExpired.Code
	default:
		resp.ExpiryTimestamp = d.setTokenExpiry(t, d.after(req.ExpiryPeriodMillis))
	}
	return d.outcome(resp, false)
}

// SweepTokensRequest asks the active controller to remove all expired delegation tokens. It has no
// form on the wire: if it is forwarded, it arrives as a request to expire a token that does not exist.
type SweepTokensRequest struct {
	kmsg.ExpireDelegationTokenRequest
}

// NewSweepTokensRequest returns a request in a version that every controller reads.
func NewSweepTokensRequest() *SweepTokensRequest {
	return &SweepTokensRequest{kmsg.ExpireDelegationTokenRequest{Version: 1}}
}

func (d *decision) sweepTokens(req *SweepTokensRequest) (Outcome, error) {
	for _, t := range d.view.DelegationTokens() {
		if d.tokenExpired(t) {
			d.records = append(d.records, record.Of(&record.DelegationTokenRemoval{Id: t.ID}))
		}
	}
	return d.divisible(req.ResponseKind())
}
