package bucket_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/bucket"
)

const secret = "very-secret"

// pipes is a listener whose connections are in memory, so that a mock works in a synctest bubble and no
// address is ever dialed.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (p pipes) Addr() net.Addr { return &net.TCPAddr{} }
func (p pipes) Close() error   { close(p.closed); return nil }

func (p pipes) Accept() (net.Conn, error) {
	select {
	case conn := <-p.conns:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

// mock returns the configuration of a store all of whose connections reach handler.
func mock(t testing.TB, handler http.HandlerFunc) bucket.Config {
	listener := pipes{make(chan net.Conn), make(chan struct{})}
	server := &http.Server{Handler: handler}
	go server.Serve(listener)
	t.Cleanup(func() { must(t, server.Close()) })
	return bucket.Config{
		URL: "s3://logs/prod", Endpoint: "http://127.0.0.1:9000", Region: "us-east-1",
		AccessKey: "the-access-key", SecretKey: secret,
		Dial: func(context.Context, string, string) (net.Conn, error) {
			client, served := net.Pipe()
			listener.conns <- served
			return client, nil
		},
	}
}

func refuse(w http.ResponseWriter, r *http.Request, status int, code, more string) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>two\nlines, %s</Message>%s</Error>", code, secret, more)
}

func store(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.Header().Set("ETag", `"1"`)
}

func put(t *testing.T, b bucket.Bucket) error {
	return bucket.PutBytes(t.Context(), b, "key", []byte("123456789"))
}

func TestOpenRefusesBadSettingsWithoutShowingSecrets(t *testing.T) {
	type config = bucket.Config
	t.Setenv("AWS_ACCESS_KEY_ID", "from-the-environment")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	const url = "s3://logs/prod"
	for _, c := range []struct {
		config
		want string
	}{
		{config{URL: "s3://key:" + secret + "@logs/prod"}, "must not contain credentials"},
		{config{URL: "s3://key:a/" + secret + "@logs/prod"}, "must not contain credentials"},
		{config{URL: "s3://logs/prod?key=" + secret}, "must not have a query"},
		{config{URL: "s3://logs/%" + secret}, "is not a URL"},
		{config{URL: "https://host/" + secret}, "ottla.storage.endpoint"},
		{config{URL: "ftp://" + secret}, "no supported scheme"},
		{config{URL: "/var/" + secret}, "file:///DIR"},
		{config{URL: "file://var/objects"}, "three slashes"},
		{config{URL: "s3://host:9000/logs"}, "the bucket's name"},
		{config{URL: "s3://x"}, "invalid bucket name"},
		{config{URL: "s3://logs/a/../b"}, "begins with a dot"},
		{config{URL: "file:///objects", SecretKey: secret}, "no effect"},
		{config{URL: url, Endpoint: "host:9000"}, "https://HOST[:PORT]"},
		{config{URL: url, Endpoint: "http://key:" + secret + "@host"}, "must not contain credentials"},
		{config{URL: url, Endpoint: "http://host/" + secret}, "must not have a path"},
		{config{URL: url, Region: "https://" + secret}, "ottla.storage.region"},
		{config{URL: url}, "needs both ottla.storage.access.key and ottla.storage.secret.key"},
		{config{URL: url, Credentials: secret}, "static, environment or instance"},
		{config{URL: url, Credentials: "environment"}, "AWS_SECRET_ACCESS_KEY"},
		{config{URL: url, Credentials: "instance", SecretKey: secret}, "no effect"},
	} {
		_, err := bucket.Open(c.config)
		wantError(t, err, c.want)
		if strings.Contains(fmt.Sprintf("%+v", c.config), secret) {
			t.Errorf("%+v shows a secret", c.config)
		}
	}
}

func TestRefusalsNameTheirCause(t *testing.T) {
	for _, c := range []struct {
		status           int
		code, more, want string
		requests         int64
	}{
		{404, "NoSuchBucket", "", "bucket logs does not exist at http://127.0.0.1:9000", 1},
		{403, "InvalidAccessKeyId", "", "check ottla.storage.access.key", 1},
		{403, "SignatureDoesNotMatch", "", "check ottla.storage.secret.key", 1},
		{403, "AccessDenied", "", "needs s3:", 1},
		{403, "RequestTimeTooSkewed", "", "synchronize both clocks", 1},
		{400, "ExpiredToken", "", "session token has expired", 1},
		{400, "AuthorizationHeaderMalformed", "<Region>eu-west-1</Region>", "set ottla.storage.region=eu-west-1", 1},
		{301, "PermanentRedirect", "", "set ottla.storage.region", 1},
		{409, "Unheard", "", "Unheard: two lines", 1},
		{500, "InternalError", "", "has failed (InternalError", 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			config := mock(t, func(w http.ResponseWriter, r *http.Request) { refuse(w, r, c.status, c.code, c.more) })
			config.Metrics = bucket.NewMetrics(nil)
			for op, err := range everyCall(t.Context(), open(t, config)) {
				wantError(t, err, c.want)
				if got := config.Metrics.Stats().Total(op); got != c.requests {
					t.Errorf("%s: %d requests to %s, want %d", c.code, got, op, c.requests)
				}
			}
		})
	}
}

