//go:build deploy && linux

package deploy

import (
	"cmp"
	"os"
	"os/exec"
	"syscall"
)

// startStore runs SeaweedFS on the Kubernetes node, with the bucket "kafka". It returns the endpoint.
func (r *release) startStore() string {
	weed, err := exec.LookPath(cmp.Or(os.Getenv("OTTLA_WEED"), "weed"))
	noError(r.t, err)
	store := r.command(weed, "server", "-dir="+r.t.TempDir(), "-ip="+nodeAddress, "-s3", "-volume.max=64",
		"-master.volumeSizeLimitMB=1024", "-master.peers=none", "-master.telemetry=false")
	store.Env = append(store.Environ(), "AWS_ACCESS_KEY_ID=access", "AWS_SECRET_ACCESS_KEY=secret")
	store.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	noError(r.t, store.Start())
	r.t.Cleanup(func() {
		noError(r.t, syscall.Kill(-store.Process.Pid, syscall.SIGKILL))
		r.t.Log("the store has ended:", store.Wait())
	})
	retry(r.t, "the bucket", func() error {
		_, err := outputOf(r.command("bash", "-c", `: < /dev/tcp/$0/8333 &&
			printf '%s\n' 's3.bucket.create -name kafka' s3.bucket.list |
			"$1" shell -master=$0:9333 -filer=$0:8888 | grep kafka`, nodeAddress, weed))
		return err
	})
	return "http://" + nodeAddress + ":8333"
}

// testRestore loses every volume of a cluster with logins, and follows the manual's steps.
func testRestore(r *release) {
	r.createSecret("keys", map[string]string{"accessKey": "access", "secretKey": "secret\n"})
	r.createSecret("admin", map[string]string{"password": adminPassword})
	values := "sasl.secret=admin,objectStore.url=s3://kafka/shop,objectStore.secret=keys," +
		"objectStore.endpoint=" + r.startStore()
	r.upgrade(values)
	r.wantCluster(3)
	r.shell(0, `ottla storage check; ottla topic create orders --tiered; echo hello | ottla produce orders
		ottla storage flush`)

	values += ",clusterSecret=ottla-cluster"
	restore := func(flags string) string {
		r.uninstall()
		r.kubectl("delete", "pvc", "--all")
		r.upgrade(values+",restore.enabled=true,"+flags, "--wait-for-jobs")
		return r.kubectl("logs", "job/ottla-restore-1")
	}
	wantText(r.t, restore("restore.flags={--dry-run}"), "orders-0", "nothing was changed")
	wantText(r.t, restore(""), "Restored as node 0")
	r.upgrade(values)
	r.wantCluster(3)
	wantText(r.t, r.shell(2, "ottla consume orders --exit-at-end"), "hello")
}
