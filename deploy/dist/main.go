// Command dist builds the release files: archives, deb and rpm packages, OCI images, wheels, npm packages, jars, Go
// modules and their checksums. `make dist` runs it from the repository's root. The same commit, Go and JDK give the
// same bytes.
package main

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// release is one run of the command.
type release struct {
	version string
	ldflags string
	time    time.Time // of every file
	out     string
	stage   string // a temporary directory for what is packaged
}

// platform is a GOOS and a GOARCH.
type platform struct{ os, arch string }

func main() {
	var r release
	flag.StringVar(&r.version, "version", "", "the `version` that the binary prints")
	flag.StringVar(&r.ldflags, "ldflags", "", "linker `flags` that stamp the version")
	flag.StringVar(&r.out, "out", "dist", "the `directory` to write to")
	seconds := flag.Int64("time", 0, "the time of all files, in Unix `seconds`")
	rootOnly := flag.Bool("rootfs", false, "write only rootfs.tar.gz, the image's files, for the Dockerfile")
	flag.Parse()
	r.time = time.Unix(*seconds, 0).UTC()
	if err := r.run(flag.Args(), *rootOnly); err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

func (r release) run(platforms []string, rootOnly bool) (err error) {
	if len(platforms) == 0 || r.version == "" && !rootOnly {
		return errors.New("usage: dist -version VERSION OS/ARCH [OS/ARCH ...]")
	}
	if !rootOnly && !semanticVersion.MatchString(r.version) {
		return fmt.Errorf("pip and npm need a version such as 1.2.3 or 1.2.3-rc.1, not %q", r.version)
	}
	if err := os.MkdirAll(r.out, 0o755); err != nil {
		return err
	}
	if r.stage, err = os.MkdirTemp("", "ottla-dist"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(r.stage)) }()
	steps := []func(platform) error{r.stageFiles, r.writeArchive, r.writePackages, r.writeImage,
		r.writeWheel, r.stageNPMFiles, r.writeGoModule}
	if rootOnly {
		steps = []func(platform) error{r.stageFiles, r.writeRootFS}
	} else if err := findJavaTools(); err != nil {
		fmt.Fprintf(os.Stderr, "dist: leaving out the jars, which need a JDK (11 or newer) and Maven:\n%v\n", err)
	} else {
		steps = append(steps, r.writeJar)
	}
	for _, name := range platforms {
		goos, arch, _ := strings.Cut(name, "/")
		for _, step := range steps {
			if err := step(platform{goos, arch}); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	if rootOnly {
		return nil
	}
	if err := r.writeNPMPackage(); err != nil {
		return fmt.Errorf("npm package: %w", err)
	}
	return r.writeChecksums()
}

func (p platform) goCommand(args ...string) *exec.Cmd {
	cmd := exec.Command("go", args...)
	cmd.Env = append(os.Environ(), "GOOS="+p.os, "GOARCH="+p.arch, "CGO_ENABLED=0")
	cmd.Stderr = os.Stderr
	return cmd
}

// coldPackages do no work for each record. They are compiled without inlining, which makes the binary smaller.
var coldPackages = []string{
	// The CLI, the console with its single sign-on, and the test broker.
	"ottla/cmd/...", "ottla/internal/admin/...", "ottla/internal/console/...", "ottla/internal/demo",
	"github.com/spf13/...", "go.yaml.in/...", "github.com/twmb/franz-go/pkg/kadm", "html/template", "text/template/...",
	"ottla/internal/throwaway/...", "github.com/go-jose/...", "github.com/coreos/...", "golang.org/x/oauth2/...",
	// Changes of the metadata, the assignments of Kafka Streams, and the restores of topics.
	"ottla/controller/decide", "ottla/controller/placement", "ottla/group/streams/...",
	"ottla/internal/storage/backup/restorer",
	// Health and diagnostics.
	"ottla/internal/health/...", "ottla/internal/meta/finding", "ottla/internal/meta/mirror/wording",
	"github.com/prometheus/procfs/...", "internal/profile", "net/http/pprof",
	// A node's start and membership, imports and recovery.
	"ottla/controller/membership", "ottla/controller/importer", "ottla/controller/kraft", "ottla/controller/recovery",
	"ottla/internal/storage/restore", "ottla/internal/registry/importer", "ottla/internal/node/keystores",
	"ottla/internal/node/safestop", "ottla/internal/node/purger", "ottla/internal/base/jvm",
	// The management of schemas, mirrors and catalogs.
	"ottla/internal/registry/rest", "ottla/internal/registry/client", "github.com/bufbuild/...",
	"ottla/internal/mirror/survey", "ottla/internal/mirror/promotion", "ottla/internal/mirror/groups",
	"ottla/internal/iceberg/rest", "ottla/internal/iceberg/external",
	// The S3 client works for each request. Other packages hash and copy the bytes.
	"github.com/minio/minio-go/...", "github.com/tinylib/msgp/...", "gopkg.in/ini.v1",
}

// stageFiles builds the platform's programs, and collects the licences of what they link.
func (r release) stageFiles(p platform) error {
	programs := []string{"./cmd/ottla"}
	if p.os == "linux" {
		programs = append(programs, "./deploy/container")
	}
	ldflags := "-s -w -funcalign=16 " + r.ldflags // amd64's default of 32 bytes adds half a megabyte of padding
	build := []string{"build", "-trimpath", "-buildvcs=false", "-ldflags", ldflags, "-o", r.stage + "/"}
	for _, pattern := range coldPackages {
		build = append(build, "-gcflags="+pattern+"=-l")
	}
	if err := p.goCommand(slices.Concat(build, programs)...).Run(); err != nil {
		return fmt.Errorf("go build: %w", err)
	}
	text, err := notices(p, programs)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.stage, noticesName), text, 0o644)
}

