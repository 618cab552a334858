package bucket_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/bucket"
)

const azureKey = "dmVyeS1zZWNyZXQ=" // secret in Base64

// cloudMock is mock for the scheme az or gs, with static credentials.
func cloudMock(t *testing.T, scheme string, handler http.HandlerFunc) bucket.Config {
	c := mock(t, handler)
	c.URL, c.Region = scheme+"://logs/prod", ""
	if scheme == "az" {
		c.Endpoint, c.AccessKey, c.SecretKey = c.Endpoint+"/account", "account", azureKey
	}
	return c
}

// setCloudEnvironment points every token service at the mock, and then sets the variables, given as NAME=VALUE.
func setCloudEnvironment(t *testing.T, variables ...string) {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "AZURE_") || strings.HasPrefix(name, "GOOGLE_") || name == "IDENTITY_ENDPOINT" {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AZURE_AUTHORITY_HOST", "http://"+tokenHost+"/")
	t.Setenv("AZURE_POD_IDENTITY_AUTHORITY_HOST", "http://"+tokenHost)
	t.Setenv("GCE_METADATA_HOST", tokenHost)
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
}

func wantCause(t *testing.T, err error, want string) {
	t.Helper()
	text := fmt.Sprint(err)
	leaks := strings.Contains(text, secret) || strings.Contains(text, azureKey)
	if !strings.Contains(text, want) || leaks || strings.Contains(text, "\n") {
		t.Errorf("got %q, want one line with %q and no secret", text, want)
	}
}

func TestCloudSettingsAreRefusedByName(t *testing.T) {
	type config = bucket.Config
	const az, gs, account = "az://logs", "gs://logs", "https://account.blob.test"
	instance := config{URL: az, Endpoint: account, Credentials: "instance"}
	environment := config{URL: az, Endpoint: account, Credentials: "environment"}
	for _, test := range []struct {
		config          config
		variables, want string
	}{
		{config{URL: az}, "", "account's URL"},
		{config{URL: az, Endpoint: account + "/logs"}, "", "account's URL"},
		{config{URL: az, Endpoint: account + "?sig=" + secret}, "", "account's URL"},
		{config{URL: az, Endpoint: "https://account.dfs.test"}, "", "account's URL"},
		{config{URL: "az://account.blob.test/logs"}, "", "container's name"},
		{config{URL: "abfss://logs@account.dfs.test/prod"}, "", "az://CONTAINER/PREFIX"},
		{config{URL: "az://account:" + secret + "/x@logs"}, "", "must not contain credentials"},
		{config{URL: az + "/a//b"}, "", "the prefix"},
		{config{URL: az + "/a./b"}, "", "ends with a dot"},
		{config{URL: az + "/a/b."}, "", "ends with a dot"},
		{config{URL: az, Region: "westeurope"}, "", "ottla.storage.region"},
		{config{URL: gs, KMSKey: "key"}, "", "ottla.storage.kms.key"},
		{config{URL: gs, Addressing: "path"}, "", "ottla.storage.addressing"},
		{config{URL: az, Endpoint: account, AccessKey: azureKey, SecretKey: "account"}, "", "must be account"},
		{config{URL: az, Endpoint: account, AccessKey: "account", SecretKey: "Key=" + secret}, "", "Base64"},
		{config{URL: az, Endpoint: account, Credentials: "instance", SecretKey: secret}, "", "no effect"},
		{environment, "", "exactly one"},
		{environment, "AZURE_STORAGE_KEY=abcd AZURE_CLIENT_SECRET=b", "exactly one"},
		{environment, "AZURE_STORAGE_KEY=abcd AZURE_STORAGE_ACCOUNT=other", "AZURE_STORAGE_ACCOUNT must be"},
		{instance, "AZURE_FEDERATED_TOKEN_FILE=token", "AZURE_TENANT_ID"},
		{instance, "IDENTITY_ENDPOINT=http://" + tokenHost, "Container Apps"},
		{instance, "AZURE_KUBERNETES_TOKEN_PROXY=http://" + tokenHost, "must have the form https://"},
		{instance, "AZURE_KUBERNETES_TOKEN_PROXY=https://a:" + secret + "@" + tokenHost, "must have the form"},
		{instance, "AZURE_KUBERNETES_TOKEN_PROXY=https://" + tokenHost, "needs AZURE_FEDERATED_TOKEN_FILE"},
		{instance, "AZURE_KUBERNETES_CA_FILE=ca.pem", "no effect without AZURE_KUBERNETES_TOKEN_PROXY"},
		{config{URL: gs}, "", "needs both"},
		{config{URL: "gs://Logs"}, "", "bucket's name"},
		{config{URL: gs, Credentials: "environment"}, "", "GOOGLE_APPLICATION_CREDENTIALS"},
		{config{URL: gs, Endpoint: "http://store.test", Credentials: "instance"}, "", "unencrypted"},
	} {
		setCloudEnvironment(t, strings.Fields(test.variables)...)
		_, err := bucket.Open(test.config)
		wantCause(t, err, test.want)
	}
}

