package rest

// Some readers, such as DuckDB, can send a password only as OAuth client credentials. The token that they get is
// their user name and password, encrypted with an expiry time. So the brokers keep nothing, each accepts the others'
// tokens, and a token ends with its password. Iceberg's Java library renews a token without the password, so
// a token also says when that stops.

import (
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"ottla/internal/httpserver"
)

const (
	tokenPrefix   = "ottla-iceberg-"
	tokenLifetime = time.Hour
	renewalPeriod = 7 * 24 * time.Hour // from the login with the password, as for delegation tokens
	maxFormBytes  = 16 << 10
	keyIterations = 200_000 // of PBKDF2, because an operator may have chosen the cluster secret

	credentialsGrant = "client_credentials"
	exchangeGrant    = "urn:ietf:params:oauth:grant-type:token-exchange"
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

// formFault does not pass on the parser's errors, which could quote a password.
func formFault(err error) string {
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return fmt.Sprintf("it has more than %d bytes", maxFormBytes)
	}
	if _, undecodable := errors.AsType[*httpserver.DecodeError](err); undecodable || errors.Is(err, httpserver.ErrNoMemory) {
		return err.Error()
	}
	return "it is incomplete, or not URL-encoded"
}

// serveToken answers in the forms of RFC 6749.
func (c *Catalog) serveToken(w http.ResponseWriter, r *http.Request) {
	refuse := func(status int, code, description string) {
		writeJSON(w, status, object{"error": code, "error_description": description})
	}
	memory := c.forms.Hold(httpserver.Client(r.RemoteAddr), maxFormBytes)
	defer memory.Release()
	body := httpserver.Body{ReadCloser: r.Body, Hold: memory, Copies: 1, Limit: maxFormBytes}
	if err := body.ParseForm(r); err != nil {
		refuse(http.StatusBadRequest, "invalid_request", "The form cannot be read: "+formFault(err)+".")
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
	r, loggedIn, err := c.redeemToken(r)
	if err != nil {
		return "", err
	}
	if time.Since(loggedIn) > renewalPeriod {
		return "", errorf(http.StatusUnauthorized, "The token is too old to be renewed. Log in with the password, "+
			"which Spark and Flink do if the catalog has token-exchange-enabled=false.")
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
	times := binary.BigEndian.AppendUint64(nil, uint64(time.Now().Add(tokenLifetime).Unix()))
	times = binary.BigEndian.AppendUint64(times, uint64(loggedIn.Unix()))
	sealed := key.Seal(nil, nil, append(times, user+":"+password...), nil)
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(sealed), nil
}

// redeemToken returns r with the password in place of a token of ours. It leaves other credentials as they are.
// loggedIn is when the client has last sent the credentials themselves.
func (c *Catalog) redeemToken(r *http.Request) (_ *http.Request, loggedIn time.Time, _ error) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	token, ours := strings.CutPrefix(token, tokenPrefix)
	if !ours || !strings.EqualFold(scheme, "Bearer") {
		return r, time.Now(), nil
	}
	key, err := c.tokenKey()
	if err != nil {
		return nil, time.Time{}, err
	}
	content, err := base64.RawURLEncoding.DecodeString(token)
	if err == nil {
		content, err = key.Open(nil, nil, content, nil)
	}
	if err != nil || !time.Now().Before(readTime(content)) {
		c.o.Audit.LoginFailed(httpserver.Client(r.RemoteAddr), "Bearer", "", "invalid or expired Iceberg catalog token")
		return nil, time.Time{}, errorf(http.StatusUnauthorized, "The token is invalid or has expired. Log in again.")
	}
	user, password, _ := strings.Cut(string(content[16:]), ":")
	return withPassword(r, user, password), readTime(content[8:]), nil
}

func readTime(b []byte) time.Time { return time.Unix(int64(binary.BigEndian.Uint64(b)), 0) }

func withPassword(r *http.Request, user, password string) *http.Request {
	r = r.Clone(r.Context())
	r.SetBasicAuth(user, password)
	return r
}