// name is a release file's name without its extension.
func (r release) name(p platform) string {
	return fmt.Sprintf("ottla_%s_%s_%s", r.version, p.os, p.arch)
}

// documents are the files that accompany the binary in every form.
func (r release) documents(dir string) []entry {
	return []entry{
		{name: dir + "/LICENSE", source: "LICENSE"},
		{name: dir + "/" + noticesName, source: filepath.Join(r.stage, noticesName)},
	}
}

// binary is the ottla program under a name.
func (r release) binary(name string) entry {
	return entry{name: name, source: filepath.Join(r.stage, "ottla"), mode: 0o755}
}

func (r release) writeArchive(p platform) error {
	dir := r.name(p)
	entries := append(r.documents(dir), r.binary(dir+"/ottla"))
	archive, err := tarball(entries, r.time)
	if err != nil {
		return err
	}
	return r.writeCompressed(dir+".tar.gz", archive)
}

func (r release) writeCompressed(name string, data []byte) error {
	compressed, err := compress(data)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.out, name), compressed, 0o644)
}

// nfpm makes the packages. It is run as a tool, so that its dependencies stay out of go.mod.
const nfpm = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.46.3"

func (r release) writePackages(p platform) error {
	if p.os != "linux" {
		return nil
	}
	for _, format := range []string{"deb", "rpm"} {
		cmd := exec.Command("go", "run", nfpm, "package", "--config", "deploy/package/nfpm.yaml",
			"--packager", format, "--target", filepath.Join(r.out, r.name(p)+"."+format))
		cmd.Env = append(os.Environ(), "STAGE="+r.stage, "ARCH="+p.arch, "VERSION="+r.version,
			fmt.Sprint("SOURCE_DATE_EPOCH=", r.time.Unix()))
		if output, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("nfpm: %w\n%s", err, output)
		}
	}
	return nil
}

// writeChecksums lists the release's files in the format of sha256sum, and prints their names.
func (r release) writeChecksums() error {
	files, err := os.ReadDir(r.out)
	if err != nil {
		return err
	}
	var sums []byte
	for _, f := range files {
		if !strings.HasPrefix(f.Name(), "ottla_"+r.version+"_") && !strings.HasPrefix(f.Name(), r.wheelPrefix()) {
			continue
		}
		path := filepath.Join(r.out, f.Name())
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(data), f.Name())
		fmt.Println(path)
	}
	return os.WriteFile(filepath.Join(r.out, "SHA256SUMS"), sums, 0o644)
}
