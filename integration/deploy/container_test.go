//go:build deploy && linux

package deploy

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// unpackedImage is the image's files and its configuration.
type unpackedImage struct {
	root   string
	Config struct {
		User, WorkingDir      string
		Env, Entrypoint       []string
		ExposedPorts, Volumes map[string]struct{}
		Healthcheck           struct {
			Test                  []string
			Interval, StartPeriod time.Duration
		}
	}
}

// unpackImage leaves the work to skopeo and umoci, which check the archive's digests and both of its manifests.
func unpackImage(t *testing.T, archive string) *unpackedImage {
	dir := t.TempDir()
	mustRun(t, "skopeo", "copy", "-q", "docker-archive:"+archive, "dir:"+dir+"/docker")
	mustRun(t, "skopeo", "copy", "-q", "oci-archive:"+archive, "oci:"+dir+"/layout:ottla")
	mustRun(t, "umoci", "unpack", "--image", dir+"/layout:ottla", dir+"/bundle")
	image := &unpackedImage{root: dir + "/bundle/rootfs"}
	noError(t, json.Unmarshal([]byte(mustRun(t, "skopeo", "inspect", "--config", "--raw", "oci-archive:"+archive)), image))
	return image
}

// container is a copy of the image's files with a host name and a network namespace. Its processes see nothing else.
type container struct {
	t                        *testing.T
	image                    *unpackedImage
	hostname                 string
	namespace, address, root string
	env                      []string
	readOnly                 bool // everything but the volume
	main                     *exec.Cmd
}

func (n *network) addContainer(image *unpackedImage, hostname string) *container {
	c := &container{t: n.t, image: image, hostname: hostname, root: filepath.Join(n.t.TempDir(), "root")}
	c.namespace, c.address = n.addHost()
	mustRun(n.t, "cp", "-al", image.root, c.root)
	writeFile(n.t, c.root+"/dev/null", "")
	noError(n.t, os.Mkdir(c.root+"/proc", 0o755))
	n.t.Cleanup(func() {
		if c.main != nil {
			c.stop()
		}
		if log, err := os.ReadFile(c.root + ".log"); err == nil && n.t.Failed() {
			n.t.Logf("log of %s:\n%s", hostname, log)
		}
	})
	return c
}

// resolveNames takes the place of DNS: every container can resolve the others, with or without the suffix.
func resolveNames(suffix string, containers ...*container) {
	hosts := "127.0.0.1 localhost\n"
	for _, c := range containers {
		hosts += fmt.Sprintln(c.address, c.hostname+suffix, c.hostname)
	}
	for _, c := range containers {
		writeFile(c.t, c.root+"/etc/hosts", hosts)
	}
}

func (c *container) command(args ...string) *exec.Cmd {
	setup := `hostname "$1" && shift && mount --bind "$0" "$0" && mount -t proc proc "$0/proc" &&
		mount --bind /dev/null "$0/dev/null" && `
	if c.readOnly {
		setup += `mount --bind "$0/var/lib/kafka/data" "$0/var/lib/kafka/data" && mount -o remount,bind,ro "$0" && `
	}
	unshare, err := exec.LookPath("unshare")
	noError(c.t, err)
	uid, gid, _ := strings.Cut(c.image.Config.User, ":")
	return exec.Command("ip", slices.Concat(
		[]string{"netns", "exec", c.namespace, unshare, "--mount", "--uts", "sh", "-c", setup + `exec env -i "$@"`},
		[]string{c.root, c.hostname}, c.image.Config.Env, c.env,
		[]string{unshare, "--root", c.root, "--wd", c.image.Config.WorkingDir, "--setuid", uid, "--setgid", gid},
		args)...)
}

// exec is `docker exec`.
func (c *container) exec(args ...string) (string, error) { return outputOf(c.command(args...)) }

func (c *container) mustExec(args ...string) string {
	c.t.Helper()
	out, err := c.exec(args...)
	noError(c.t, err)
	return out
}

// start runs the entry point with the arguments.
func (c *container) start(args ...string) {
	log, err := os.OpenFile(c.root+".log", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	noError(c.t, err)
	defer log.Close()
	c.main = c.command(slices.Concat(c.image.Config.Entrypoint, args)...)
	c.main.Stdout, c.main.Stderr = log, log
	noError(c.t, c.main.Start())
}

func (c *container) stop() {
	if err := c.main.Process.Signal(syscall.SIGTERM); err != nil {
		c.t.Errorf("stop %s: %v", c.hostname, err)
	}
	if err := c.main.Wait(); err != nil {
		c.t.Errorf("%s ended with %v", c.hostname, err)
	}
	c.main = nil
}

// awaitHealthy runs a health check in Docker's form until it passes.
func (c *container) awaitHealthy(check []string) {
	c.t.Helper()
	command := check[1:]
	if check[0] == "CMD-SHELL" {
		command = []string{"/bin/sh", "-c", check[1]}
	}
	retry(c.t, "health check of "+c.hostname, func() error {
		_, err := c.exec(command...)
		return err
	})
}

// exercise checks that a cluster has that many brokers, and that a client reaches each: it writes to and reads from a
// new topic with a partition on every broker.
func exercise(t *testing.T, topic string, brokers int, options ...kgo.Opt) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	client, err := kgo.NewClient(append(options, kgo.DefaultProduceTopic(topic), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	noError(t, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	retry(t, "brokers", func() error {
		listed, err := admin.ListBrokers(ctx)
		if err == nil && len(listed) != brokers {
			err = fmt.Errorf("the cluster has %v, want %d", listed, brokers)
		}
		return err
	})
	_, err = admin.CreateTopic(ctx, int32(brokers), int16(brokers), nil, topic)
	noError(t, err)
	for p := range int32(brokers) {
		noError(t, client.ProduceSync(ctx, &kgo.Record{Partition: p, Value: []byte("hello")}).FirstErr())
	}
	client.AddConsumeTopics(topic)
	for read := 0; read < brokers; {
		fetches := client.PollFetches(ctx)
		noError(t, fetches.Err())
		read += fetches.NumRecords()
	}
}
