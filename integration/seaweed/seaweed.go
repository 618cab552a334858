// Package seaweed starts an object store for tests: SeaweedFS, or else MinIO or Azurite. The server and its clients
// use only loopback addresses and static credentials.
package seaweed

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"ottla/integration/process"
	"ottla/internal/storage/bucket"
)

// What a Server has.
const (
	Bucket    = "ottla"
	Region    = "us-east-1"
	AccessKey = "test-access-key"
	SecretKey = "test-secret-key"
	// ReaderAccessKey, with SecretKey, may only read and list. Azurite has no such key.
	ReaderAccessKey = "test-reader-key"
)

const identities = `{"identities": [
	{"name": "admin", "credentials": [{"accessKey": "` + AccessKey + `", "secretKey": "` + SecretKey + `"}],
	 "actions": ["Admin", "Read", "Write", "List"]},
	{"name": "reader", "credentials": [{"accessKey": "` + ReaderAccessKey + `", "secretKey": "` + SecretKey + `"}],
	 "actions": ["Read", "List"]}]}`

// Server is a running store with an empty bucket named Bucket.
type Server struct {
	Kind     Kind
	Address  string // HOST:PORT of the store's API
	Endpoint string // http://HOST:PORT, and for Azurite /ACCOUNT

	process *process.Process
	ports   map[string]string // by flag
}

// Start starts a server that ends with the test. That takes some seconds, so tests should share one and
// use a prefix each.
func Start(t testing.TB) *Server {
	t.Helper()
	s, err := Launch(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Kill)
	return s
}

// Launch starts a server over an empty directory, for a program that is not a test. The caller kills it.
func Launch(ctx context.Context, dir string) (*Server, error) {
	weed, err := find()
	if err != nil {
		return nil, err
	}
	config := filepath.Join(dir, "identities.json")
	if err := os.WriteFile(config, []byte(identities), 0o600); err != nil {
		return nil, err
	}
	args := []string{"server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
		"-master.volumeSizeLimitMB=1024", "-volume.max=64", "-volume.minFreeSpace=0", "-volume.preStopSeconds=0",
		"-master.peers=none", "-filer", "-filer.localSocket=filer.sock",
		"-s3", "-s3.config=" + config, "-s3.localSocket=s3.sock"}
	flags := []string{"s3.port", "s3.port.grpc", "master.port", "master.port.grpc", "volume.port", "volume.port.grpc",
		"filer.port", "filer.port.grpc", "s3.port.iceberg"}
	var addresses []string
	ports := map[string]string{}
	for len(addresses) < len(flags) {
		address, err := process.FreeAddress()
		if err != nil {
			return nil, err
		}
		if !slices.Contains(addresses, address) {
			flag := flags[len(addresses)]
			ports[flag] = strings.TrimPrefix(address, "127.0.0.1:")
			args, addresses = append(args, "-"+flag+"="+ports[flag]), append(addresses, address)
		}
	}
	cmd := exec.Command(weed, args...)
	// SeaweedFS would take credentials and settings from the environment and the home directory.
	cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, "TMPDIR=" + dir}
	process.EndWithParent(cmd)

	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	s := &Server{Kind: SeaweedFS, Address: addresses[0], Endpoint: "http://" + addresses[0], ports: ports}
	if s.process, err = process.Start(ctx, cmd, s.Address); err != nil {
		return nil, fmt.Errorf("start SeaweedFS: %w", err)
	}
	if err := s.createBucket(ctx); err != nil {
		s.Kill()
		return nil, fmt.Errorf("create a bucket in SeaweedFS: %w\n%s", err, s.process.Said())
	}
	return s, nil
}

// Catalog creates the default warehouse of the server's Iceberg REST catalog, and returns the catalog's URL. It
// needs no login.
func (s *Server) Catalog(t testing.TB) string {
	t.Helper()
	weed, err := find()
	if err != nil {
		t.Fatal(err)
	}
	master := "127.0.0.1:" + s.ports["master.port"] + "." + s.ports["master.port.grpc"]
	filer := "127.0.0.1:" + s.ports["filer.port"] + "." + s.ports["filer.port.grpc"]
	cmd := exec.CommandContext(t.Context(), weed, "shell", "-master="+master, "-filer="+filer)
	cmd.Dir = t.TempDir()
	cmd.Env = []string{"HOME=" + cmd.Dir, "TMPDIR=" + cmd.Dir}
	cmd.Stdin = strings.NewReader("s3tables.bucket -create -name warehouse -account admin\n")
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "bucket/warehouse") {
		t.Fatalf("create a warehouse in SeaweedFS: %v\n%s", err, out)
	}
	return "http://127.0.0.1:" + s.ports["s3.port.iceberg"]
}

