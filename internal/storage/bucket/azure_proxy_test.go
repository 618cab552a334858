package bucket_test

import (
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"ottla/internal/storage/bucket"
)

func TestAzureTokensComeFromTheKubernetesProxy(t *testing.T) {
	const serverName = "example.com" // which httptest's certificate has
	proxy := httptest.NewUnstartedServer(http.StripPrefix("/proxy", http.HandlerFunc(
		func(w http.ResponseWriter, r *http.Request) {
			if !isForEntra(r) || r.PostFormValue("client_assertion") != secret || r.TLS.ServerName != serverName {
				t.Errorf("the proxy got %s for %q", r.URL, r.TLS.ServerName)
			}
			io.WriteString(w, `{"access_token": "from-the-proxy", "expires_in": 3600}`)
		})))
	proxy.Config.ErrorLog = log.New(io.Discard, "", 0)
	proxy.StartTLS()
	defer proxy.Close()
	blobs := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Authorization"); got != "Bearer from-the-proxy" {
			t.Errorf("the store got %q", got)
		}
		store(w, r)
		w.WriteHeader(http.StatusCreated)
	}))
	defer blobs.Close()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw})
	token, caFile := filepath.Join(t.TempDir(), "token"), filepath.Join(t.TempDir(), "ca.pem")
	must(t, os.WriteFile(token, []byte(secret), 0o600))
	must(t, os.WriteFile(caFile, authority, 0o600))

	for variable, want := range map[string]string{
		"AZURE_KUBERNETES_CA_FILE=" + caFile:            "<nil>",
		"AZURE_KUBERNETES_CA_DATA=" + string(authority): "<nil>",
		"AZURE_KUBERNETES_CA_FILE=" + token:             "AZURE_KUBERNETES_CA_FILE has no certificate",
		"AZURE_KUBERNETES_CA_FILE=":                     "got no token from the proxy in AZURE_KUBERNETES_TOKEN_PROXY",
	} {
		setCloudEnvironment(t, "AZURE_TENANT_ID=tenant", "AZURE_CLIENT_ID=client", "AZURE_FEDERATED_TOKEN_FILE="+token,
			"AZURE_AUTHORITY_HOST="+blobs.URL, "AZURE_KUBERNETES_TOKEN_PROXY="+proxy.URL+"/proxy/",
			"AZURE_KUBERNETES_SNI_NAME="+serverName, variable)
		wantCause(t, put(t, open(t, bucket.Config{
			URL: "az://logs", Endpoint: blobs.URL + "/account", Credentials: "instance", Dial: new(net.Dialer).DialContext,
		})), want)
	}
}
