// Package setup writes the files of a secured cluster, for `ottla security`:
//
//	ca.pem, ca.key     the certificate authority
//	admin.properties   client settings with the first user's password
//	node-ID/           server.properties, node.pem (key and certificate) and ca.pem
//	clients/NAME.pem   client certificates, with their keys
//
// Only the owner can read them. There is no other state: later commands read these files.
package setup

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/base/lazy"
	"ottla/protocol/listener/certs"
	"ottla/protocol/sasl"
)

// The names of the generated files.
const (
	AdminFile  = "admin.properties"
	caFile     = "ca.pem"
	caKeyFile  = "ca.key"
	serverFile = "server.properties"
	storeFile  = "node.pem"
)

const (
	day           = 24 * time.Hour
	authorityDays = 3650
	defaultPort   = 9092
)

// Directory is where the files are, and how long new certificates last.
type Directory struct {
	Path string
	Days int
}

// Cluster describes a new cluster.
type Cluster struct {
	Nodes      []string // HOST[:PORT] for clients; nodes use the next port
	Admin      string
	InstallDir string // where a node finds its files; "" is where they are written
}

// Node is a node whose files have been written.
type Node struct {
	ID         int
	Host       string
	Port       int
	Dir        string // where its files were written
	Config     string // its server.properties, on its host
	SharesHost bool   // another node has the same host
}

func (n Node) address(offset int) string {
	return net.JoinHostPort(n.Host, strconv.Itoa(n.Port+offset))
}

var (
	hostName = lazy.Regexp(`^[a-zA-Z0-9]([a-zA-Z0-9._-]*[a-zA-Z0-9])?$`)
	userName = lazy.Regexp(`^[a-zA-Z0-9][a-zA-Z0-9._@-]{0,63}$`)
)

func checkName(name string) error {
	if !userName().MatchString(name) || name == "ANONYMOUS" {
		return fmt.Errorf("invalid name %q: use up to 64 letters, digits and . _ @ -, and not ANONYMOUS", name)
	}
	return nil
}

// parseNode reads HOST[:PORT], and checks that the node's two ports are free of the others.
func parseNode(address string, others []Node) (Node, error) {
	address = strings.TrimSpace(address)
	n := Node{ID: 1, Host: strings.Trim(address, "[]"), Port: defaultPort}
	if host, port, err := net.SplitHostPort(address); err == nil {
		n.Host = host
		if n.Port, err = strconv.Atoi(port); err != nil || n.Port < 1 || n.Port > 65534 {
			return n, fmt.Errorf("invalid node %q: the port must be from 1 to 65534", address)
		}
	}
	if ip, err := netip.ParseAddr(n.Host); err != nil && !hostName().MatchString(n.Host) || ip.IsUnspecified() {
		return n, fmt.Errorf("invalid node %q: give the host name or IP address by which clients reach it", address)
	}
	for _, other := range others {
		n.ID = max(n.ID, other.ID+1)
		if !strings.EqualFold(other.Host, n.Host) {
			continue
		}
		if n.SharesHost = true; n.Port >= other.Port-1 && n.Port <= other.Port+1 {
			return n, fmt.Errorf("the nodes %s and %s overlap: each uses its port and the next one",
				other.address(0), n.address(0))
		}
	}
	return n, nil
}

// Init creates the directory, which must be empty if it exists.
func (d Directory) Init(c Cluster) ([]Node, error) {
	if err := errors.Join(checkName(c.Admin), d.checkDays(), checkInstallDir(c.InstallDir)); err != nil {
		return nil, err
	}
	var nodes []Node
	for _, address := range c.Nodes {
		n, err := parseNode(address, nodes)
		if err != nil {
			return nil, err
		}
		if n.SharesHost {
			if c.InstallDir != "" {
				return nil, fmt.Errorf("two nodes on %s cannot have the same --install-dir", n.Host)
			}
			nodes[slices.IndexFunc(nodes, func(o Node) bool { return strings.EqualFold(o.Host, n.Host) })].SharesHost = true
		}
		nodes = append(nodes, n)
	}
	if len(nodes) == 0 {
		return nil, errors.New("--nodes is empty")
	}
	if entries, err := os.ReadDir(d.Path); len(entries) > 0 {
		return nil, fmt.Errorf(`%s is not empty: choose another --dir, or use "ottla security add-node" or "renew"`, d.Path)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	ca, err := certs.NewAuthority("ottla cluster authority", authorityDays*day)
	if err != nil {
		return nil, err
	}
	password := rand.Text()
	shared, err := sharedSettings(c.Admin, password, nodes)
	if err != nil {
		return nil, err
	}
	err = writeNew(d.Path, map[string][]byte{
		caFile: ca.Certificate, caKeyFile: ca.Key, AdminFile: clientProperties(nodes, c.Admin, password, ca.Certificate),
	})
	for i := 0; i < len(nodes) && err == nil; i++ {
		err = d.writeNode(ca, &nodes[i], c.InstallDir, shared)
	}
	return nodes, err
}

func sharedSettings(admin, password string, nodes []Node) (shared, error) {
	s := shared{admin: "User:" + admin, secret: rand.Text() + rand.Text()}
	var users, voters []string
	for _, mechanism := range []string{sasl.ScramSHA256, sasl.ScramSHA512} {
		user, err := sasl.FormatInitialUser(mechanism, admin, password)
		if err != nil {
			return s, err
		}
		users = append(users, user)
	}
	for _, n := range nodes {
		voters = append(voters, fmt.Sprintf("%d@%s", n.ID, n.address(1)))
	}
	s.users, s.quorumKey, s.quorum = strings.Join(users, ";"), "controller.quorum.voters", strings.Join(voters, ",")
	return s, nil
}

func (d Directory) checkDays() error {
	if d.Days < 1 || d.Days > authorityDays {
		return fmt.Errorf("invalid --days %d: use 1 to %d", d.Days, authorityDays)
	}
	return nil
}

func checkInstallDir(dir string) error {
	if dir != "" && !filepath.IsAbs(dir) {
		return fmt.Errorf("invalid --install-dir %q: give an absolute path", dir)
	}
	return nil
}

// writeNode writes a node's directory, and fills in n.Dir and n.Config.
func (d Directory) writeNode(ca *certs.Authority, n *Node, installDir string, s shared) (err error) {
	if n.Dir, err = filepath.Abs(d.nodeDir(n.ID)); err != nil {
		return err
	}
	installDir = cmp.Or(installDir, n.Dir)
	n.Config = filepath.Join(installDir, serverFile)
	store, err := d.issueNode(ca, *n)
	if err != nil {
		return err
	}
	return writeNew(n.Dir, map[string][]byte{
		caFile: ca.Certificate, storeFile: store, serverFile: serverProperties(*n, installDir, s),
	})
}

func (d Directory) nodeDir(id int) string { return filepath.Join(d.Path, fmt.Sprint("node-", id)) }

// writeNew creates private files, and fails if one exists.
func writeNew(dir string, files map[string][]byte) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for name, content := range files {
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, err = f.Write(content)
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
			return err
		}
	}
	return nil
}