func TestAnotherWebServerIsNoStore(t *testing.T) {
	for _, status := range []int{200, 302, 403, 404} {
		synctest.Test(t, func(t *testing.T) {
			b := open(t, mock(t, func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				w.WriteHeader(status)
				fmt.Fprint(w, "<html><body>Welcome</body></html>")
			}))
			for _, err := range everyCall(t.Context(), b) {
				wantError(t, err, "does not answer like an S3 API")
			}
		})
	}
}

func TestWrongSchemeOrAuthorityIsNamed(t *testing.T) {
	plain, secure := httptest.NewServer(http.HandlerFunc(store)), httptest.NewUnstartedServer(http.HandlerFunc(store))
	defer plain.Close()
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	for endpoint, want := range map[string]string{
		"https://" + plain.Listener.Addr().String(): "use http:// in ottla.storage.endpoint",
		"http://" + secure.Listener.Addr().String(): "use https:// in ottla.storage.endpoint",
		secure.URL: "SSL_CERT_FILE",
	} {
		b := open(t, bucket.Config{URL: "s3://logs", Endpoint: endpoint, Region: "us-east-1",
			AccessKey: "the-access-key", SecretKey: secret, Dial: new(net.Dialer).DialContext})
		wantError(t, b.Get(t.Context(), "key", 0, make([]byte, 1)), want)
	}
}

func TestUnreachableEndpointIsNamed(t *testing.T) {
	for want, failure := range map[string]error{
		"refuses connections":        &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED},
		"host store.test is unknown": &net.DNSError{Name: "store.test", IsNotFound: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			config := mock(t, store)
			config.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, failure }
			for _, err := range everyCall(t.Context(), open(t, config)) {
				wantError(t, err, want)
				wantError(t, err, "ottla.storage.endpoint")
			}
		})
	}
}

func TestStalledStoreHitsTheDeadline(t *testing.T) {
	for _, begins := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(time.Second) }) // net/http lingers after it has closed a connection
			b := open(t, mock(t, func(w http.ResponseWriter, r *http.Request) {
				if begins && r.Method != http.MethodPut {
					w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
					w.Header().Set("Content-Length", "100")
					w.(http.Flusher).Flush()
				}
				<-t.Context().Done()
			}))
			for op, err := range everyCall(t.Context(), b) {
				wantError(t, err, "does not respond (no progress for 30s)")
				if !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("%s: %v is no timeout", op, err)
				}
			}
		})
	}
}

func TestPutIsOneCheckedRequestThatIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		config := mock(t, func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			got := fmt.Sprintf("%s %s %s %s", r.URL, body, r.Header.Get("X-Amz-Content-Sha256"),
				r.Header.Get("X-Amz-Checksum-Crc32c"))
			if want := "/logs/prod/key 123456789 UNSIGNED-PAYLOAD 4waSgw=="; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
			switch requests.Add(1) {
			case 1:
				panic(http.ErrAbortHandler)
			case 2:
				refuse(w, r, 400, "BadDigest", "")
			default:
				store(w, r)
			}
		})
		config.Metrics = bucket.NewMetrics(nil)
		must(t, put(t, open(t, config)))
		if s := config.Metrics.Stats(); s.Total(bucket.OpPut) != 3 || s.LastError != nil {
			t.Errorf("%+v", s)
		}
	})
}

