//go:build deploy && linux

package deploy

// This file installs the jar and the Go module, and runs their tests of faults, options and shared clusters.

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func testJarFaults(t *testing.T, jar string) {
	a := newApplication(t, jar)
	cache, err := os.UserCacheDir()
	noError(t, err)
	local := filepath.Join(cache, "ottla", "maven-faults") // testJar runs meanwhile, and removes the jar from its own
	t.Cleanup(func() { noError(t, os.RemoveAll(local+"/ottla")) })
	a.run("mkdir -p .mvn src/test/java; mv FaultsTest.java ManyTest.java OptionsTest.java src/test/java")
	a.write(".mvn/maven.config", "-B\n-Dmaven.repo.local="+local+"\n")
	install, _ := manualExample(t, "Java")
	install, _, _ = strings.Cut(install, "\n")
	a.run(install + "; sed -i s/VERSION/" + strings.Split(filepath.Base(jar), "_")[1] + "/ pom.xml")

	free, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	noError(t, free.Close())
	a.run(fmt.Sprintf("sed -i s/19092/%d/g src/test/java/OptionsTest.java", free.Addr().(*net.TCPAddr).Port))
	a.passes(t, "mvn test -Dtest='OptionsTest*,FaultsTest'", `Tests run: 26, Failures: 0, Errors: 0, Skipped: 1\n`)
	a.passes(t, fmt.Sprintf("mvn surefire:test -Dtest=ManyTest -D%[1]s.enabled=true -D%[1]s.config.strategy=fixed "+
		"-D%[1]s.config.fixed.parallelism=%[2]d -D%[1]s.config.fixed.max-pool-size=%[2]d",
		"junit.jupiter.execution.parallel", workers), `Tests run: 200, Failures: 0, Errors: 0, Skipped: 0\n`)
}

func testGoModule(t *testing.T, archive string) {
	a := newApplication(t, archive)
	program, err := exec.LookPath("go")
	noError(t, err)
	a.must(os.MkdirAll(a.dir+"/venv/bin", 0o755)) // which is on the PATH
	a.must(os.Symlink(program, a.dir+"/venv/bin/go"))
	const install = "tar -xzf ../ottla_*.go.tgz; go mod edit -require=ottlatest@v0.0.0 -replace=ottlatest=./ottlatest; "

	// An old project keeps its Go version, and gets no other dependency.
	a.run("mkdir old")
	a.write("old/go.mod", "module old\ngo 1.21\n")
	a.write("old/old_test.go", `package old; import ("testing"; "ottlatest")
		func TestStart(t *testing.T) { ottlatest.Start(t, ottlatest.Options{}).Restart(1) }`)
	a.run("cd old; " + install + "go mod tidy")
	got := a.run("cd old; go list -m all; go list -m -f {{.GoVersion}}")
	if got != "old\nottlatest v0.0.0 => ./ottlatest\n1.21\n" {
		t.Errorf("the old project has the modules and the Go version\n%s", got)
	}
	// The module finds its binary without the go command, and from a vendored copy.
	a.passes(t, "cd old; go test -c -trimpath=false; PATH= ./old.test", `PASS\n`)
	a.passes(t, "cd old; go mod vendor; go test -trimpath", `PASS\n`)

	client := mustRun(t, "go", "list", "-m", "-f", "{{.Path}}@{{.Version}}", "github.com/twmb/franz-go")
	commands, source := manualExample(t, "Go")
	a.run("mkdir manual; cp ottla_*.go.tgz manual; cd manual; go mod init orders; go get " + client)
	a.write("manual/orders_test.go", source)
	a.passes(t, "cd manual\n"+commands, `ok\s+orders`)

	a.run("cd go; go mod init shop; " + install + "go get " + client + "go mod tidy")
	a.passes(t, fmt.Sprintf("go test -C go -count=1 -timeout=5m -parallel=%d -v", workers), `--- PASS: TestMany/199 `)
	a.survivesKills(t, "go test -C go -run=Killed")
}
