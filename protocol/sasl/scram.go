package sasl

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"time"
)

// scramServer is one SCRAM mechanism (RFC 5802) of a listener.
type scramServer struct {
	hash        ScramMechanism
	credentials Credentials
	throttle    *Throttle
	tokenKey    TokenKey
	initial     map[string]Credential // counts until the node has metadata

	nodeUser       string // as which this node logs in to others; "" if its login module has none
	nodeCredential Credential

	verified verifiedPasswords
}

func newScramServer(set *settings, module map[string]string) *scramServer {
	hash, _ := scramMechanismOf(set.mechanism)
	s := &scramServer{
		hash: hash, credentials: set.Credentials, throttle: set.Throttle, initial: map[string]Credential{},
		tokenKey: TokenKey(set.text(tokenKeySetting)),
	}
	if password := module["password"]; password != "" {
		var err error
		s.nodeUser = module["username"]
		if s.nodeCredential, err = s.keys(derivedAccount(s.nodeUser, password)); err != nil {
			set.fail("cannot derive the keys of the login module's password: %w", err)
		}
	}
	users, err := ParseInitialUsers(set.text(InitialUsersSetting))
	if err != nil {
		set.fail("%w", err)
	}
	for _, u := range users {
		if u.Mechanism == hash {
			s.initial[u.Name] = u.Credential
		}
	}
	return s
}

// account is what a client's proof is checked against. A client that cannot log in gets one too,
// with refusal set, so that its exchange looks like any other and takes as long.
type account struct {
	Credential        // without keys if password is set
	password   string // of a token, whose keys are derived for each login
	identity   *Identity
	refusal    *Failure
}

func (s *scramServer) isOwnNodeUser(first *clientFirst) bool {
	return first.node && first.user == s.nodeUser
}

func (s *scramServer) account(first *clientFirst) account {
	switch {
	case first.token:
		return s.tokenAccount(first.user)
	case s.isOwnNodeUser(first):
		a := account{Credential: s.nodeCredential, identity: userIdentity(first.user)}
		a.identity.NodeOnly = true
		return a
	}
	return s.userAccount(first.user)
}

func (s *scramServer) userAccount(name string) account {
	a := account{identity: userIdentity(name)}
	decoy := s.decoy(name)
	var exists bool
	if s.credentials.UseInitialUsers() {
		a.Credential, exists = s.initial[name]
		a.identity.NodeOnly = true
	} else {
		a.Credential, exists = s.credentials.User(s.hash, name)
		a.identity.StoredAs = name
	}
	switch {
	case exists:
	case a.identity.NodeOnly:
		// The user may well exist in the cluster, so the client is not told that it does not.
		a.Credential = decoy
		a.refusal = failure(InvalidCredentials, name, "not in %s, and this node has no metadata yet", InitialUsersSetting)
		a.refusal.Code = nil
	default:
		a.Credential, a.refusal = decoy, failure(InvalidCredentials, name, "unknown user, or no %s password", s.hash)
	}
	return a
}

func (s *scramServer) tokenAccount(id string) account {
	a := derivedAccount(id, encode(s.tokenKey.HMAC(id)))
	owner, expires, exists := s.credentials.Token(id)
	a.identity = userIdentity(owner)
	a.identity.Delegated, a.identity.Expires, a.identity.StoredAs = true, expires, id
	switch {
	case s.tokenKey == "":
		a.refusal = failure(InvalidCredentials, id,
			"delegation tokens are off: delegation.token.secret.key is not set")
	case !exists:
		a.refusal = failure(InvalidCredentials, id, "unknown delegation token")
	case !time.Now().Before(expires):
		a.refusal = failure(Expired, id, "the delegation token expired at %s", expires.UTC().Format(time.RFC3339))
	}
	return a
}

func derivedAccount(name, password string) account {
	return account{
		Credential: Credential{Salt: newSalt(), Iterations: MinIterations}, password: password, identity: userIdentity(name),
	}
}

// keys returns the account's credential with its keys.
func (s *scramServer) keys(a account) (Credential, error) {
	if a.password == "" {
		return a.Credential, nil
	}
	salted, err := s.hash.SaltPassword(a.password, a.Salt, a.Iterations)
	return s.hash.Credential(salted, a.Salt, a.Iterations), err
}

