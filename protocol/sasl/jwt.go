package sasl

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"ottla/protocol/config"
)

const (
	oauthPackage     = kafkaSecurity + "oauthbearer."
	unsecuredHandler = oauthPackage + "internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"
	oauthPrefix      = "sasl.oauthbearer."
)

// bearerHandlers are Kafka's classes that validate tokens. The second is the first's name in Kafka 3.
var bearerHandlers = []string{
	oauthPackage + "OAuthBearerValidatorCallbackHandler",
	oauthPackage + "secured.OAuthBearerValidatorCallbackHandler",
	unsecuredHandler,
}

// signatureAlgorithms are all asymmetric: a published key must never work as an HMAC secret.
var signatureAlgorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// maxTokenLifetime keeps a session's lifetime within what clients can count in nanoseconds.
const maxTokenLifetime = 280 * 365 * 24 * time.Hour

// tokenValidator checks the JWTs of one listener.
type tokenValidator struct {
	keys      *keySet  // nil: the operator has asked for unsigned tokens
	audiences []string // empty: not checked
	issuer    string   // "": not checked
	userClaim string
	// groupsClaim returns the claim that lists the user's groups, or "".
	groupsClaim func() string
	skew        time.Duration

	scopeClaim     string
	requiredScopes []string
}

// newTokenValidator returns an error if OAUTHBEARER must be switched off.
func newTokenValidator(set *settings, module map[string]string) (*tokenValidator, error) {
	handler, err := set.class(handlerSetting, bearerHandlers...)
	if strings.HasPrefix(handler, "io.strimzi.") {
		err = fmt.Errorf("%w; in place of Strimzi's oauth.* options, set %s, %[3]sexpected.issuer and "+
			"%[3]sexpected.audience", err, jwksSetting, oauthPrefix)
	}
	if err != nil {
		return nil, err
	}
	v := &tokenValidator{
		audiences: set.list(oauthPrefix + "expected.audience"), issuer: set.text(oauthPrefix + "expected.issuer"),
	}
	claim, usesGroups := set.text(config.GroupsClaim), set.UsesGroups
	v.groupsClaim = func() string {
		if usesGroups != nil && !usesGroups() {
			return ""
		}
		return claim
	}
	if handler == unsecuredHandler {
		v.allowUnsigned(set, module)
		warnUnusedOptions(set, module, "unsecuredValidator", "ssl.")
		return v, nil
	}
	if _, err := set.class(oauthPrefix+"jwt.validator.class",
		oauthPackage+"DefaultJwtValidator", oauthPackage+"BrokerJwtValidator"); err != nil {
		return nil, err
	}
	if set.text(jwksSetting) == "" {
		return nil, fmt.Errorf("OAUTHBEARER needs %s to verify tokens. For tests with unsigned tokens, set %s=%s",
			jwksSetting, set.fullName(handlerSetting), unsecuredHandler)
	}
	used := []string{"ssl."}
	switch err := v.checkExpectations(set); {
	case err != nil && handler == "":
		return nil, err // Kafka starts, with its handler for unsigned tokens
	case err != nil:
		set.fail("%w", err)
	case handler == "": // that handler would demand the scopes
		v.requireScopes(module)
		used = append(used, "unsecuredValidatorRequiredScope", "unsecuredValidatorScopeClaimName")
	}
	v.userClaim = set.text(oauthPrefix + "sub.claim.name")
	v.skew = set.duration(oauthPrefix+"clock.skew.seconds", time.Second)
	v.keys = newKeySet(set, module)
	warnUnusedOptions(set, module, used...)
	return v, nil
}

// checkExpectations demands an expected audience and issuer, unless they are waived.
func (v *tokenValidator) checkExpectations(set *settings) error {
	const missing = "OAUTHBEARER needs sasl.oauthbearer.expected.%[1]s. " +
		"To accept tokens of any %[1]s, set sasl.oauthbearer.allow.unverified.%[1]s=true"
	var errs []error
	if !set.flag(oauthPrefix+"allow.unverified.audience") && len(v.audiences) == 0 {
		errs = append(errs, fmt.Errorf(missing, "audience"))
	}
	if !set.flag(oauthPrefix+"allow.unverified.issuer") && v.issuer == "" {
		errs = append(errs, fmt.Errorf(missing, "issuer"))
	}
	return errors.Join(errs...)
}

func (v *tokenValidator) requireScopes(module map[string]string) {
	v.scopeClaim = cmp.Or(strings.TrimSpace(module["unsecuredValidatorScopeClaimName"]), "scope")
	v.requiredScopes = strings.Fields(module["unsecuredValidatorRequiredScope"])
}

// allowUnsigned configures Kafka's validator for development, whose options are in the login module.
func (v *tokenValidator) allowUnsigned(set *settings, module map[string]string) {
	option := func(name string) string { return strings.TrimSpace(module["unsecuredValidator"+name]) }
	v.userClaim = cmp.Or(option("PrincipalClaimName"), "sub")
	v.requireScopes(module)
	skewMs, err := strconv.ParseUint(cmp.Or(option("AllowableClockSkewMs"), "0"), 10, 31)
	if err != nil {
		set.fail("unsecuredValidatorAllowableClockSkewMs must be a number of milliseconds")
	}
	v.skew = time.Duration(skewMs) * time.Millisecond
	set.Logger.Warn("OAUTHBEARER accepts unsigned tokens: anyone who reaches this listener can log in as any user",
		"listener", set.Listener, "setting", handlerSetting)
}

