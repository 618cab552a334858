package setup

import (
	"bytes"
	"crypto/rand"
	"crypto/x509/pkix"
	"path/filepath"

	"ottla/protocol/config"
	"ottla/protocol/listener/certs"
)

// Shared is the security of nodes on one machine that have the same certificate.
type Shared struct {
	// Properties are those that Init writes, without a node's id, addresses, quorum and secret. They expect the
	// listeners CLIENT and NODES.
	Properties       map[string]string
	CAFile, Password string
}

// InitShared writes a certificate for hosts and that of its authority, whose key it discards. d.Path must be absolute.
func (d Directory) InitShared(admin string, hosts []string) (Shared, error) {
	result := Shared{CAFile: filepath.Join(d.Path, caFile), Password: rand.Text()}
	ca, err := certs.NewAuthority("ottla cluster authority", authorityDays*day)
	if err != nil {
		return result, err
	}
	store, err := d.issue(ca, pkix.Name{CommonName: "node", OrganizationalUnit: []string{"ottla nodes"}}, hosts...)
	if err != nil {
		return result, err
	}
	s, err := sharedSettings(admin, result.Password, nil)
	if err != nil {
		return result, err
	}
	result.Properties, err = config.ParseProperties(bytes.NewReader(serverProperties(Node{}, d.Path, s)))
	if err != nil {
		return result, err
	}
	for _, name := range []string{"node.id", "listeners", "advertised.listeners", s.quorumKey, secretKey} {
		delete(result.Properties, name)
	}
	return result, writeNew(d.Path, map[string][]byte{caFile: ca.Certificate, storeFile: store})
}
