//go:build deploy && linux

package deploy

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	programs = "testdata/testcontainers/"
	// confluentTag is for the modules that read the tag as a version of Confluent's image, and choose KRaft by it.
	confluentTag = "ottla:8.0.0"
)

// install runs a script that installs packages into the directory $0, and returns the directory. It is cached until the
// script or its argument $1 changes.
func install(t *testing.T, script, argument string) string {
	cache, err := os.UserCacheDir()
	noError(t, err)
	dir := filepath.Join(cache, "ottla", fmt.Sprintf("testcontainers-%.8x", sha256.Sum256([]byte(script+argument))))
	if _, err := os.Stat(dir + "/.done"); err != nil {
		noError(t, os.MkdirAll(dir, 0o755))
		mustRun(t, "sh", "-ec", script, dir, argument)
		writeFile(t, dir+"/.done", "")
	}
	return dir
}

func testTestcontainersJava(t *testing.T, archive string) {
	jars := install(t, `echo "$1" >"$0/pom.xml"; cd "$0"; mvn -q -B dependency:copy-dependencies -DoutputDirectory=.`,
		mustRun(t, "cat", programs+"pom.xml"))
	runTestcontainers(t, archive, 3, "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", jars+"/*",
		programs+"Start.java", imageName)
}

func testTestcontainersPython(t *testing.T, archive string) {
	venv := install(t, `python3 -m venv "$0"; "$0/bin/pip" install --quiet packaging "testcontainers==$1"`, "4.16.0")
	runTestcontainers(t, archive, 2, venv+"/bin/python", programs+"start.py", imageName, confluentTag)
}

// testTestcontainersNode uses version 10. Later ones wait until every port binding has a host port, and podman 4.3 lists
// the ports that an image only exposes among the bindings.
func testTestcontainersNode(t *testing.T, archive string) {
	dir := install(t, `npm install --silent --ignore-scripts --prefix "$0" "@testcontainers/kafka@$1"`, "10.28.0")
	runTestcontainers(t, archive, 2, "env", "NODE_PATH="+dir+"/node_modules",
		"node", programs+"start.js", imageName, confluentTag)
}

// testTestcontainersGo builds its program in a module of its own, so that Docker's client stays out of go.mod.
func testTestcontainersGo(t *testing.T, archive string) {
	dir := install(t, `cd "$0"; rm -f go.mod; printf %s "$1" >start.go; go mod init start
		go get github.com/testcontainers/testcontainers-go/modules/kafka@v0.45.0; go build -buildvcs=false`,
		mustRun(t, "cat", programs+"start.go"))
	runTestcontainers(t, archive, 1, dir+"/start", imageName)
}

// runTestcontainers runs a program that starts that many containers in turn, and uses each as soon as it has started.
func runTestcontainers(t *testing.T, archive string, containers int, program ...string) {
	e := newEngine(t, archive)
	e.podman("tag", imageName, "docker.io/library/"+confluentTag)
	e.serveAPI()
	cmd := e.command(program...)
	// The reaper and the start-up checks are images that would have to be pulled.
	cmd.Env = append(cmd.Env, "TESTCONTAINERS_RYUK_DISABLED=true", "TESTCONTAINERS_CHECKS_DISABLE=true",
		"TESTCONTAINERS_HOST_OVERRIDE=localhost", "TESTCONTAINERS_CONNECTION_MODE=docker_host")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdin, err := cmd.StdinPipe()
	noError(t, err)
	stdout, err := cmd.StdoutPipe()
	noError(t, err)
	noError(t, cmd.Start())
	defer cmd.Process.Kill()
	used := 0
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		if address, ok := strings.CutPrefix(lines.Text(), "address "); ok {
			exercise(t, "greetings", 1, kgo.SeedBrokers(strings.TrimPrefix(address, "PLAINTEXT://")), kgo.Dialer(e.dial))
			used++
			_, err := io.WriteString(stdin, "\n")
			noError(t, err)
		}
	}
	if err := cmd.Wait(); err != nil || used != containers {
		t.Errorf("after %d of %d containers: %v\n%s", used, containers, err, &stderr)
	}
}
