//go:build deploy && linux

package deploy

import (
	"cmp"
	"debug/elf"
	"os"
	"os/exec"
	"strings"
	"testing"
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