func TestCloudRefusalsNameTheirCause(t *testing.T) {
	for _, test := range []struct {
		scheme     string
		status     int
		code, want string
		requests   int32
	}{
		{"az", 404, "BlobNotFound", "object not found", 1},
		{"az", 404, "ContainerNotFound", "container logs does not exist", 1},
		{"az", 404, "NoSuchKey", "refused the request", 1},
		{"az", 403, "AuthenticationFailed", "check ottla.storage.secret.key", 1},
		{"az", 403, "AuthorizationPermissionMismatch", "Storage Blob Data Contributor", 1},
		{"az", 409, "BlobArchived", "BlobArchived", 1},
		{"az", 400, "Md5Mismatch", "intact", 4},
		{"az", 500, "InternalError", "InternalError", 4},
		{"gs", 404, "NoSuchKey", "object not found", 1},
		{"gs", 404, "NoSuchBucket", "bucket logs does not exist", 1},
		{"gs", 403, "AccessDenied", "roles/storage.objectUser", 1},
		{"gs", 502, "BadGateway", "BadGateway", 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			var requests atomic.Int32
			b := open(t, cloudMock(t, test.scheme, func(w http.ResponseWriter, _ *http.Request) {
				requests.Add(1)
				w.WriteHeader(test.status)
				fmt.Fprintf(w, "\ufeff<?xml version=\"1.0\"?><Error><Code>%s</Code><Message>a\n%s</Message></Error>",
					test.code, map[string]string{"az": azureKey, "gs": secret}[test.scheme])
			}))
			err := b.Get(t.Context(), "key", 0, make([]byte, 1))
			wantCause(t, err, test.want)
			missing := test.want == "object not found"
			if errors.Is(err, bucket.ErrNotFound) != missing || requests.Load() != test.requests {
				t.Errorf("%+v: %v after %d requests", test, err, requests.Load())
			}
			if err := b.Delete(t.Context(), []string{"key"}); (err == nil) != missing {
				t.Errorf("%+v: Delete returned %v", test, err)
			}
		})
	}
}

func TestAnotherWebServerIsNoCloudStore(t *testing.T) {
	for _, scheme := range []string{"az", "gs"} {
		for _, status := range []int{200, 302, 404} {
			b := open(t, cloudMock(t, scheme, func(w http.ResponseWriter, r *http.Request) {
				io.Copy(io.Discard, r.Body)
				w.WriteHeader(status)
				io.WriteString(w, "<html></html>")
			}))
			_, listErr := bucket.ListAll(t.Context(), b, "")
			getErr := b.Get(t.Context(), "key", 0, make([]byte, 1))
			for _, err := range []error{listErr, getErr, put(t, b), b.Delete(t.Context(), []string{"key"})} {
				wantCause(t, err, "does not answer like")
			}
		}
	}
}

func TestAzureListSkipsDirectoriesAndOutlastsEmptyAndFailedPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		blob := func(name, kind string) string {
			return fmt.Sprintf("<Blob><Name>%s</Name><Properties><Last-Modified>%s</Last-Modified><ResourceType>%s"+
				"</ResourceType></Properties></Blob>", name, time.Now().UTC().Format(http.TimeFormat), kind)
		}
		pages := map[string]string{
			"": "<Blobs>" + blob("prod/a", "directory") + blob("prod/a/1", "file") +
				"</Blobs><NextMarker>2!+</NextMarker>",
			"2!+": "<Blobs/><NextMarker>3</NextMarker>",
			"3":   "<Blobs>" + blob("prod/a/2", "file") + "</Blobs><NextMarker/>",
		}
		var requests atomic.Int32
		b := open(t, cloudMock(t, "az", func(w http.ResponseWriter, r *http.Request) {
			if requests.Add(1)%2 == 0 {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			fmt.Fprintf(w, "\ufeff<EnumerationResults>%s</EnumerationResults>", pages[r.FormValue("marker")])
		}))
		got, err := bucket.ListAll(t.Context(), b, "")
		if err != nil || len(got) != 2 || got[0].Key != "a/1" || got[1].Key != "a/2" {
			t.Errorf("got %v, %v", got, err)
		}
	})
}

func TestReadersOfTablesFindTheStore(t *testing.T) {
	for _, test := range []struct{ url, endpoint, want string }{
		{"az://logs/a/b", "https://acme.blob.core.windows.net/",
			"abfss://logs@acme.dfs.core.windows.net/a/b map[adls.account-name:acme]"},
		{"az://logs", "https://acme.blob.core.chinacloudapi.cn:443",
			"abfss://logs@acme.dfs.core.chinacloudapi.cn map[adls.account-name:acme]"},
		{"az://logs/a", "http://127.0.0.1:10000/acme",
			"abfss://logs@acme.dfs.core.windows.net/a map[adls.account-name:acme]"},
		{"gs://logs/a", "", "gs://logs/a map[]"},
		{"gs://logs/a", "https://store.test/", "gs://logs/a map[gcs.service.host:https://store.test]"},
		{"file:///a", "", "file:///a map[]"},
	} {
		c := bucket.Config{URL: test.url, Endpoint: test.endpoint}
		if got := fmt.Sprint(c.ReaderURL(), " ", c.ReaderProperties()); got != test.want {
			t.Errorf("got %s, want %s", got, test.want)
		}
	}
}
