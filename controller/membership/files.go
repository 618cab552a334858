package membership

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"strings"

	"ottla/controller/image"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// Seeds are the addresses at which a node looks for its cluster.
type Seeds struct {
	Addresses []string
	// Stored is true if the log directory has a joining file: a join was interrupted, or the node
	// has run as a broker only.
	Stored bool

	controllers []string // the addresses in that file
}

// ReadSeeds returns the configured addresses followed by those stored in dir, without duplicates.
func ReadSeeds(disk vfs.FS, dir string, configured []string) (Seeds, error) {
	stored, err := checkpoint.ReadJoining(disk, dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Seeds{}, err
	}
	s := Seeds{Stored: err == nil, controllers: stored}
	for _, a := range slices.Concat(configured, stored) {
		if !slices.Contains(s.Addresses, a) {
			s.Addresses = append(s.Addresses, a)
		}
	}
	return s, nil
}

// LoadSecret returns the text of the cluster secret: the configured one, else the one stored in dir,
// else a new one. A node with seeds cannot use a new one, which is an error.
func LoadSecret(disk vfs.FS, dir, configured string, seeds Seeds, logger *slog.Logger) (string, error) {
	text := configured
	if text == "" {
		var err error
		if text, err = checkpoint.ReadSecret(disk, dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	if text == "" && len(seeds.Addresses) > 0 {
		return "", fmt.Errorf("--join needs the secret of the cluster: pass the file %s from one of its nodes "+
			"with --secret-file, or set OTTLA_SECRET", checkpoint.SecretName)
	}
	if text == "" {
		text = peer.MintSecret()
	}
	// The mark stays part of the secret: all nodes of a running cluster may share the same file.
	hasPrefix := func(mark string) bool { return strings.HasPrefix(text, mark) }
	if slices.ContainsFunc([]string{"\ufeff", "\xff\xfe", "\xfe\xff"}, hasPrefix) {
		logger.Warn("the cluster secret begins with a byte order mark, which counts as part of it; " +
			"if other nodes refuse the secret, save the file as UTF-8 without a byte order mark")
	}
	return text, nil
}

// Save stores the secret and, while the node must join, the seeds. The caller must save before it
// formats the log directories, so that a crash in between cannot bootstrap a second cluster.
// Later writes use the same disk.
func (d *Discovery) Save(disk vfs.FS, secret string) error {
	d.disk = disk
	if stored, err := checkpoint.ReadSecret(d.disk, d.o.Dir); secret != "" && (err != nil || stored != secret) {
		if err := checkpoint.WriteSecret(d.disk, d.o.Dir, secret); err != nil {
			return err
		}
	}
	if d.mustJoin {
		return checkpoint.WriteJoining(d.disk, d.o.Dir, d.seeds)
	}
	return nil
}

// Joined records that the cluster has registered the node. From then on a controller finds the
// others in its own metadata log. A broker-only node keeps its seeds.
func (d *Discovery) Joined() error {
	if !d.self.has(protocol.RoleController) {
		return nil
	}
	d.mustJoin = false
	return checkpoint.RemoveJoining(d.disk, d.o.Dir)
}

// saveControllers stores the controllers' addresses as seeds for the next start of a broker-only
// node. Only Member.Run calls it.
func (d *Discovery) saveControllers(img *image.Image) error {
	var addresses []string
	for _, c := range img.Controllers() {
		if len(c.Endpoints) > 0 {
			addresses = append(addresses, d.book.registered(c))
		}
	}
	if len(addresses) == 0 || slices.Equal(addresses, d.saved) {
		return nil
	}
	if err := checkpoint.WriteJoining(d.disk, d.o.Dir, addresses); err != nil {
		return err
	}
	d.saved = addresses
	return nil
}
