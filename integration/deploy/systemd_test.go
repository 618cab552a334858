//go:build deploy && linux

package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// debianRoot returns a minimal Debian with systemd, which stays in the user's cache directory between runs.
func debianRoot(t *testing.T) string {
	cache, err := os.UserCacheDir()
	noError(t, err)
	root := filepath.Join(cache, "ottla", "debian-bookworm")
	if _, err := os.Stat(root); err != nil {
		noError(t, os.RemoveAll(root+".partial"))
		noError(t, os.MkdirAll(root+".partial", 0o755))
		// The mounts of an interrupted debootstrap end with its namespace.
		mustRun(t, "unshare", "--mount", "debootstrap", "--variant=minbase", "--include=systemd,systemd-sysv",
			"bookworm", root+".partial")
		noError(t, os.Rename(root+".partial", root))
	}
	return root
}

// host is a container whose first process is systemd. It reaches no package archive.
type host struct{ container }

func (h host) shell(script string) string {
	h.t.Helper()
	return strings.TrimSpace(h.mustExec("sh", "-exc", script))
}

func (h host) awaitShell(script string) {
	h.t.Helper()
	retry(h.t, script, func() error {
		_, err := h.exec("sh", "-exc", script)
		return err
	})
}

func (h host) property(name string) string {
	h.t.Helper()
	return h.shell("systemctl show --value --property " + name + " ottla")
}

// wantRecords waits for the service, and reads the topic.
func (h host) wantRecords(want string) {
	h.t.Helper()
	h.shell("ottla cluster health --wait 1m")
	if got := h.shell("ottla consume greetings --exit-at-end"); got != want {
		h.t.Errorf("the topic has %q, want %q", got, want)
	}
}

// testDebUnderSystemd follows the manual's steps through the life of an installation.
func testDebUnderSystemd(t *testing.T, deb string) {
	// systemd needs CAP_SYS_ADMIN for the unit's mount namespace, and would silently run the unit without one.
	// The test needs CAP_SYS_PTRACE to enter that namespace.
	h := host{newEmptyEngine(t).start("host", "--cap-add", "SYS_ADMIN,SYS_PTRACE", "--systemd", "always",
		"--volume", deb+":/ottla.deb:ro", "--rootfs", debianRoot(t)+":O", "/sbin/init")}
	t.Cleanup(func() {
		if t.Failed() {
			journal, err := h.exec("journalctl", "--unit", "ottla", "--lines", "50")
			t.Logf("the journal (%v):\n%s", err, journal)
		}
	})
	h.awaitShell("systemctl is-active multi-user.target")

	h.shell("apt-get install -y --no-install-recommends /ottla.deb")
	if state := h.property("ActiveState"); state != "inactive" {
		t.Fatalf("the service is %s after the installation, before a cluster could be configured", state)
	}
	h.shell(`
		systemctl enable --now ottla
		ottla cluster health --wait 1m
		echo one | ottla produce greetings
		ottla doctor`)
	wantText(t, h.shell("journalctl -u ottla"), "listening on ")
	checkSandbox(h)

	killed := h.property("MainPID")
	h.shell("kill -9 " + killed)
	h.awaitShell(`test "$(systemctl show --value --property NRestarts ottla)" = 1`)
	h.wantRecords("one")

	// dpkg is told that it has the version of release 0.4, so that apt has to put the two in order.
	running := h.property("MainPID")
	wantText(t, h.shell(`
		sed -i '/^Package: ottla$/,/^$/s/^Version: .*/Version: 0.1.0~dev+20270102.2202fd1/' /var/lib/dpkg/status
		echo num.partitions=7 >> /etc/ottla/server.properties
		apt-get install -y --no-install-recommends /ottla.deb`),
		"1 upgraded", "still running the previous version")
	if pid := h.property("MainPID"); pid != running {
		t.Errorf("the upgrade has replaced process %s with %s", running, pid)
	}
	h.shell("echo two | ottla produce greetings; systemctl restart ottla")
	h.wantRecords("one\ntwo")
	h.shell("echo x | ottla produce seven; ottla consume seven --partition 6 --exit-at-end")

	checkSecondDirectory(h)
	h.shell(fmt.Sprintf(`
		apt-get purge -y ottla
		test ! -e /proc/%s
		test ! -e /usr/bin/ottla
		test ! -L /etc/systemd/system/multi-user.target.wants/ottla.service
		test -s /var/lib/ottla/greetings-0/00000000000000000000.log
		id ottla`, h.property("MainPID")))
	if journal := h.shell("journalctl -u ottla"); strings.Count(journal, "Failed with result") != 1 {
		t.Errorf("want only the kill to count as a failure:\n%s", journal)
	}
}

// checkSandbox looks at the running node, and at the files as it sees them.
func checkSandbox(h host) {
	pid := h.property("MainPID")
	wantText(h.t, h.shell("cat /proc/"+pid+"/status; stat -c 'owner: %U' /proc/"+pid),
		"owner: ottla", "CapBnd:\t0000000000000000", "NoNewPrivs:\t1", "Umask:\t0027")
	h.shell(`
		filters() { sed -n 's/^Seccomp_filters:\s*//p' /proc/$1/status; }
		test "$(filters ` + pid + `)" -gt "$(filters 1)"
		install -d -o ottla /home/alice /srv/other
		touch /tmp/outside
		as_node() { nsenter --target ` + pid + ` --mount setpriv --reuid ottla --regid ottla --clear-groups "$@"; }
		as_node test -w /var/lib/ottla
		as_node test ! -w /srv/other
		as_node test ! -e /home/alice
		as_node test ! -e /tmp/outside`)
}

// checkSecondDirectory adds a log directory with the manual's drop-in.
func checkSecondDirectory(h host) {
	h.shell(`
		install -d -o ottla -g ottla /mnt/disk1/ottla
		echo log.dirs=/var/lib/ottla,/mnt/disk1/ottla >> /etc/ottla/server.properties
		mkdir /etc/systemd/system/ottla.service.d
		printf '[Unit]\nRequiresMountsFor=%s\n[Service]\nReadWritePaths=%s\n' /mnt/disk1/ottla /mnt/disk1/ottla \
			> /etc/systemd/system/ottla.service.d/override.conf
		systemctl daemon-reload
		systemctl restart ottla`)
	h.wantRecords("one\ntwo")
	h.shell("test -s /mnt/disk1/ottla/meta.properties")
}
