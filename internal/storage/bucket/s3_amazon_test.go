package bucket_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"

	"ottla/internal/storage/bucket"
)

// wantDialed checks the address that each operation asks its dialer for. The dialer connects to nothing.
func wantDialed(t *testing.T, config bucket.Config, host string) {
	synctest.Test(t, func(t *testing.T) {
		config.Dial = func(_ context.Context, _, address string) (net.Conn, error) {
			return nil, errors.New("asked for " + address)
		}
		for _, err := range everyCall(t.Context(), open(t, config)) {
			wantError(t, err, "asked for "+host+":443")
		}
	})
}

func TestRequestsGoToTheHostOfTheSettings(t *testing.T) {
	const private = "bucket.vpce-1a-2b.s3.eu-west-1.vpce.amazonaws.com"
	for _, c := range []struct{ name, endpoint, region, addressing, want string }{
		{"logs", "", "", "", "logs.s3.us-east-1.amazonaws.com"},
		{"logs", "", "xx-north-9", "", "logs.s3.xx-north-9.amazonaws.com"},
		{"my.logs", "", "xx-north-9", "", "s3.xx-north-9.amazonaws.com"},
		{"logs", "", "cn-south-9", "", "logs.s3.cn-south-9.amazonaws.com.cn"},
		{"logs", "", "eusc-de-east-1", "", "logs.s3.eusc-de-east-1.amazonaws.eu"},
		{"logs", "", "us-isob-east-1", "path", "s3.us-isob-east-1.sc2s.sgov.gov"},
		{"logs", "https://s3.amazonaws.com", "eu-west-1", "", "s3.eu-west-1.amazonaws.com"},
		{"logs", "https://s3.dualstack.eu-west-1.amazonaws.com", "", "", "s3.dualstack.eu-west-1.amazonaws.com"},
		{"logs", "https://s3-fips.us-east-2.amazonaws.com", "us-east-2", "", "logs.s3-fips.us-east-2.amazonaws.com"},
		{"logs", "https://s3-accelerate.amazonaws.com", "eu-west-1", "", "logs.s3-accelerate.amazonaws.com"},
		{"logs", "https://" + private, "eu-west-1", "", private},
		{"logs", "https://store.test", "auto", "auto", "store.test"},
		{"logs", "https://store.test", "", "virtual", "logs.store.test"},
	} {
		wantDialed(t, bucket.Config{URL: "s3://" + c.name, Endpoint: c.endpoint, Region: c.region,
			Addressing: c.addressing, AccessKey: "the-access-key", SecretKey: secret}, c.want)
	}
}

func TestTheRegionOverrulesAnOrdinaryEndpoint(t *testing.T) {
	for host, warns := range map[string]bool{
		"s3.us-west-2": true, "s3-us-west-2": true, "s3.dualstack.us-west-2": true,
		"s3.eu-west-1": false, "s3-external-1": false, "s3": false,
	} {
		config := bucket.Config{URL: "s3://logs", Endpoint: "https://" + host + ".amazonaws.com", Region: "eu-west-1",
			AccessKey: "the-access-key", SecretKey: secret}
		wantDialed(t, config, "s3.eu-west-1.amazonaws.com")
		if warning := config.EndpointWarning(); (warning != "") != warns {
			t.Errorf("%s: the warning is %q", host, warning)
		}
	}
}

func TestSTSIsAskedInThePartitionOfTheRegion(t *testing.T) {
	token := filepath.Join(t.TempDir(), "token")
	must(t, os.WriteFile(token, []byte(secret), 0o600))
	setEnvironment(t, map[string]string{"AWS_WEB_IDENTITY_TOKEN_FILE": token, "AWS_ENDPOINT_URL_STS": ""})
	for region, want := range map[string]string{
		"cn-north-1": "sts.cn-north-1.amazonaws.com.cn", "eusc-de-east-1": "sts.eusc-de-east-1.amazonaws.eu",
	} {
		wantDialed(t, bucket.Config{URL: "s3://logs", Region: region, Credentials: "instance"}, want)
	}
}

func TestTheSignatureCoversTheGivenEndpoint(t *testing.T) {
	const host = "s3.dualstack.eu-west-1.amazonaws.com"
	synctest.Test(t, func(t *testing.T) {
		config := mock(t, func(w http.ResponseWriter, r *http.Request) {
			again := r.Clone(r.Context())
			again.Header.Del("Content-Length") // which is added after signing
			want := signer.SignV4(*again, "the-access-key", secret, "", "eu-west-1").Header.Get("Authorization")
			if got := r.Header.Get("Authorization"); got != want || r.Host+r.URL.Path != "logs."+host+"/prod/key" {
				t.Errorf("%s%s is signed with %q, want %q", r.Host, r.URL, got, want)
			}
			store(w, r)
		})
		config.Endpoint, config.Region, config.Addressing = "http://"+host, "", "virtual"
		must(t, put(t, open(t, config)))
	})
}

func TestOpenRefusesS3SettingsThatCannotWork(t *testing.T) {
	for want, config := range map[string]bucket.Config{
		"directory bucket":         {URL: "s3://logs--use1-az4--x-s3"},
		"not the name of a region": {URL: "s3://logs", Region: "eu-west-1a"},
		"not an IP address":        {URL: "s3://logs", Addressing: "virtual", Endpoint: "http://127.0.0.1:9000"},
		"auto, path or virtual":    {URL: "s3://logs", Addressing: "dns"},
		"alias of one key":         {URL: "s3://logs", KMSKey: " "},
		"apply only to s3://":      {URL: "file:///objects", KMSKey: "alias/logs"},

		"in region us-west-1": {URL: "s3://logs", Region: "us-east-2", Endpoint: "http://s3-fips.us-west-1.amazonaws.com"},
	} {
		_, err := bucket.Open(config)
		wantError(t, err, want)
	}
}

