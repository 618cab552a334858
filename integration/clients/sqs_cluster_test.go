//go:build clients

package clients

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ottla/integration/process"
)

// sqsPatience ends a program that hangs.
const sqsPatience = 4 * time.Minute

// sqsProgram is the beginning of a command line.
type sqsProgram []string

type sqsPrograms struct{ boto, celery, node sqsProgram }

func installSQSPrograms(t *testing.T) sqsPrograms {
	dir := installPackages(t, `python3 -m venv "$0"
		"$0/bin/pip" install --quiet --only-binary :all: boto3==1.45.15 'celery[sqs]==5.7.0' kombu==5.7.0
		npm install --no-audit --no-fund --ignore-scripts --prefix "$0" @aws-sdk/client-sqs@3.1197.0 sqs-consumer@15.0.5`)
	return sqsPrograms{
		boto:   sqsProgram{dir + "/bin/python", "-uB", "testdata/sqs/boto.py"},
		celery: sqsProgram{dir + "/bin/python", "-uB", "testdata/sqs/tasks.py"},
		node:   sqsProgram{"env", "NODE_PATH=" + dir + "/node_modules", "node", "testdata/sqs/consumer.js"},
	}
}

// sqsCluster is three nodes, and the environment of their SQS clients.
type sqsCluster struct {
	*registryCluster
	sqsPrograms
	env []string
}

// isolatedEnvironment has nothing of the developer's AWS setup. Celery chooses its URLs itself, so a request to any
// host but this one ends at a proxy that fails the test.
func isolatedEnvironment(t *testing.T) []string {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("a client tried to reach %s", r.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	return []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(),
		"http_proxy=" + proxy.URL, "https_proxy=" + proxy.URL, "no_proxy=localhost,127.0.0.1",
		"AWS_EC2_METADATA_DISABLED=true", "AWS_REGION=eu-west-1", "AWS_DEFAULT_REGION=eu-west-1",
		"AWS_ACCESS_KEY_ID=any", "AWS_SECRET_ACCESS_KEY=any",
	}
}

func startOpenSQS(t *testing.T, programs sqsPrograms) sqsCluster {
	return sqsCluster{startOpenRegistry(t, "--http", ""), programs, isolatedEnvironment(t)}
}

// startSecuredSQS has its clients use HTTPS, as a user who has no password and owns the queues orders-*.
func startSecuredSQS(t *testing.T, programs sqsPrograms) sqsCluster {
	c := sqsCluster{startSecuredRegistry(t), programs, isolatedEnvironment(t)}
	for i, url := range c.urls {
		c.urls[i] = strings.NewReplacer("http://127.0.0.1", "https://localhost", "/registry", "").Replace(url)
	}
	c.run(t, "acl", "allow", "CN=app", "all", "topic/orders-*", "group/orders-*")
	return c.with("AWS_CA_BUNDLE="+c.ca, "NODE_EXTRA_CA_CERTS="+c.ca).with(c.createKey(t, "CN=app")...)
}

// createKey returns the variables with the id and the secret.
func (c sqsCluster) createKey(t *testing.T, user string) []string {
	args := append([]string{"user", "key", user}, c.admin...)
	return strings.Fields(standardOutput(t, exec.CommandContext(t.Context(), process.Binary, args...)))
}

func (c sqsCluster) with(variables ...string) sqsCluster {
	c.env = slices.Concat(c.env, variables)
	return c
}

// command prepares a client of one node, counted round-robin. Its Cancel also kills its children.
func (c sqsCluster) command(t *testing.T, node int, p sqsProgram, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), sqsPatience)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, p[0], slices.Concat(p[1:], args)...)
	cmd.Env = c.with("AWS_ENDPOINT_URL=" + c.urls[node%len(c.urls)]).env
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

func (c sqsCluster) call(t *testing.T, node int, p sqsProgram, args ...string) string {
	t.Helper()
	return standardOutput(t, c.command(t, node, p, args...))
}

func standardOutput(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%.300s: %v\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}
