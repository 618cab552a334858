//go:build clients

package docs

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const sqsPage = "docs/use/sqs.md"

// runSQSExample saves the example with this heading as a file, and runs a command with the manual's variables and
// nothing of the developer's AWS setup.
func runSQSExample(t *testing.T, heading, file, install, command string) {
	s := newShell(t)
	s.run(t, install)
	s.env = slices.DeleteFunc(s.env, func(v string) bool {
		return strings.HasPrefix(v, "AWS_") || strings.HasPrefix(v, "CELERY_")
	})
	s.env = append(s.env, "HOME="+s.dir, "AWS_EC2_METADATA_DISABLED=true", "no_proxy=localhost,127.0.0.1")
	_, blocks := parse(read(t, sqsPage))
	codeUnder := func(heading string) string {
		i := slices.IndexFunc(blocks, func(b block) bool { return b.heading == heading })
		if i < 0 {
			t.Fatalf("%s has no code under %q", sqsPage, heading)
		}
		return blocks[i].text + "\n"
	}
	must(t, os.WriteFile(filepath.Join(s.dir, file), []byte(s.ports.Replace(codeUnder(heading))), 0o644))
	runClient(t, s, codeUnder("Python and Node")+command)
}

const installBoto3 = "python3 -m venv py && py/bin/pip install --quiet --no-compile --only-binary :all: boto3==1.45.15"

// untilHello runs a worker until it prints its job. The subshell keeps the worker out of runClient's wait.
func untilHello(worker string) string {
	return "(" + worker + ` > worker.log 2>&1 & until grep -o 'hello$' worker.log; do kill -0 $!; sleep 0.2; done; kill $!)`
}

func TestClientExampleQueueInPython(t *testing.T) {
	runSQSExample(t, "boto3", "jobs.py", installBoto3, untilHello("py/bin/python -u jobs.py"))
}

func TestClientExampleQueueInNode(t *testing.T) {
	runSQSExample(t, "sqs-consumer", "jobs.mjs",
		"npm install --prefix . --no-audit --no-fund --ignore-scripts @aws-sdk/client-sqs@3.1197.0 sqs-consumer@15.0.5",
		untilHello("node jobs.mjs"))
}

func TestClientExampleQueueInCelery(t *testing.T) {
	runSQSExample(t, "Celery", "tasks.py", installBoto3+" 'celery[sqs]==5.7.0' kombu==5.7.0",
		`py/bin/python -c 'from tasks import show; show.delay("hello")'`+"\n"+untilHello("py/bin/celery -A tasks worker"))
}
