package setup

import (
	"bytes"
	"crypto/rand"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"ottla/protocol/config"
	"ottla/protocol/listener/certs"
)

// This file has what follows Init: further nodes, new certificates, and client certificates.

func (d Directory) authority() (*certs.Authority, error) {
	if err := d.checkDays(); err != nil {
		return nil, err
	}
	certificate, err := os.ReadFile(filepath.Join(d.Path, caFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf(`%s has no certificate authority: give the --dir of "ottla security init"`, d.Path)
	}
	key, keyErr := os.ReadFile(filepath.Join(d.Path, caKeyFile))
	if err := errors.Join(err, keyErr); err != nil {
		return nil, err
	}
	return certs.LoadAuthority(certs.Pair{Certificate: certificate, Key: key})
}

func (d Directory) issue(ca *certs.Authority, subject pkix.Name, hosts ...string) ([]byte, error) {
	expiry := time.Now().Add(time.Duration(d.Days) * day)
	pair, err := ca.Issue(certs.Request{Subject: subject, Hosts: hosts, NotAfter: expiry})
	return pair.KeyStore(), err
}

// issueNode puts nodes in a unit of their own, so that no client certificate can have a node's name.
func (d Directory) issueNode(ca *certs.Authority, n Node) ([]byte, error) {
	subject := pkix.Name{CommonName: fmt.Sprint("node-", n.ID), OrganizationalUnit: []string{"ottla nodes"}}
	if n.Host == "localhost" {
		return d.issue(ca, subject, n.Host, "127.0.0.1", "::1")
	}
	return d.issue(ca, subject, n.Host)
}

// nodes reads the nodes' files, and returns the properties of the last one too.
func (d Directory) nodes() (nodes []Node, properties map[string]string, err error) {
	entries, err := os.ReadDir(d.Path)
	if err != nil {
		return nil, nil, err
	}
	for _, e := range entries {
		digits, isNode := strings.CutPrefix(e.Name(), "node-")
		id, err := strconv.Atoi(digits)
		if !isNode || err != nil {
			continue
		}
		name := filepath.Join(d.nodeDir(id), serverFile)
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, nil, err
		}
		if properties, err = config.ParseProperties(bytes.NewReader(text)); err != nil {
			return nil, nil, fmt.Errorf("%s: %w", name, err)
		}
		_, address, _ := strings.Cut(properties["advertised.listeners"], clientListener+"://")
		address, _, _ = strings.Cut(address, ",")
		n, err := parseNode(address, nil)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: the listener %s of advertised.listeners: %w", name, clientListener, err)
		}
		n.ID = id
		nodes = append(nodes, n)
	}
	if len(nodes) == 0 {
		return nil, nil, fmt.Errorf("%s has no node-ID directory", d.Path)
	}
	return nodes, properties, nil
}

// AddNode writes the files of a node that joins the others.
func (d Directory) AddNode(address, installDir string) (Node, error) {
	ca, err := d.authority()
	if err := errors.Join(err, checkInstallDir(installDir)); err != nil {
		return Node{}, err
	}
	others, properties, err := d.nodes()
	if err != nil {
		return Node{}, err
	}
	n, err := parseNode(address, others)
	if err != nil {
		return Node{}, err
	}
	var seeds []string
	for _, other := range others {
		seeds = append(seeds, other.address(1))
	}
	s := shared{
		admin: properties[superUsersKey], secret: properties[secretKey], users: properties[usersKey],
		quorumKey: "controller.quorum.bootstrap.servers", quorum: strings.Join(seeds, ","),
	}
	err = d.writeNode(ca, &n, installDir, s)
	return n, err
}

// Renew replaces every node's key and certificate, and returns the files that it has replaced.
func (d Directory) Renew() (files []string, err error) {
	ca, err := d.authority()
	if err != nil {
		return nil, err
	}
	nodes, _, err := d.nodes()
	if err != nil {
		return nil, err
	}
	for _, n := range nodes {
		store, err := d.issueNode(ca, n)
		if err != nil {
			return files, err
		}
		// A running node may read the file at any moment, so it is replaced in one step.
		dir, temporary := d.nodeDir(n.ID), "."+rand.Text()
		if err := writeNew(dir, map[string][]byte{temporary: store}); err != nil {
			return files, err
		}
		if err := os.Rename(filepath.Join(dir, temporary), filepath.Join(dir, storeFile)); err != nil {
			return files, err
		}
		files = append(files, filepath.Join(dir, storeFile))
	}
	return files, nil
}

// IssueClient writes a key and a certificate for CN=name, and returns the file.
func (d Directory) IssueClient(name string) (string, error) {
	ca, err := d.authority()
	if err := errors.Join(err, checkName(name)); err != nil {
		return "", err
	}
	store, err := d.issue(ca, pkix.Name{CommonName: name})
	if err != nil {
		return "", err
	}
	dir := filepath.Join(d.Path, "clients")
	return filepath.Join(dir, name+".pem"), writeNew(dir, map[string][]byte{name + ".pem": store})
}
