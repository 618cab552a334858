//go:build deploy && linux

package deploy

// This file tests the wheel, the npm package and the jar, with the commands and examples of the manual.

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

const workers = 8

// application is a user's project outside the checkout. Its commands have their own $TMPDIR, and no Go.
type application struct {
	testing.TB
	dir, tmp string
	env      []string
}

// newApplication copies a package's file and testdata/packages into a new project.
func newApplication(tb testing.TB, file string) *application {
	a := &application{TB: tb, dir: tb.TempDir(), tmp: tb.TempDir()}
	programs := tb.TempDir()
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		found, err := filepath.Glob(dir + "/*")
		a.must(err)
		for _, program := range found {
			if name := filepath.Base(program); name != "go" && name != "ottla" {
				if err := os.Symlink(program, filepath.Join(programs, name)); !os.IsExist(err) {
					a.must(err)
				}
			}
		}
	}
	a.env = append(os.Environ(), "PATH="+a.dir+"/venv/bin:"+programs, "TMPDIR="+a.tmp,
		"JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 -Djava.io.tmpdir="+a.tmp, "npm_config_audit=false")
	a.must(os.CopyFS(a.dir, os.DirFS("testdata/packages")))
	a.write("topics.yaml", "topics: [{name: applied}]\n")
	a.run("! command -v go && cp '" + file + "' .")
	return a
}

func (a *application) must(err error) {
	a.Helper()
	if err != nil {
		a.Fatal(err)
	}
}

func (a *application) write(name, text string) {
	a.Helper()
	a.must(os.WriteFile(filepath.Join(a.dir, name), []byte(text), 0o644))
}

// command runs a script in its own process group.
func (a *application) command(script string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(context.Background(), 3*hangTimeout)
	a.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "sh", "-ec", script)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = a.dir, a.env, &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	return cmd
}

func (a *application) run(script string) string {
	a.Helper()
	out, err := outputOf(a.command(script))
	if err != nil {
		a.Fatalf("%s: %v", script, err)
	}
	return out
}

// leftovers returns the project's processes, and what ottla has in its $TMPDIR.
func (a *application) leftovers() (processes, files []string) {
	environments, err := filepath.Glob("/proc/[0-9]*/environ")
	a.must(err)
	for _, path := range environments {
		environment, _ := os.ReadFile(path) // the process may have ended
		if bytes.Contains(environment, []byte("TMPDIR="+a.tmp+"\x00")) {
			command, _ := os.ReadFile(filepath.Dir(path) + "/cmdline")
			processes = append(processes, strings.ReplaceAll(string(command), "\x00", " "))
		}
	}
	files, err = filepath.Glob(a.tmp + "/ottla*")
	a.must(err)
	return processes, files
}

func (a *application) wantNothingLeft(t *testing.T, after string) {
	t.Helper()
	retry(t, "after "+after, func() error {
		if processes, files := a.leftovers(); len(processes)+len(files) > 0 {
			return fmt.Errorf("the processes %q and the files %q are left", processes, files)
		}
		return nil
	})
}

// passes runs tests, whose summary must match a pattern.
func (a *application) passes(t *testing.T, script, summary string) {
	t.Helper()
	started := time.Now()
	if out := a.run(script); !regexp.MustCompile(summary).MatchString(out) {
		t.Errorf("%s: want %s in:\n%s", script, summary, out)
	}
	a.wantNothingLeft(t, script)
	t.Logf("%s: %.1f s", script, time.Since(started).Seconds())
}

// survivesKills runs a test that starts three nodes, writes its process id to $STARTED and waits. It sends SIGKILL
// to that process, and in a second run to the runner's whole process group.
func (a *application) survivesKills(t *testing.T, script string) {
	t.Helper()
	for _, victim := range []string{"process", "group"} {
		cmd := a.command("STARTED=" + victim + ".pid " + script)
		noError(t, cmd.Start())
		var pid int
		retry(t, "the start of "+script, func() error {
			text, err := os.ReadFile(filepath.Join(a.dir, victim+".pid"))
			if err == nil {
				pid, err = strconv.Atoi(string(text))
			}
			return err
		})
		processes, files := a.leftovers()
		if strings.Count(strings.Join(processes, "\n"), "ottla serve") != 4 || len(files) == 0 {
			t.Errorf("want three nodes, their parent and a directory, found %q and %q", processes, files)
		}
		if victim == "group" {
			pid = -cmd.Process.Pid
		}
		noError(t, syscall.Kill(pid, syscall.SIGKILL))
		if cmd.Wait() == nil {
			t.Errorf("%s has passed, although it was killed", script)
		}
		a.wantNothingLeft(t, "kill -9 of the test's "+victim)
	}
}