// verifyPassword checks a password that arrived in the clear.
func (s *scramServer) verifyPassword(name, password string) (exists, matches bool) {
	a := s.userAccount(name)
	exists = a.refusal == nil && !a.identity.NodeOnly
	got, err := s.keys(account{Credential: Credential{Salt: a.Salt, Iterations: a.Iterations}, password: password})
	matches = exists && err == nil && password != "" && hmac.Equal(got.StoredKey, a.StoredKey)
	if matches {
		s.verified.add(name, password, a.StoredKey)
	}
	return exists, matches
}

// knowsPassword reports whether verifyPassword has accepted a password for the user's present credential.
func (s *scramServer) knowsPassword(name, password string) bool {
	a := s.userAccount(name)
	return s.verified.has(name, password, a.StoredKey) && a.refusal == nil && !a.identity.NodeOnly
}

// scramExchange takes the client's first message, then its final one.
type scramExchange struct {
	*scramServer
	first       *clientFirst
	nonce       string // the client's and the server's
	salt        []byte
	serverFirst string
}

func (e *scramExchange) step(c caller, message []byte) ([]byte, *Identity, error) {
	if e.first == nil {
		return e.challenge(string(message))
	}
	user := e.first.user
	final, err := parseClientFinal(string(message))
	switch {
	case err != nil:
		return nil, nil, failure(Malformed, user, "invalid final SCRAM message: %v", err)
	// librdkafka before 2.6.1 puts its own nonce in front once more.
	case final.nonce != e.nonce && final.nonce != e.first.nonce+e.nonce:
		return nil, nil, failure(Malformed, user, "the final SCRAM message has the nonce of another exchange")
	// Some clients leave the authorization id out here. It can only be the user's own name.
	case final.binding != encode([]byte(e.first.header)) && final.binding != encode([]byte("n,,")):
		return nil, nil, failure(Malformed, user, "the final SCRAM message changes the channel binding")
	}
	var answer []byte
	var id *Identity
	err = e.throttle.attempt(c, user, 0, func() (f *Failure) {
		answer, id, f = e.verify(final)
		return f
	})
	return answer, id, err
}

func (e *scramExchange) challenge(message string) ([]byte, *Identity, error) {
	first, err := parseClientFirst(message)
	if err != nil {
		return nil, nil, failure(Malformed, "", "invalid first SCRAM message: %v", err)
	}
	if first.authorizationID != "" && first.authorizationID != first.user {
		return nil, nil, otherAuthorizationID(first.user)
	}
	a := e.account(&first)
	e.first, e.salt, e.nonce = &first, a.Salt, first.nonce+rand.Text()+rand.Text()
	e.serverFirst = fmt.Sprintf("r=%s,s=%s,i=%d", e.nonce, encode(a.Salt), a.Iterations)
	return []byte(e.serverFirst), nil, nil
}

// verify looks the account up again: it may have been changed or deleted since the challenge.
func (e *scramExchange) verify(final clientFinal) ([]byte, *Identity, *Failure) {
	a := e.account(e.first)
	a.Salt = e.salt
	keys, err := e.keys(a)
	if err != nil {
		return nil, nil, failure(InvalidCredentials, e.first.user, "cannot derive the keys: %v", err)
	}
	transcript := e.first.bare + "," + e.serverFirst + "," + final.withoutProof
	clientKey := e.hash.mac(keys.StoredKey, transcript)
	subtle.XORBytes(clientKey, clientKey, final.proof)
	matches := hmac.Equal(e.hash.digest(clientKey), keys.StoredKey) && len(final.proof) == len(clientKey)
	switch {
	case a.refusal != nil:
		return nil, nil, a.refusal
	case !matches:
		f := wrongPassword(e.first.user, true)
		if a.identity.NodeOnly && !e.isOwnNodeUser(e.first) {
			f.Code = nil // the cluster may know a newer password than the initial one
		}
		return nil, nil, f
	}
	return []byte("v=" + encode(e.hash.mac(keys.ServerKey, transcript))), a.identity, nil
}