func TestStoreWithoutCRC32CGetsMD5(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var refused atomic.Int32
		b := open(t, mock(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Content-Md5") != "JfnnlDI7RTiF9RgfG2JNCw==" ||
				r.Header.Get("X-Amz-Checksum-Crc32c") != "" {
				refused.Add(1)
				refuse(w, r, 501, "NotImplemented", "")
				return
			}
			store(w, r)
		}))
		must(t, errors.Join(put(t, b), put(t, b)))
		if refused.Load() != 1 {
			t.Errorf("%d requests were refused, want 1", refused.Load())
		}
	})
}

func TestUnverifiedPutOverPlainHTTPIsRepeatedWithMD5(t *testing.T) {
	for _, c := range []struct {
		endpoint, echo string
		withMD5        int32
		want           string
	}{
		{"http://store.test", "", 2, "<nil>"},
		{"http://store.test", "4waSgw==", 0, "<nil>"},
		{"http://127.0.0.1:9000", "", 0, "<nil>"},
		{"http://127.0.0.1:9000", "AAAAAA==", 0, "its CRC32C differs"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var withMD5 atomic.Int32
			config := mock(t, func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Content-Md5") != "" {
					withMD5.Add(1)
				}
				w.Header().Set("X-Amz-Checksum-Crc32c", c.echo)
				store(w, r)
			})
			config.Endpoint = c.endpoint
			b := open(t, config)
			wantError(t, put(t, b), c.want)
			wantError(t, put(t, b), c.want)
			if withMD5.Load() != c.withMD5 {
				t.Errorf("%+v: %d requests with MD5", c, withMD5.Load())
			}
		})
	}
}

func TestPutSendsTheChecksumThatItsBodyKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const actual = "4waSgw=="
		b := open(t, mock(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("X-Amz-Checksum-Crc32c", actual)
			store(w, r)
		}))
		body := strings.NewReader("123456789")
		must(t, b.Put(t.Context(), "key", bucket.Checksummed{ReaderAt: body, CRC32C: 0xE3069283}, body.Size()))
		wantError(t, b.Put(t.Context(), "key", bucket.Checksummed{ReaderAt: body, CRC32C: 1}, body.Size()), "its CRC32C differs")
	})
}

func TestGetNeverReturnsOtherBytes(t *testing.T) {
	for _, contentRange := range []string{"", "bytes 0-9/10"} {
		synctest.Test(t, func(t *testing.T) {
			b := open(t, mock(t, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
				w.Header().Set("Content-Range", contentRange)
				fmt.Fprint(w, "0123456789")
			}))
			wantError(t, b.Get(t.Context(), "key", 5, make([]byte, 2)), "other bytes")
		})
	}
}

func TestDeleteFallsBackToSingleRequests(t *testing.T) {
	for _, bulk := range []http.HandlerFunc{
		func(w http.ResponseWriter, r *http.Request) { refuse(w, r, 501, "NotImplemented", "") },
		func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "<DeleteResult></DeleteResult>") },
	} {
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			var requests []string
			b := open(t, mock(t, func(w http.ResponseWriter, r *http.Request) {
				mu.Lock()
				defer mu.Unlock()
				if requests = append(requests, r.Method+" "+r.URL.Path); r.Method == http.MethodPost {
					bulk(w, r)
				} else {
					w.WriteHeader(http.StatusNoContent)
				}
			}))
			must(t, b.Delete(t.Context(), []string{"a", "b"}))
			want := []string{"POST /logs/", "DELETE /logs/prod/a", "DELETE /logs/prod/b"}
			if !slices.Equal(requests, want) {
				t.Errorf("got %q, want %q", requests, want)
			}
		})
	}
}

func TestBulkDeleteReportsAKeyThatStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, mock(t, func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, "<DeleteResult><Deleted><Key>prod/a</Key></Deleted>"+
				"<Error><Key>prod/b</Key><Code>AccessDenied</Code></Error></DeleteResult>")
		}))
		wantError(t, b.Delete(t.Context(), []string{"a", "b"}), "s3:DeleteObject")
	})
}