// manualExample returns the commands and the source below a heading of the manual's page.
func manualExample(t *testing.T, heading string) (commands, source string) {
	page, err := os.ReadFile(repository + "/docs/start/testing.md")
	noError(t, err)
	blocks := regexp.MustCompile("(?s)\n## " + heading + "\n.*?```sh\n(.*?)```.*?```[a-z]+\n(.*?)```").FindSubmatch(page)
	if blocks == nil {
		t.Fatalf("the manual has no example for %s", heading)
	}
	return string(blocks[1]), string(blocks[2])
}

// pythonEnvironment pins what the manual's command leaves open.
const pythonEnvironment = `python3 -m venv venv
	pip install --quiet --only-binary :all: pytest==9.2.0 pytest-xdist==3.9.0 confluent-kafka==2.16.2`

func testWheel(t *testing.T, wheel string) {
	a := newApplication(t, wheel)
	commands, source := manualExample(t, "Python")
	a.write("test_orders.py", source)
	a.run(pythonEnvironment)
	a.passes(t, commands, `= 1 passed`)
	a.passes(t, fmt.Sprintf("pytest -n %d --dist each test_orders.py", workers), fmt.Sprintf(`= %d passed`, workers))
	a.passes(t, "pytest --strict-markers -W error test_package.py", `= 4 passed`)
	a.survivesKills(t, "pytest test_package.py -k killed")
	t.Run("verbs", func(t *testing.T) { testWheelVerbs(t, wheel) })
}

func testNPMPackage(t *testing.T, tarball string) {
	a := newApplication(t, tarball)
	commands, source := manualExample(t, "Node")
	a.write("package.json", "{}")
	a.write("orders.test.mjs", source)
	for i := range workers {
		a.write(fmt.Sprintf("worker%d.mjs", i), source)
	}
	a.passes(t, commands, `pass 1\n`)
	a.passes(t, fmt.Sprintf("node --test --test-concurrency=%d worker*.mjs", workers), fmt.Sprintf(`pass %d\n`, workers))
	a.passes(t, "node --test package.test.cjs", `pass 4\n`)
	a.survivesKills(t, "node --test --test-name-pattern=killed package.test.cjs")
	t.Run("verbs", func(t *testing.T) { testNPMVerbs(t, tarball) })
}

func testJar(t *testing.T, jar string) {
	a := newApplication(t, jar)
	commands, source := manualExample(t, "Java")
	// The jar is installed into a Maven repository of this suite's, and not into the user's.
	cache, err := os.UserCacheDir()
	noError(t, err)
	local := filepath.Join(cache, "ottla", "maven")
	t.Cleanup(func() { noError(t, os.RemoveAll(local+"/ottla")) })
	a.run("mkdir -p .mvn src/test/java; sed -i s/VERSION/" + strings.Split(filepath.Base(jar), "_")[1] + "/ pom.xml")
	a.write(".mvn/maven.config", "-B\n-Dmaven.repo.local="+local+"\n")
	a.write("src/test/java/OrdersTest.java", source)
	a.passes(t, commands, `Tests run: 1, Failures: 0, Errors: 0, Skipped: 0\n`)
	for i := range workers {
		class := fmt.Sprint("Worker", i)
		a.write("src/test/java/"+class+".java", strings.Replace(source, "OrdersTest", class, 1))
	}
	a.passes(t, fmt.Sprintf("mvn test -DforkCount=%d -Dtest='Worker*'", workers),
		fmt.Sprintf(`Tests run: %d, Failures: 0, Errors: 0, Skipped: 0\n`, workers))
	a.passes(t, "mv PackageTest.java src/test/java; mvn test -Dtest=PackageTest",
		`Tests run: 5, Failures: 0, Errors: 0, Skipped: 1\n`)
	a.survivesKills(t, "mvn surefire:test -Dtest='PackageTest#waitsToBeKilled'")
}
