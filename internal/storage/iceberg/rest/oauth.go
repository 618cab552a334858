package rest

// Some readers, such as DuckDB, can send a password only as OAuth client credentials. The token that they get is
// their user name and password, encrypted with an expiry time. So the brokers keep nothing, each accepts the others'
// tokens, and a token ends with its password.

import (
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"net/http"
	"strings"
	"time"

	"ottla/internal/httpserver"
)

const (
	tokenPrefix   = "ottla-iceberg-"
	tokenLifetime = time.Hour
	maxFormBytes  = 16 << 10
	keyIterations = 200_000 // of PBKDF2, because an operator may have chosen the cluster secret

	credentialsGrant = "client_credentials"
	exchangeGrant    = "urn:ietf:params:oauth:grant-type:token-exchange" // Iceberg's Java library renews tokens by it
)

func (c *Catalog) deriveTokenKey() (cipher.AEAD, error) {
	salt := []byte(tokenPrefix + c.o.Image().ClusterID())
	key, err := pbkdf2.Key(sha256.New, cmp.Or(strings.TrimSpace(c.o.Secret), rand.Text()), salt, keyIterations, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// serveToken answers in the forms of RFC 6749.
func (c *Catalog) serveToken(w http.ResponseWriter, r *http.Request) {
	refuse := func(status int, code, description string) {
		writeJSON(w, status, object{"error": code, "error_description": description})
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)
	if r.ParseForm() != nil { // its error could quote a password
		refuse(http.StatusBadRequest, "invalid_request", "The form is malformed or too large.")
		return
	}
	if grant := r.PostForm.Get("grant_type"); grant != credentialsGrant && grant != exchangeGrant {
		refuse(http.StatusBadRequest, "unsupported_grant_type", "Use grant_type="+credentialsGrant+".")
		return
	}
	token, err := c.grantToken(w, r)
	if err != nil {
		refuse(asAPIError(err).Code, "invalid_client", err.Error())
		return
	}
	writeJSON(w, http.StatusOK, object{
		"access_token": token, "token_type": "bearer", "expires_in": tokenLifetime.Seconds(),
		"issued_token_type": "urn:ietf:params:oauth:token-type:access_token",
	})
}

func (c *Catalog) grantToken(w http.ResponseWriter, r *http.Request) (string, error) {
	form := r.PostForm
	if form.Has("subject_token") && !strings.HasPrefix(form.Get("subject_token"), tokenPrefix) {
		// The caller means to act as that token's user, and must not get its own rights instead.
		return "", errorf(http.StatusBadRequest, "The Iceberg catalog renews only its own tokens.")
	}
	if form.Has("client_secret") {
		r = withPassword(r, form.Get("client_id"), form.Get("client_secret"))
	}
	r, err := c.redeemToken(r)
	if err != nil {
		return "", err
	}
	user, password, ok := r.BasicAuth()
	if !ok {
		return "", errorf(http.StatusUnauthorized, "Send a user as client_id, and its password as client_secret.")
	}
	if _, err := c.logIn(w, r); err != nil {
		return "", err
	}
	key, err := c.tokenKey()
	if err != nil {
		return "", err
	}
	expiry := binary.BigEndian.AppendUint64(nil, uint64(time.Now().Add(tokenLifetime).Unix()))
	sealed := key.Seal(nil, nil, append(expiry, user+":"+password...), nil)
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(sealed), nil
}

// redeemToken returns r with the password in place of a token of ours. It leaves other credentials as they are.
func (c *Catalog) redeemToken(r *http.Request) (*http.Request, error) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	token, ours := strings.CutPrefix(token, tokenPrefix)
	if !ours || !strings.EqualFold(scheme, "Bearer") {
		return r, nil
	}
	key, err := c.tokenKey()
	if err != nil {
		return nil, err
	}
	content, err := base64.RawURLEncoding.DecodeString(token)
	if err == nil {
		content, err = key.Open(nil, nil, content, nil)
	}
	if err != nil || time.Now().Unix() >= int64(binary.BigEndian.Uint64(content)) {
		c.o.Audit.LoginFailed(httpserver.Client(r.RemoteAddr), "Bearer", "", "invalid or expired Iceberg catalog token")
		return nil, errorf(http.StatusUnauthorized, "The token is invalid or has expired. Log in again.")
	}
	user, password, _ := strings.Cut(string(content[8:]), ":")
	return withPassword(r, user, password), nil
}

func withPassword(r *http.Request, user, password string) *http.Request {
	r = r.Clone(r.Context())
	r.SetBasicAuth(user, password)
	return r
}
