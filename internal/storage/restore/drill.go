package restore

// A drill is a restore that leaves the store to the running cluster. The node gets a store of its own, with another
// id, in its data directory. It only reads the range objects of the other one.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path"
	"slices"
	"strings"

	"ottla/controller/record"
	"ottla/internal/base/marker"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/listener"
)

const drillStore = "ottla.drill"

// DrillURL returns the URL of the store in the data directory of a drill. dir is an absolute path.
func DrillURL(dir string) string { return bucket.DirectoryURL(path.Join(dir, drillStore)) }

// CheckDrill reports whether a data directory is that of a drill. It refuses a drill that joins other nodes, or
// takes the address of an original broker.
func CheckDrill(disk vfs.FS, dir string, joins bool, listeners []listener.Listener) (isDrill bool, _ error) {
	if _, err := disk.Stat(path.Join(dir, drillStore)); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	if joins {
		return true, errors.New("this node is a drill, and must not contact the original cluster: remove --join, " +
			"controller.quorum.voters and controller.quorum.bootstrap.servers")
	}
	r, err := readRequirements(disk, dir)
	for _, l := range listeners {
		switch taken := func(original string) bool { return mayServe(l.Listen, original) }; {
		case slices.ContainsFunc(r.OriginalAddresses, taken): // it is free only while that broker is down
			return true, fmt.Errorf("this node is a drill, and the original cluster's clients would write to it at %s: "+
				"choose another port in listeners or --listen", l.Listen)
		case slices.Contains(r.OriginalAddresses, l.Advertise):
			return true, fmt.Errorf("this node is a drill, and its clients would reach the original cluster at %s: "+
				"choose another address in advertised.listeners or --advertise", l.Advertise)
		}
	}
	return true, err
}

// mayServe reports whether a listener would get the connections to an address, if it were on that machine.
func mayServe(listen, address string) bool {
	host, port, err := net.SplitHostPort(listen)
	originalHost, samePort := strings.CutSuffix(address, ":"+port)
	if err != nil || !samePort {
		return false
	}
	ip, original := net.ParseIP(host), net.ParseIP(strings.Trim(originalHost, "[]"))
	if ip == nil || original == nil { // a name can stand for any address
		return true
	}
	return ip.Equal(original) || ip.IsUnspecified() || ip.IsLoopback()
}

// originalAddresses returns what the brokers of the original cluster advertise.
func (p *plan) originalAddresses() (all []string) {
	for _, b := range p.last().Image.Brokers() {
		for _, e := range b.Endpoints {
			all = append(all, net.JoinHostPort(e.Host, fmt.Sprint(e.Port)))
		}
	}
	return all
}

// planDrill switches off the tables, whose files are the running cluster's, and the backup.
func (p *plan) planDrill() {
	for _, t := range p.image.Tables() {
		p.edit(p.image.TableRemovalRecords(t.ID)...)
	}
	for t := range p.image.Topics() {
		if config.TableMode(p.image.Config(config.Topic, t.Name)) != config.TableDisabled {
			unset := &record.Config{ResourceType: int32(config.Topic), ResourceName: t.Name, Name: config.IcebergMode}
			p.edit(record.Of(unset))
		}
	}
	p.safeguards.records = append(p.safeguards.records, brokerConfig("", marker.BackupEnable, new("false")))
	delete(p.report.InheritedConfigs, marker.BackupEnable)
	for _, info := range p.mergeable() {
		p.report.DownloadBytes += info.Size
	}
}

// mergeable returns the needed range objects that are small enough for the running cluster to merge them. It then
// deletes them without waiting for the moment to expire.
func (p *plan) mergeable() (all []bucket.Info) {
	limit := clusterConfig(p.image).Int("ottla.storage.object.bytes")/4 + 16<<10
	for id, part := range p.partitions {
		for _, r := range neededRanges(p.entries[id], part) {
			if r.DataSize <= limit && r.ID.Generation > 0 {
				all = append(all, bucket.Info{Key: object.Key(id, r.ID, r.Base), Size: r.Size()})
			}
		}
	}
	return all
}

// createDrillStore takes the place of the claim. The new id makes the node refuse any other store, and keeps out the
// nodes that would join it.
func (p *plan) createDrillStore(ctx context.Context, clusterID string) error {
	own, err := bucket.Open(bucket.Config{URL: DrillURL(p.o.Data), FS: p.o.FS})
	if err != nil {
		return err
	}
	id := protocol.NewID().String()
	p.edit(brokerConfig("", config.StorageID, &id))
	err = errors.Join(prefix.RestoreID(ctx, own, id), prefix.Assign(ctx, own, p.report.Generation, clusterID))
	if err != nil {
		return err
	}
	for _, info := range p.mergeable() {
		data, err := bucket.ReadAll(ctx, p.o.Bucket, info)
		if object.Damaged(err) && p.o.AcceptDamage {
			continue
		}
		if err == nil {
			err = bucket.PutBytes(ctx, own, info.Key, data)
		}
		if err != nil {
			return fmt.Errorf("copy %s, which the running cluster may just have merged: %w", info.Key, err)
		}
		p.advance(info.Size)
	}
	return nil
}
