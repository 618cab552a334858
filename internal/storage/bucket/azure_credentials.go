package bucket

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// azureResource is the audience of tokens for any storage account, in national clouds too.
const azureResource = "https://storage.azure.com/"

// chooseCredentials selects one source. No other is tried if that fails.
func (z *azure) chooseCredentials(c Config) error {
	kind, err := c.credentialsKind()
	if kind == "instance" && err == nil {
		err = checkAzureProxy()
	}
	if err != nil {
		return err
	}
	key, clientSecret := variable("AZURE_STORAGE_KEY"), variable("AZURE_CLIENT_SECRET")
	tokenFile := variable("AZURE_FEDERATED_TOKEN_FILE")
	switch {
	case kind == "static":
		return z.useKey("ottla.storage.access.key", c.AccessKey, "ottla.storage.secret.key", c.SecretKey)
	case kind == "environment" && (key == "") == (clientSecret == ""):
		return errors.New("ottla.storage.credentials=environment needs exactly one of AZURE_STORAGE_KEY and " +
			"AZURE_CLIENT_SECRET; for workload identity, use ottla.storage.credentials=instance")
	case kind == "environment" && key != "":
		account := cmp.Or(variable("AZURE_STORAGE_ACCOUNT"), z.account)
		return z.useKey("AZURE_STORAGE_ACCOUNT", account, "AZURE_STORAGE_KEY", key)
	case kind == "environment":
		return z.useEntra(c, "AZURE_CLIENT_SECRET", func(form url.Values) error {
			form.Set("client_secret", clientSecret)
			return nil
		})
	case tokenFile != "":
		return z.useEntra(c, "AZURE_FEDERATED_TOKEN_FILE", func(form url.Values) error {
			assertion, err := os.ReadFile(tokenFile)
			form.Set("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
			form.Set("client_assertion", strings.TrimSpace(string(assertion)))
			return err
		})
	case variable("IDENTITY_ENDPOINT") != "":
		return errors.New("ottla.storage.credentials=instance does not support the identities of App Service, " +
			"Container Apps or Arc (IDENTITY_ENDPOINT is set): use environment or static credentials")
	}
	return z.useManagedIdentity(c)
}

// useKey takes the account and its key, each after the name of its setting or variable.
func (z *azure) useKey(accountName, account, keyName, key string) (err error) {
	if strings.TrimSpace(account) != z.account {
		return fmt.Errorf("%s must be %s, the account in ottla.storage.endpoint; for an identity, "+
			"use ottla.storage.credentials=instance", accountName, z.account)
	}
	key = strings.TrimSpace(key)
	z.key, err = base64.StdEncoding.DecodeString(key)
	if err != nil || key == "" {
		return fmt.Errorf("%s must be the account's key in Base64, not a connection string or a signature", keyName)
	}
	z.credentials = &credentialSource{accessKeyName: accountName, secretKeyName: keyName}
	z.credentials.current.Store(&lease{Value: credentials.Value{SecretAccessKey: key}})
	return nil
}

// useEntra gets tokens from Microsoft Entra ID. addProof puts the secret of the variable source into the form.
func (z *azure) useEntra(c Config, source string, addProof func(url.Values) error) error {
	tenant, client := variable("AZURE_TENANT_ID"), variable("AZURE_CLIENT_ID")
	if tenant == "" || client == "" {
		return fmt.Errorf("ottla.storage.credentials=%s with %s needs both AZURE_TENANT_ID and AZURE_CLIENT_ID",
			c.Credentials, source)
	}
	authority := cmp.Or(variable("AZURE_AUTHORITY_HOST"), "login.microsoftonline.com")
	if !strings.Contains(authority, "://") {
		authority = "https://" + authority
	}
	service := tokenService{name: "Microsoft Entra ID, for " + source}
	if proxy := variable(azureProxyVariable); proxy != "" && source == "AZURE_FEDERATED_TOKEN_FILE" {
		authority, service.name, service.tls = proxy, "the proxy in "+azureProxyVariable, azureProxyTLS
	}
	endpoint := strings.TrimRight(authority, "/") + "/" + url.PathEscape(tenant) + "/oauth2/v2.0/token"
	service.form = func() (string, url.Values, error) {
		form := url.Values{
			"grant_type": {"client_credentials"}, "client_id": {client}, "scope": {azureResource + ".default"},
		}
		return endpoint, form, addProof(form)
	}
	return z.useTokens(c, service)
}

func (z *azure) useManagedIdentity(c Config) error {
	query := url.Values{"api-version": {"2018-02-01"}, "resource": {azureResource}}
	if client := variable("AZURE_CLIENT_ID"); client != "" {
		query.Set("client_id", client)
	}
	host := cmp.Or(variable("AZURE_POD_IDENTITY_AUTHORITY_HOST"), "http://169.254.169.254")
	return z.useTokens(c, tokenService{
		name:   "the instance metadata service (AZURE_FEDERATED_TOKEN_FILE is not set)",
		url:    strings.TrimRight(host, "/") + "/metadata/identity/oauth2/token?" + query.Encode(),
		header: http.Header{"Metadata": {"true"}},
	})
}

// SignForAzure authorizes a request by Azure's Shared Key scheme. Its query has lowercase names, each with one value.
func SignForAzure(request *http.Request, account string, key []byte) {
	header := request.Header.Clone()
	if request.ContentLength > 0 {
		header.Set("Content-Length", strconv.FormatInt(request.ContentLength, 10))
	}
	lines := []string{request.Method}
	for _, name := range []string{
		"Content-Encoding", "Content-Language", "Content-Length", "Content-Md5", "Content-Type", "Date",
		"If-Modified-Since", "If-Match", "If-None-Match", "If-Unmodified-Since", "Range",
	} {
		lines = append(lines, header.Get(name))
	}
	for _, name := range slices.Sorted(maps.Keys(header)) {
		if strings.HasPrefix(name, "X-Ms-") {
			lines = append(lines, strings.ToLower(name)+":"+header.Get(name))
		}
	}
	lines = append(lines, "/"+account+request.URL.EscapedPath())
	query := request.URL.Query()
	for _, name := range slices.Sorted(maps.Keys(query)) {
		lines = append(lines, name+":"+query.Get(name))
	}
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(strings.Join(lines, "\n")))
	request.Header.Set("Authorization", "SharedKey "+account+":"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
}
