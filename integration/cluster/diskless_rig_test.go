package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/log/vfs"
	"ottla/protocol/config"
)

const sharedDirectory = "/store/shared"

// disklessRig is a tableRig whose node i is in the rack "zone" + i, and whose disk can fail.
type disklessRig struct {
	*tableRig
	faults *vfs.Faulty
}

// newDisklessRig starts a cluster with the properties KEY, VALUE, ...
func newDisklessRig(t *testing.T, nodes int, properties ...string) *disklessRig {
	t.Helper()
	r := prepareDisklessRig(t, nodes, properties...)
	r.startVoters()
	return r
}

func prepareDisklessRig(t *testing.T, nodes int, properties ...string) *disklessRig {
	r := &disklessRig{tableRig: prepareTableRig(t, nodes, properties...)}
	r.faults = vfs.NewFaulty(r.disk)
	configure := r.configure
	r.configure = func(c *ottla.Config) {
		configure(c)
		c.FS, c.Properties["broker.rack"] = r.faults, fmt.Sprint("zone", slices.Index(r.addresses(), c.Listen))
	}
	return r
}

func inZone(node int) kgo.Opt { return kgo.ClientID(fmt.Sprint("test,diskless_az=zone", node)) }

func (r *disklessRig) createDiskless(topic string, partitions int32, configs ...string) {
	r.t.Helper()
	r.createTopic(topic, partitions, append(configs, config.DisklessEnable, "true")...)
}

func (r *disklessRig) setDiskless(topic string, on bool) {
	r.t.Helper()
	change := []kadm.AlterConfig{{Name: config.DisklessEnable, Value: new(strconv.FormatBool(on))}}
	resp, err := r.all.admin(r.t).AlterTopicConfigs(r.t.Context(), change, topic)
	r.check(err)
	r.check(resp[0].Err)
}

// sharedObjects returns their paths on r.disk.
func (r *disklessRig) sharedObjects() (paths []string) {
	r.t.Helper()
	entries, err := r.disk.ReadDir(sharedDirectory)
	if !errors.Is(err, fs.ErrNotExist) {
		r.check(err)
	}
	for _, e := range entries {
		paths = append(paths, sharedDirectory+"/"+e.Name())
	}
	return paths
}
