package bucket

import (
	"cmp"
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
)

// googleAudience is the audience of an assertion, also if token_uri names a private endpoint or a proxy.
const googleAudience = "https://oauth2.googleapis.com/token"

// chooseCredentials selects one source. No other is tried if that fails.
func (g *google) chooseCredentials(c Config) error {
	kind, err := c.credentialsKind()
	keyFile := variable("GOOGLE_APPLICATION_CREDENTIALS")
	switch {
	case err != nil:
		return err
	case kind == "static":
		g.hasHMACKey = true
		g.credentials, err = newCredentialSource(c, "", g.transport, c.StallTimeout)
		return err
	case kind == "instance":
		host := cmp.Or(variable("GCE_METADATA_HOST"), "169.254.169.254")
		return g.useTokens(c, tokenService{
			name:   "the metadata server",
			url:    "http://" + host + "/computeMetadata/v1/instance/service-accounts/default/token",
			header: http.Header{"Metadata-Flavor": {"Google"}},
		})
	case keyFile == "" || strings.HasPrefix(keyFile, "{"):
		return errors.New("ottla.storage.credentials=environment needs the path of a service account's key file in " +
			"GOOGLE_APPLICATION_CREDENTIALS; for workload identity, use ottla.storage.credentials=instance")
	}
	return g.useTokens(c, tokenService{
		name: "Google, for the key file in GOOGLE_APPLICATION_CREDENTIALS",
		form: func() (string, url.Values, error) { return googleTokenForm(keyFile) },
	})
}

// googleTokenForm returns the request that trades a service account's signature for a token (RFC 7523).
func googleTokenForm(keyFile string) (endpoint string, _ url.Values, _ error) {
	content, err := os.ReadFile(keyFile)
	if err != nil {
		// The path is left out, because the variable may hold the encoded key by mistake.
		return "", nil, fmt.Errorf("read the file: %w", errors.Unwrap(err))
	}
	var account struct {
		Type     string `json:"type"`
		Email    string `json:"client_email"`
		Key      string `json:"private_key"`
		TokenURL string `json:"token_uri"`
	}
	if err := json.Unmarshal(content, &account); err != nil {
		return "", nil, fmt.Errorf("the file is not a key in JSON: %w", err)
	}
	if account.Type != "service_account" {
		return "", nil, fmt.Errorf("the file has the type %q, but only service_account is supported", account.Type)
	}
	if account.Email == "" || account.TokenURL == "" {
		return "", nil, errors.New("the file needs both client_email and token_uri")
	}
	issued := time.Now().Add(-time.Minute) // Google refuses a time that is ahead of its clock
	assertion, err := signJWT(account.Key, map[string]any{
		"iss": account.Email, "aud": googleAudience, "iat": issued.Unix(), "exp": issued.Add(time.Hour).Unix(),
		"scope": "https://www.googleapis.com/auth/devstorage.read_write",
	})
	if err != nil {
		return "", nil, fmt.Errorf("sign with the file's private_key: %w", err)
	}
	form := url.Values{"grant_type": {"urn:ietf:params:oauth:grant-type:jwt-bearer"}, "assertion": {assertion}}
	return account.TokenURL, form, nil
}

func signJWT(pemKey string, claims map[string]any) (string, error) {
	block, _ := pem.Decode([]byte(pemKey))
	if block == nil {
		return "", errors.New("it is not in PEM format")
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	key, isRSA := parsed.(*rsa.PrivateKey)
	if err != nil || !isRSA {
		return "", errors.New("it is not an RSA key in PKCS #8 format")
	}
	payload, err := json.Marshal(claims)
	if err != nil {
		return "", err
	}
	encode := base64.RawURLEncoding.EncodeToString
	signed := encode([]byte(`{"alg":"RS256","typ":"JWT"}`)) + "." + encode(payload)
	digest := sha256.Sum256([]byte(signed))
	signature, err := rsa.SignPKCS1v15(nil, key, crypto.SHA256, digest[:])
	return signed + "." + encode(signature), err
}
