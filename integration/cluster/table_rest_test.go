package cluster

import (
	"fmt"
	"net"
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"ottla"
	"ottla/protocol/config"
)

// expectRESTStatus sends the Iceberg catalog a GET with one header.
func (n *node) expectRESTStatus(t *testing.T, path, header, value string, want int) {
	t.Helper()
	url := fmt.Sprintf("http://127.0.0.1:%d/iceberg/v1%s", n.HTTPAddr().(*net.TCPAddr).Port, path)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set(header, value)
	req.Host, req.Close = req.Header.Get("Host"), true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != want {
		t.Errorf("%s with %s %q: status %d, want %d", path, header, value, resp.StatusCode, want)
	}
}

func (n *node) openRESTCatalog(t *testing.T) {
	t.Helper()
	n.expectRESTStatus(t, "/config", "Host", "localhost", 404)
	configs := map[string]*string{config.IcebergMode: new(config.TableKeyValue)}
	if _, err := n.admin(t).CreateTopic(t.Context(), 1, 1, configs, "t"); err != nil {
		t.Fatal(err)
	}
}

func TestTheIcebergCatalogRefusesOtherHostNames(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]int{"127.0.0.1:0": 421, everyAddress: 200} {
		n := startNode(t, ottla.Config{HTTP: address, Properties: map[string]string{"ottla.ballast.bytes": "0"}})
		n.openRESTCatalog(t)
		n.expectRESTStatus(t, "/config", "Host", "localhost", 200)
		n.expectRESTStatus(t, "/config", "Host", "broker", want)
		n.expectRESTStatus(t, "/config", "Host", "broker.example", 421)
	}
}

func TestTheIcebergCatalogNeedsALoginEvenIfNoOtherRouteDoes(t *testing.T) {
	t.Parallel()
	oauth, token := tokenIssuer(t, "nobody")
	secured, err := startHTTPNode(t, "127.0.0.1:0", plainUsers, oauth, map[string]string{
		"sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER", "super.users": "User:admin",
		config.AuthorizerClass: config.StandardAuthorizer,
		"ottla.http.security":  "off", "ottla.console": "off", "ottla.registry": "off", "ottla.sqs": "off",
	})
	if err != nil {
		t.Fatal(err)
	}
	login := kgo.SASL(plain.Auth{User: "admin", Pass: "admin-canary"}.AsMechanism())
	n := &node{Node: secured.Node, opts: []kgo.Opt{kgo.SeedBrokers(secured.Addr().String()), login}}
	n.openRESTCatalog(t)
	for credentials, want := range map[string]int{
		"": 401, basicAuth("admin", "wrong"): 401, basicAuth("admin", "admin-canary"): 404,
		basicAuth("nobody", "nobody-canary"): 403, "Bearer " + token: 403,
	} {
		n.expectRESTStatus(t, "/namespaces/ottla/tables/absent", "Authorization", credentials, want)
	}
}
