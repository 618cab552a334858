//go:build deploy && linux

package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// onScratchSystem runs a shell script on a copy-on-write view of this machine, with the package at /package. The script
// has its own processes and loopback interface, and what it installs ends with it.
func onScratchSystem(t *testing.T, pkg, script string) string {
	t.Helper()
	const enter = `set -e
		mount -t tmpfs tmpfs "$0" && mkdir "$0/upper" "$0/work" "$0/root"
		mount -t overlay overlay -o "lowerdir=/,upperdir=$0/upper,workdir=$0/work" "$0/root"
		mount -t proc proc "$0/root/proc" && mount --rbind /dev "$0/root/dev" && mount -t tmpfs tmpfs "$0/root/run"
		cp "$1" "$0/root/package" && ip link set lo up
		exec chroot "$0/root" sh -exc "$2"`
	out, err := exec.Command("unshare", "--mount", "--net", "--pid", "--fork", "sh", "-c", enter,
		t.TempDir(), pkg, script).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

// serveAsUnit starts the installed unit's command with its user and environment, and sends a record through it.
const serveAsUnit = `
	unit=/usr/lib/systemd/system/ottla.service
	setting() { sed -n "s/^$1=//p" $unit; }
	strace -f -c -o /calls setpriv --reuid "$(setting User)" --regid "$(setting Group)" --clear-groups --no-new-privs \
		env -i "$(setting Environment)" sh -c "exec $(setting ExecStart)" &
	ottla cluster health --wait 1m
	echo hello | ottla produce greetings
	echo "read: $(ottla consume greetings --group g --exit-at-end)"
	stat -c 'owner: %U %n' /var/lib/ottla/meta.properties
	pkill -TERM -u ottla -x ottla
	wait $!
`

func testDeb(t *testing.T, deb string) {
	out := onScratchSystem(t, deb, `
		dpkg -i /package
		systemd-analyze verify /usr/lib/systemd/system/ottla.service
		systemd-analyze security --offline=true --threshold=20 /usr/lib/systemd/system/ottla.service
		`+serveAsUnit+`
		sed 's/^/call: /' /calls
		echo num.partitions=7 >> /etc/ottla/server.properties
		dpkg -i /package
		grep -qx OTTLA_LISTEN_ALL_INTERFACES=false /etc/ottla/listen
		rm /etc/ottla/listen # as in release 1.0
		dpkg -i /package
		grep -qx OTTLA_LISTEN_ALL_INTERFACES=true /etc/ottla/listen
		grep -q num.partitions=7 /etc/ottla/server.properties
		dpkg --purge ottla
		test ! -e /usr/bin/ottla
		test -s /var/lib/ottla/greetings-0/00000000000000000000.log`)
	wantText(t, out, "read: hello", "owner: ottla /var/lib/ottla/meta.properties")

	unit, err := os.ReadFile(filepath.Join(repository, "deploy/package/ottla.service"))
	noError(t, err)
	allowed := systemCalls(t, string(regexp.MustCompile(`(?m)^SystemCallFilter=(.*)`).FindSubmatch(unit)[1]))
	made := regexp.MustCompile(`(?m)^call: +[\d. ]+ (\w+)$`).FindAllStringSubmatch(out, -1)
	if len(made) < 20 {
		t.Fatalf("strace has counted only %v", made)
	}
	for _, call := range made {
		if call[1] != "total" && !slices.Contains(allowed, call[1]) {
			t.Errorf("the node calls %s, which the unit's SystemCallFilter does not allow", call[1])
		}
	}
}

// systemCalls expands a value of SystemCallFilter.
func systemCalls(t *testing.T, filter string) (calls []string) {
	for name := range strings.FieldsSeq(filter) {
		if !strings.HasPrefix(name, "@") {
			calls = append(calls, name)
			continue
		}
		listed := mustRun(t, "systemd-analyze", "syscall-filter", name)
		members := regexp.MustCompile(`(?m)^ +[^# ].*`).FindAllString(listed, -1)
		calls = append(calls, systemCalls(t, strings.Join(members, " "))...)
	}
	return calls
}

// testRPM uses Debian's rpm, whose database is empty, so the dependencies cannot be checked. The package must
// sort above that of release 0.4.
func testRPM(t *testing.T, rpm string) {
	out := onScratchSystem(t, rpm, `
		rpm --eval "order: %{lua:print(rpm.vercmp('$(rpm -qp --qf %{VERSION} /package)', '0.1.0~dev+20270102.2202fd1'))}"
		rpm --install --nodeps /package
		`+serveAsUnit+`
		rpm --erase ottla
		test ! -e /usr/bin/ottla
		test -s /var/lib/ottla/greetings-0/00000000000000000000.log`)
	wantText(t, out, "order: 1", "read: hello", "owner: ottla /var/lib/ottla/meta.properties")
}
