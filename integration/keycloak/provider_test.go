//go:build keycloak

package keycloak

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"ottla/integration/process"
)

const (
	keycloakVersion = "26.7.3"
	// startPatience turns a hang into a failure. Keycloak builds itself and its database at the first start.
	startPatience = 8 * time.Minute
)

// provider is a Keycloak with the realm of testdata.
type provider struct{ url, issuer, tokenURL string }

// startKeycloak returns when the realm answers. The realm redirects only to the console at consoleURL.
func startKeycloak(t *testing.T, address, consoleURL string) provider {
	dir := t.TempDir()
	must(t, process.Run(exec.CommandContext(t.Context(), "tar", "-xzf", fetchKeycloak(t), "-C", dir)).Err)
	home := filepath.Join(dir, "keycloak-"+keycloakVersion)
	realm, err := os.ReadFile("testdata/realm.json")
	must(t, err)
	must(t, os.MkdirAll(filepath.Join(home, "data/import"), 0o755))
	must(t, os.WriteFile(filepath.Join(home, "data/import/company-realm.json"), realm, 0o644))

	host, port, err := net.SplitHostPort(address)
	must(t, err)
	cmd := exec.Command(filepath.Join(home, "bin/kc.sh"), "start-dev", "--http-host="+host, "--http-port="+port,
		"--cache=local", "--import-realm")
	cmd.Env = append(os.Environ(), "CONSOLE_URL="+consoleURL, "JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1",
		"KC_BOOTSTRAP_ADMIN_USERNAME=admin", "KC_BOOTSTRAP_ADMIN_PASSWORD=admin-password")
	process.EndWithParent(cmd)
	ctx, cancel := context.WithTimeout(t.Context(), startPatience)
	defer cancel()
	server, err := process.Start(ctx, cmd, address)
	must(t, err)
	t.Cleanup(func() {
		server.Kill()
		if t.Failed() {
			t.Logf("Keycloak's log ends:\n%s", server.Tail(""))
		}
	})
	issuer := "http://" + address + "/realms/company"
	eventually(t, startPatience, func() error {
		return send(t.Context(), http.MethodGet, issuer, "")
	})
	return provider{"http://" + address, issuer, issuer + tokenPath}
}

const tokenPath = "/protocol/openid-connect/token"

// fetchKeycloak returns the path of the distribution, which Maven keeps in its repository for the next run.
func fetchKeycloak(t *testing.T) string {
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), "mvn", "-q", "-B", "dependency:copy", "-DoutputDirectory="+dir,
		"-Dartifact=org.keycloak:keycloak-quarkus-dist:"+keycloakVersion+":tar.gz")
	cmd.Dir = dir
	must(t, process.Run(cmd).Err)
	return filepath.Join(dir, "keycloak-quarkus-dist-"+keycloakVersion+".tar.gz")
}

// token returns a person's access token.
func (p provider) token(t *testing.T, realm, client, user string) string {
	t.Helper()
	resp, err := http.PostForm(p.url+"/realms/"+realm+tokenPath, url.Values{
		"grant_type": {"password"}, "client_id": {client}, "username": {user}, "password": {user + "-password"},
	})
	must(t, err)
	body, err := readAnswer(resp)
	must(t, err)
	var answer struct {
		Token string `json:"access_token"`
	}
	must(t, json.Unmarshal(body, &answer))
	return answer.Token
}

// administer sends a request without a body to the realm's admin API.
func (p provider) administer(t *testing.T, method, path string) {
	t.Helper()
	must(t, send(t.Context(), method, p.url+"/admin/realms/company"+path, p.token(t, "master", "admin-cli", "admin")))
}

func send(ctx context.Context, method, target, token string) error {
	req, err := http.NewRequestWithContext(ctx, method, target, nil)
	if err != nil {
		return err
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	_, err = readAnswer(resp)
	return err
}

func readAnswer(resp *http.Response) ([]byte, error) {
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s: %s: %s", resp.Request.URL, resp.Status, body)
	}
	return body, err
}