// validate returns the token's user. The error is a *Failure or that of wait.
func (v *tokenValidator) validate(token string, wait Wait) (*Identity, error) {
	var payload []byte
	var err error
	if v.keys == nil {
		payload, err = unsignedPayload(token)
	} else {
		payload, err = v.signedPayload(token, wait)
	}
	if err != nil {
		return nil, err
	}
	var c claims
	if json.Unmarshal(payload, &c) != nil {
		return nil, failure(Malformed, "", "the token's claims are not a JSON object")
	}
	user, _ := c[v.userClaim].(string)
	if user = strings.TrimSpace(user); user == "" {
		return nil, failure(InvalidCredentials, "", "the token has no %q claim that names the user", v.userClaim)
	}
	id := userIdentity(user)
	var f *Failure
	if id.Expires, f = v.checkTimes(c, user, time.Now()); f == nil {
		f = v.checkRecipient(c, user)
	}
	if f != nil {
		return nil, f
	}
	if id.Principal.Groups, err = ClaimedGroups(c, v.groupsClaim()); err != nil {
		return nil, failure(InvalidCredentials, user, "the token's groups cannot be used: %v", err)
	}
	return id, nil
}

func (v *tokenValidator) signedPayload(token string, wait Wait) ([]byte, error) {
	signed, err := jose.ParseSignedCompact(token, signatureAlgorithms)
	if err != nil { // its text may quote the token
		return nil, failure(InvalidCredentials, "", "the token is not a JWT signed with RSA, ECDSA or EdDSA")
	}
	header := signed.Signatures[0].Header
	keys, err := v.keys.find(header.KeyID, wait)
	if err != nil {
		return nil, err
	}
	cause := fmt.Sprintf("the token's key %q is not in the JWKS", shorten(header.KeyID))
	for _, key := range keys {
		switch {
		case key.unusable != nil:
			cause = fmt.Sprintf("the token's key %q cannot be used: %v", shorten(key.id), key.unusable)
		case key.algorithm != "" && key.algorithm != header.Algorithm:
			cause = fmt.Sprintf("the token is signed with %s, but key %q is for %s",
				header.Algorithm, shorten(key.id), key.algorithm)
		default:
			if payload, err := signed.Verify(key.public); err == nil {
				return payload, nil
			}
			cause = "the token's signature is invalid"
		}
	}
	return nil, failure(InvalidCredentials, "", "%s", cause)
}

func unsignedPayload(token string) ([]byte, error) {
	if parts := strings.SplitN(token, ".", 4); len(parts) == 2 || len(parts) == 3 && parts[2] == "" {
		var header claims
		text, headerErr := base64.RawURLEncoding.DecodeString(strings.TrimRight(parts[0], "="))
		payload, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(parts[1], "="))
		if headerErr == nil && err == nil && json.Unmarshal(text, &header) == nil && header["alg"] == "none" {
			return payload, nil
		}
	}
	return nil, failure(InvalidCredentials, "", "the token is not an unsigned JWT")
}

func (v *tokenValidator) checkTimes(c claims, user string, now time.Time) (expires time.Time, _ *Failure) {
	expires, hasExpiry := c.time("exp")
	_, hasIssue := c.time("iat")
	notBefore, hasStart := c.time("nbf")
	switch {
	case !hasExpiry || !hasIssue && v.keys != nil || !hasStart && c["nbf"] != nil:
		return expires, failure(InvalidCredentials, user, "the token's exp, iat or nbf claim is missing or no number")
	case !now.Add(-v.skew).Before(expires):
		return expires, failure(Expired, user, "the token expired at %s", expires.UTC().Format(time.RFC3339))
	case expires.Sub(now) > maxTokenLifetime:
		return expires, failure(InvalidCredentials, user, "the token expires centuries from now: exp must be in seconds")
	case hasStart && now.Add(v.skew).Before(notBefore):
		return expires, failure(InvalidCredentials, user, "the token is not valid before %s",
			notBefore.UTC().Format(time.RFC3339))
	}
	return expires, nil
}

// checkRecipient checks that the token was made for this listener.
func (v *tokenValidator) checkRecipient(c claims, user string) *Failure {
	if issuer, _ := c["iss"].(string); v.issuer != "" && issuer != v.issuer {
		return failure(InvalidCredentials, user, "the token's issuer %q is not %sexpected.issuer",
			shorten(issuer), oauthPrefix)
	}
	audiences := c.list("aud")
	expected := func(audience string) bool { return slices.Contains(v.audiences, audience) }
	if len(v.audiences) > 0 && !slices.ContainsFunc(audiences, expected) {
		return failure(InvalidCredentials, user, "the token's audience %q is not in %sexpected.audience",
			shorten(strings.Join(audiences, ",")), oauthPrefix)
	}
	for _, scope := range v.requiredScopes {
		if !slices.Contains(strings.Fields(strings.Join(c.list(v.scopeClaim), " ")), scope) {
			return failure(InvalidCredentials, user, "the token lacks the scope %q", scope)
		}
	}
	return nil
}

// claims is a JWT's payload.
type claims map[string]any

// time reads a claim in seconds since 1970.
func (c claims) time(name string) (time.Time, bool) {
	const limit = 1e12 // far beyond maxTokenLifetime, and safe to convert
	seconds, ok := c[name].(float64)
	return time.UnixMilli(int64(min(max(seconds, 0), limit) * 1000)), ok
}

// list reads a claim that is a string or an array of strings.
func (c claims) list(name string) (texts []string) {
	items, isArray := c[name].([]any)
	if !isArray {
		items = []any{c[name]}
	}
	for _, item := range items {
		if text, ok := item.(string); ok {
			texts = append(texts, text)
		}
	}
	return texts
}