// setEnvironment replaces all of the AWS variables.
func setEnvironment(t *testing.T, variables map[string]string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://127.0.0.1:9001")
	t.Setenv("AWS_ENDPOINT_URL_STS", "http://127.0.0.1:9001/sts")
	t.Setenv("AWS_ACCESS_KEY_ID", "environment")
	t.Setenv("AWS_SECRET_ACCESS_KEY", secret)
	for name, value := range variables {
		t.Setenv(name, value)
	}
}

// platform mocks a store and the services that hand out credentials. Each service's access key is its name.
type platform struct {
	down    atomic.Value // the path of a service that fails
	fetches atomic.Int32
	signer  atomic.Value // the access key of the latest PUT
}

func (p *platform) open(t *testing.T, credentials string) bucket.Bucket {
	config := mock(t, func(w http.ResponseWriter, r *http.Request) {
		expiry := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
		switch name := filepath.Base(r.URL.Path); {
		case p.down.Load() == r.URL.Path:
			w.WriteHeader(http.StatusInternalServerError)
		case name == "token", name == "security-credentials":
			fmt.Fprint(w, "metadata")
		case name == "metadata", name == "container":
			p.fetches.Add(1)
			fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":%q,"Token":"t","Expiration":%q}`,
				name, secret, expiry)
		case name == "sts":
			fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">`+
				`<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>sts</AccessKeyId>`+
				`<SecretAccessKey>%s</SecretAccessKey><Expiration>%s</Expiration></Credentials>`+
				`</AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, secret, expiry)
		default:
			_, credential, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
			key, _, _ := strings.Cut(credential, "/")
			p.signer.Store(key)
			store(w, r)
		}
	})
	if config.Credentials = credentials; credentials != "static" {
		config.AccessKey, config.SecretKey = "", ""
	}
	return open(t, config)
}

func TestOnlyTheNamedCredentialsAreUsed(t *testing.T) {
	token := filepath.Join(t.TempDir(), "token")
	must(t, os.WriteFile(token, []byte(secret), 0o600))
	container := map[string]string{"AWS_CONTAINER_CREDENTIALS_FULL_URI": "http://127.0.0.1:9001/container",
		"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": token}
	for _, c := range []struct {
		credentials  string
		variables    map[string]string
		signer, path string
	}{
		{"static", container, "the-access-key", ""},
		{"environment", container, "environment", ""},
		{"instance", nil, "metadata", "/latest/api/token"},
		{"instance", container, "container", "/container"},
		{"instance", map[string]string{"AWS_WEB_IDENTITY_TOKEN_FILE": token, "AWS_ROLE_ARN": "role"}, "sts", "/sts"},
	} {
		setEnvironment(t, c.variables)
		synctest.Test(t, func(t *testing.T) {
			var p platform
			b := p.open(t, c.credentials)
			if c.path != "" {
				p.down.Store(c.path)
				wantError(t, put(t, b), "ottla.storage.credentials=instance got no credentials")
				if p.signer.Load() != nil {
					t.Errorf("while %s was down, a request was signed by %q", c.path, p.signer.Load())
				}
				p.down.Store("")
			}
			must(t, put(t, b))
			if p.signer.Load() != c.signer {
				t.Errorf("signed by %q, want %q", p.signer.Load(), c.signer)
			}
		})
	}
}

func TestRoleCredentialsAreRenewedAndOutlastAnOutage(t *testing.T) {
	setEnvironment(t, nil)
	synctest.Test(t, func(t *testing.T) {
		var p platform
		b := p.open(t, "instance")
		for range 5 {
			must(t, put(t, b))
			time.Sleep(10 * time.Minute)
		}
		if p.fetches.Load() != 2 {
			t.Errorf("%d fetches in 40 minutes, want 2", p.fetches.Load())
		}
		p.down.Store("/latest/api/token")
		time.Sleep(30 * time.Minute)
		must(t, put(t, b))
		time.Sleep(30 * time.Minute)
		wantError(t, put(t, b), "no credentials from the instance metadata service")
	})
}