func TestAPutNamesTheKMSKeyAndNeedsAConfirmation(t *testing.T) {
	const header = "X-Amz-Server-Side-Encryption"
	for confirmed, want := range map[string]string{"aws:kms": "<nil>", "AES256": "not confirm", "": "not confirm"} {
		synctest.Test(t, func(t *testing.T) {
			config := mock(t, func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get(header) != "aws:kms" || r.Header.Get(header+"-Aws-Kms-Key-Id") != "alias/logs" {
					t.Errorf("the headers are %v", r.Header)
				}
				w.Header().Set(header, confirmed)
				store(w, r)
			})
			config.KMSKey, config.Endpoint = "alias/logs\n", "http://store.test" // which also gets the PUT with MD5
			wantError(t, put(t, open(t, config)), want)
		})
	}
}

func TestRefusalsAboutKMSAndAddressingNameTheRemedy(t *testing.T) {
	for _, c := range []struct {
		status              int
		code, message, want string
		requests            int32
	}{
		{403, "AccessDenied", "may not perform kms:GenerateDataKey", "needs kms:GenerateDataKey and kms:Decrypt", 1},
		{403, "AccessDenied", "an explicit deny", "policy demands SSE-KMS", 1},
		{400, "KMS.DisabledException", "", "cannot use the KMS key (KMS.DisabledException", 1},
		{501, "NotImplemented", "there is no KMS", "check ottla.storage.kms.key", 1},
		{500, "KMS.KMSInternalException", "", "Bucket Key", 4},
		{403, "SecondLevelDomainForbidden", "", "ottla.storage.addressing=virtual", 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			var requests atomic.Int32
			b := open(t, mock(t, func(w http.ResponseWriter, r *http.Request) {
				requests.Add(1)
				_, _ = io.Copy(io.Discard, r.Body)
				w.WriteHeader(c.status)
				fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", c.code, c.message)
			}))
			wantError(t, put(t, b), c.want)
			if requests.Load() != c.requests {
				t.Errorf("%+v: %d requests", c, requests.Load())
			}
		})
	}
}

func TestRefusedCredentialsAreFetchedAgainAtABoundedRate(t *testing.T) {
	setEnvironment(t, map[string]string{"AWS_CONTAINER_CREDENTIALS_FULL_URI": "http://127.0.0.1:9001/container",
		"AWS_CONTAINER_AUTHORIZATION_TOKEN": "token"})
	for code, status := range map[string]int{"ExpiredToken": 400, "AccessDenied": 403, "InvalidAccessKeyId": 403} {
		synctest.Test(t, func(t *testing.T) {
			var fetches, accepted atomic.Int32
			config := mock(t, func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.URL.Path == "/container":
					fmt.Fprintf(w, `{"AccessKeyId":"role-key","SecretAccessKey":%q,"Token":"token-%d","Expiration":%q}`,
						secret, fetches.Add(1), time.Now().Add(time.Hour).UTC().Format(time.RFC3339))
				case r.Header.Get("X-Amz-Security-Token") == fmt.Sprint("token-", accepted.Load()):
					store(w, r)
				default:
					refuse(w, r, status, code, "")
				}
			})
			config.Credentials, config.AccessKey, config.SecretKey = "instance", "", ""
			b := open(t, config)
			for range 2 {
				accepted.Add(1)
				must(t, put(t, b))
			}
			accepted.Store(0)
			for range 25 {
				wantError(t, put(t, b), "ottla.storage.credentials")
				time.Sleep(time.Second)
			}
			if fetches.Load() != 4 {
				t.Errorf("%s: %d fetches, want 2 and then one in ten seconds", code, fetches.Load())
			}
		})
	}
}

func TestSingleDeletesAreConcurrentAndEndAtAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun atomic.Int32
		config := mock(t, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodPost:
				refuse(w, r, 501, "NotImplemented", "")
			case begun.Add(1) == 150:
				refuse(w, r, 404, "NoSuchBucket", "")
			default:
				time.Sleep(time.Second)
				w.WriteHeader(http.StatusNoContent)
			}
		})
		config.Metrics = bucket.NewMetrics(nil)
		b, keys, start := open(t, config), strings.Fields(strings.Repeat("key ", 100)), time.Now()
		must(t, b.Delete(t.Context(), keys))
		if begun.Load() != 100 || time.Since(start) != 8*time.Second {
			t.Errorf("%d requests in %s, want one and then 16 at a time", begun.Load(), time.Since(start))
		}
		wantError(t, b.Delete(t.Context(), keys), "does not exist")
		if stats := config.Metrics.Stats(); begun.Load() > 165 || stats.FailingSince.IsZero() {
			t.Errorf("%d requests, and %+v", begun.Load(), stats)
		}
	})
}

func TestProvidersThatKeepDeletedObjectsAreNamed(t *testing.T) {
	for _, c := range []struct{ url, endpoint, want string }{
		{"gs://logs", "", "soft delete"},
		{"az://logs", "https://account.blob.core.windows.net/", "soft delete"},
		{"az://logs", "http://127.0.0.1:10000/account", ""},
		{"s3://logs", "https://storage.googleapis.com", "soft delete"},
		{"s3://logs", "https://s3.us-west-004.backblazeb2.com:443/", "only the last version"},
		{"s3://logs", "", ""},
	} {
		got := bucket.Config{URL: c.url, Endpoint: c.endpoint}.DeletionWarning()
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