// Kill ends the server.
func (s *Server) Kill() { s.process.Kill() }

// find looks for SeaweedFS in $OTTLA_WEED, and then among the tools.
func find() (string, error) {
	if weed := os.Getenv("OTTLA_WEED"); weed != "" {
		return filepath.Abs(weed)
	}
	return findTool("weed")
}

// findTool looks for a program in the repository's bin/tools/bin and the PATH.
func findTool(name string) (string, error) {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			if program, err := exec.LookPath(filepath.Join(dir, "bin/tools/bin", name)); err == nil {
				return program, nil
			}
			break
		}
	}
	if program, err := exec.LookPath(name); err == nil {
		return program, nil
	}
	return "", fmt.Errorf("%s is not installed: run `.ci/install verify`", name)
}

// createBucket returns once the bucket takes objects.
func (s *Server) createBucket(ctx context.Context) error {
	transport := &http.Transport{DialContext: Dial}
	defer transport.CloseIdleConnections()
	client, err := minio.New(s.Address, &minio.Options{
		Creds: credentials.NewStaticV4(AccessKey, SecretKey, ""), Region: Region, Transport: transport,
		BucketLookup: minio.BucketLookupPath, MaxRetries: 1,
	})
	if err != nil {
		return err
	}
	put := func() error {
		_, err := client.PutObject(ctx, Bucket, "ready", strings.NewReader("ready"), 5, minio.PutObjectOptions{})
		return err
	}
	steps := []func() error{
		func() error { return client.MakeBucket(ctx, Bucket, minio.MakeBucketOptions{Region: Region}) },
		put,
		put, // once it has a volume, the master holds PUTs back until it has warmed up, for about 15 seconds
		func() error { return client.RemoveObject(ctx, Bucket, "ready", minio.RemoveObjectOptions{}) },
	}
	for _, step := range steps {
		for err := step(); err != nil; err = step() {
			if minio.ToErrorResponse(err).Code == minio.BucketAlreadyOwnedByYou {
				break
			}
			select {
			case <-time.After(100 * time.Millisecond):
			case <-ctx.Done():
				return err
			}
		}
	}
	return nil
}

// Config returns the configuration of a store under the given prefix, whose client can dial only loopback.
func (s *Server) Config(prefix string) bucket.Config {
	if s.Kind == Azurite {
		return bucket.Config{
			URL: "az://" + Bucket + "/" + prefix, Endpoint: s.Endpoint,
			Credentials: "static", AccessKey: azureAccount, SecretKey: AzureKey(SecretKey), Dial: Dial,
		}
	}
	return bucket.Config{
		URL: "s3://" + Bucket + "/" + prefix, Endpoint: s.Endpoint, Region: Region,
		Credentials: "static", AccessKey: AccessKey, SecretKey: SecretKey, Dial: Dial,
	}
}

// Settings returns the node settings of a store under the given prefix. To go through a Proxy, replace
// ottla.storage.endpoint.
func (s *Server) Settings(prefix string) map[string]string {
	c := s.Config(prefix)
	return map[string]string{
		"ottla.storage.url": c.URL, "ottla.storage.endpoint": c.Endpoint, "ottla.storage.region": c.Region,
		"ottla.storage.credentials": c.Credentials,
		"ottla.storage.access.key":  c.AccessKey, "ottla.storage.secret.key": c.SecretKey,
	}
}

// LoopbackOnly returns a whole environment in which an HTTP request to any address but loopback goes to
// a proxy that forwards nothing and fails the test.
func LoopbackOnly(t testing.TB) []string {
	guard := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("ottla tried to reach %s", r.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(guard.Close)
	return []string{"HTTP_PROXY=" + guard.URL, "HTTPS_PROXY=" + guard.URL, "HOME=" + t.TempDir()}
}

// Dial connects only to loopback IP addresses, and resolves no names.
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if to, err := netip.ParseAddrPort(address); err != nil || !to.Addr().IsLoopback() {
		return nil, fmt.Errorf("tests dial only loopback IP addresses, not %s", address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}
