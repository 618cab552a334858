package sasl

import (
	"errors"
	"fmt"
	"strings"
)

// invalidToken is all that a client learns about a token that was refused.
const invalidToken = `{"status":"invalid_token"}`

// bearerExchange is RFC 7628. A refused token is answered with an error document, which the client
// acknowledges, and only then with an error code.
type bearerExchange struct {
	server  *Server
	refused *Failure
}

func (e *bearerExchange) step(c caller, message []byte) ([]byte, *Identity, error) {
	if e.refused != nil {
		return nil, nil, e.refused
	}
	authorizationID, token, err := parseBearerMessage(string(message))
	if err != nil {
		return nil, nil, failure(Malformed, "", "invalid OAUTHBEARER message: %v", err)
	}
	id, err := e.server.bearer.validate(token, c.wait)
	if err != nil {
		// Many clients hang up on the error document, so the failure is reported here.
		err = e.server.fail(c, OAuthBearer, err)
		f, ok := errors.AsType[*Failure](err)
		if !ok {
			return nil, nil, err
		}
		e.refused = f.telling(invalidToken)
		return []byte(invalidToken), nil, nil
	}
	if name := id.Principal.Name; authorizationID != "" && authorizationID != name {
		return nil, nil, otherAuthorizationID(name).telling(fmt.Sprintf("Authentication failed: Client requested an "+
			"authorization id (%s) that is different from the token's principal name (%s)", shorten(authorizationID), name))
	}
	return nil, id, nil
}

// parseBearerMessage reads "n,[a=authzid],^Aauth=Bearer token^A[key=value^A...]^A".
// Extensions (KIP-342) are accepted and ignored.
func parseBearerMessage(message string) (authorizationID, token string, err error) {
	authorizationID, rest, err := cutGS2Header(message)
	if err != nil {
		return "", "", err
	}
	rest, begins := strings.CutPrefix(rest, "\x01")
	rest, ends := strings.CutSuffix(rest, "\x01\x01")
	if !begins || !ends {
		return "", "", errors.New("a separator is missing")
	}
	for pair := range strings.SplitSeq(rest, "\x01") {
		key, value, _ := strings.Cut(pair, "=")
		if key == "" || value == "" {
			return "", "", errors.New("invalid extension")
		}
		if key != "auth" {
			continue
		}
		scheme, credentials, _ := strings.Cut(value, " ")
		if !strings.EqualFold(scheme, "bearer") || token != "" {
			return "", "", errors.New("expected one auth field with the scheme Bearer")
		}
		token = strings.TrimLeft(credentials, " ")
	}
	if !printable(token) {
		return "", "", errors.New("the token is missing")
	}
	return authorizationID, token, nil
}
