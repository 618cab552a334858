//go:build deploy && linux

package deploy

import (
	"cmp"
	"debug/elf"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// storeImage is what the Compose file calls SeaweedFS.
const storeImage = "docker.io/chrislusf/seaweedfs:4.18"

// addStoreImage makes a stand-in for SeaweedFS's image, because the engine reaches no registry: its program in ottla's
// image, which has a shell.
func (e *engine) addStoreImage() {
	weed, err := exec.LookPath(cmp.Or(os.Getenv("OTTLA_WEED"), "weed"))
	noError(e.t, err)
	e.podman("create", "--name", "stand-in", "--pull", "never", imageName)
	e.podman("cp", weed, "stand-in:/usr/bin/weed")
	// conda-forge's build needs no library, but it needs the dynamic loader.
	program, err := elf.Open(weed)
	noError(e.t, err)
	defer program.Close()
	if section := program.Section(".interp"); section != nil {
		name, err := section.Data()
		noError(e.t, err)
		loader := strings.TrimRight(string(name), "\x00")
		e.run("install", "-D", loader, e.dir+"/loader"+loader)
		e.podman("cp", e.dir+"/loader/.", "stand-in:/")
	}
	e.podman("commit", "--quiet", "--change", "USER=0", "stand-in", storeImage)
	e.podman("rm", "--volumes", "stand-in")
}

// testComposeTiered also starts new containers on the same volumes, where the bucket exists already.
func testComposeTiered(t *testing.T, archive string) {
	p := newProject(t, archive, repository+"/deploy/compose/tiered.yaml")
	p.addStoreImage()
	ottla := func(command string) string {
		return p.container("ottla-1").mustExec("sh", "-c", command+" -b ottla-1:19092")
	}
	up := func() {
		p.up()
		ottla("ottla cluster health --wait 2m")
		retry(t, "storage check", func() error {
			_, err := p.container("ottla-1").exec("ottla", "storage", "check", "-b", "ottla-1:19092")
			return err
		})
	}
	up()
	ottla("ottla topic create orders --tiered")
	ottla("echo hello | ottla produce orders")
	ottla("ottla storage flush")
	p.compose("down", "--timeout", "60")
	up()
	wantText(t, ottla("ottla storage status"), "s3://ottla/development")
	wantText(t, ottla("ottla storage verify --deep"), "1 object")
}

// runJob plays the chart's job to its end, and returns its log.
func (k *kubernetes) runJob(values string) string {
	k.load(mustRun(k.t, "helm", "template", "ottla", chart, "--namespace", "shop", "--set", values))
	var spec podSpec
	noError(k.t, k.job.Spec.Template.Spec.Decode(&spec))
	c := spec.Containers[0]
	k.expand(0, c.Env, c.Args)
	text, err := yaml.Marshal(object{"apiVersion": "v1", "kind": "Pod", "metadata": object{"name": "job"}, "spec": spec})
	noError(k.t, err)
	writeFile(k.t, k.dir+"/job.yaml", string(text))
	k.podman("kube", "play", "--network", "pods", "--ip", podAddress(20), k.dir+"/job.yaml")
	job := container{k.engine, "job-" + c.Name}
	code, log := k.podman("wait", job.name), job.log()
	if code != "0" {
		k.t.Fatalf("the job ended with %s:\n%s", code, log)
	}
	k.podman("pod", "rm", "job")
	return log
}

// testChartRestores loses every volume of a cluster with logins, and follows the manual's steps.
func testChartRestores(t *testing.T, archive string) {
	k := newKubernetes(t, archive)
	k.addStoreImage()
	address := podAddress(30)
	store := k.start("store", "--network", "pods", "--ip", address, "--entrypoint", "weed",
		"--env", "AWS_ACCESS_KEY_ID=access", "--env", "AWS_SECRET_ACCESS_KEY=secret", storeImage,
		"server", "-dir=/tmp", "-ip="+address, "-s3", "-volume.max=64", "-master.volumeSizeLimitMB=1024",
		"-master.peers=none", "-master.telemetry=false")
	retry(t, "the bucket", func() error {
		_, err := store.exec("sh", "-c", `nc -z $0 8333 && { echo s3.bucket.create -name kafka; echo s3.bucket.list; } |
			weed shell -master=$0:9333 -filer=$0:8888 | grep kafka`, address)
		return err
	})
	k.data["keys"] = map[string]string{"accessKey": "access", "secretKey": "secret\n"}
	k.data["admin"] = map[string]string{"password": "password"}
	values := "sasl.secret=admin,objectStore.url=s3://kafka/shop,objectStore.secret=keys," +
		"objectStore.endpoint=http://" + address + ":8333"
	k.apply(values)
	k.wantCluster(3)
	k.pods[0].mustExec("sh", "-ec",
		"ottla storage check; ottla topic create orders --tiered; echo hello | ottla produce orders; ottla storage flush")
	for i := range k.pods {
		k.podman("pod", "rm", "--force", "--time", "0", k.podName(i))
		k.podman("volume", "rm", "data-"+k.podName(i))
	}
	k.pods = nil

	wantText(t, k.runJob(values+",restore.enabled=true,restore.flags={--dry-run}"), "orders-0", "nothing was changed")
	wantText(t, k.runJob(values+",restore.enabled=true"), "Restored as node 0")
	k.apply(values)
	k.wantCluster(3)
	wantText(t, k.pods[2].mustExec("ottla", "consume", "orders", "--exit-at-end"), "hello")
}

func TestChartRendersTheObjectStore(t *testing.T) {
	render := func(values string) (string, error) {
		return outputOf(exec.Command("helm", "template", "ottla", chart, "--set", "clusterSecret=c,"+values))
	}
	const bucket, role = "objectStore.url=s3://b/p,", "objectStore.url=s3://b/p,objectStore.credentials=instance,"
	for values, c := range map[string]struct{ want, unwanted []string }{
		"replicas=3": {nil, []string{"STORAGE", "serviceAccountName", "kind: ServiceAccount", "kind: Job"}},
		// --reuse-values from an earlier chart
		"objectStore=null,serviceAccount=null,restore=null": {[]string{"kind: StatefulSet"}, []string{"STORAGE"}},
		bucket + "objectStore.secret=keys,objectStore.region=eu-west-1": {
			[]string{`value: "eu-west-1"`, `{name: "keys", key: secretKey}`}, []string{"ottla.storage", "ENDPOINT"}},
		role + "serviceAccount.annotations.role=kafka": {
			[]string{"kind: ServiceAccount", "role: kafka", `serviceAccountName: "ottla"`}, []string{"ACCESS_KEY"}},
		role + "serviceAccount.name=mine,restore.enabled=true": {
			[]string{"kind: Job", `serviceAccountName: "mine"`}, []string{"kind: StatefulSet", "kind: ServiceAccount"}},
	} {
		out, err := render(values)
		noError(t, err)
		wantText(t, out, c.want...)
		for _, text := range c.unwanted {
			if strings.Contains(out, text) {
				t.Errorf("%s renders %q", values, text)
			}
		}
	}
	for values, want := range map[string]string{
		"objectStore.url=s3://b/p":                                "has no credentials",
		"objectStore.url=s3://key:secret@b/p":                     "does not match pattern",
		"objectStore.secret=keys":                                 "need objectStore.url",
		role + "objectStore.secret=keys":                          "has no effect",
		`config.ottla\.storage\.secret\.key=x`:                    "set objectStore.secret instead",
		"serviceAccount.name=a,serviceAccount.annotations.role=b": "set name or annotations",
		"restore.enabled=true":                                    "needs the lost cluster's objectStore.url",
	} {
		_, err := render(values)
		wantText(t, fmt.Sprint(err), want)
	}
}
