package seaweed

import (
	"context"
	"encoding/base64"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"ottla/internal/storage/bucket"
)

const azureAccount = "testaccount"

// AzureKey returns an account key in the form that Azure prints.
func AzureKey(secret string) string { return base64.StdEncoding.EncodeToString([]byte(secret)) }

func startAzurite(t testing.TB) *Server {
	s := newServer(t, Azurite)
	s.Endpoint = s.EndpointAt(s.Endpoint)
	host, port, _ := strings.Cut(s.Address, ":")
	command := []string{
		"azurite-blob", "--blobHost", host, "--blobPort", port,
		"--disableTelemetry", "--disableProductStyleUrl", "--inMemoryPersistence", "--silent",
	}
	env := []string{
		"AZURITE_ACCOUNTS=" + azureAccount + ":" + AzureKey(SecretKey), "APPLICATION_INSIGHTS_NO_STATSBEAT=true",
		"PATH=" + os.Getenv("PATH"), // for Node.js
	}
	s.run(t, command, env, s.createContainer)
	return s
}

func (s *Server) createContainer(ctx context.Context) error {
	return s.PutAtAzure(ctx, "?restype=container", nil)
}

// PutAtAzure sends a PUT without a body. The target follows the container's URL.
func (s *Server) PutAtAzure(ctx context.Context, target string, header map[string]string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, s.Endpoint+"/"+Bucket+target, nil)
	if err != nil {
		return err
	}
	for name, value := range header {
		request.Header.Set(name, value)
	}
	request.Header.Set("X-Ms-Date", time.Now().UTC().Format(http.TimeFormat))
	bucket.SignForAzure(request, azureAccount, []byte(SecretKey))
	return send(request)
}
