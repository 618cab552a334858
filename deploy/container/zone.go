package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"time"
)

// kubernetesCredentials is where the Helm chart mounts the service account's token and the API server's authority.
const kubernetesCredentials = "/etc/ottla-kubernetes"

// printZone runs `ottla-zone NODE LABEL`. It prints a label of a Kubernetes node, which a pod cannot get as a variable.
func printZone(args []string) error {
	if len(args) != 2 {
		return errors.New("usage: ottla-zone NODE LABEL")
	}
	node, label := args[0], args[1]
	server := net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT"))
	labels, err := nodeLabels(server, os.DirFS(kubernetesCredentials), node)
	if err != nil {
		return fmt.Errorf("cannot read the zone of the Kubernetes node %s: %w; let the pod reach Kubernetes' API, "+
			`or set the chart's zoneLabel to ""`, node, err)
	}
	if labels[label] == "" {
		fmt.Fprintf(os.Stderr, "the Kubernetes node %s has no label %s, so the broker has no rack\n", node, label)
	}
	_, err = fmt.Println(labels[label])
	return err
}

func nodeLabels(server string, credentials fs.FS, node string) (map[string]string, error) {
	token, err := fs.ReadFile(credentials, "token")
	if err != nil {
		return nil, err
	}
	authority, err := fs.ReadFile(credentials, "ca.crt")
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, errors.New("ca.crt has no certificate")
	}
	request, err := http.NewRequest(http.MethodGet, "https://"+server+"/api/v1/nodes/"+url.PathEscape(node), nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+string(token))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	response, err := (&http.Client{Timeout: 30 * time.Second, Transport: transport}).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the API server answered %s", response.Status)
	}
	var described struct {
		Metadata struct{ Labels map[string]string }
	}
	err = json.NewDecoder(response.Body).Decode(&described)
	return described.Metadata.Labels, err
}
