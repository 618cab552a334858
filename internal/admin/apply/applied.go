package apply

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"ottla/internal/admin"
	"ottla/internal/admin/accessadmin"
	"ottla/internal/base/local"
	"ottla/internal/base/marker"
	"ottla/protocol/config"
)

// maxApplied bounds marker.AppliedFiles.
const maxApplied = 32

// digest identifies a file with the schemas that it refers to.
type digest struct {
	content string // without the passwords, because users can read cluster configs
	secrets string // as slow to guess as a SCRAM credential; it stays on the node's disk
	// salts are those of the users' credentials after the file was applied. A new password has another salt.
	salts []string
}

func (f *File) digest(salt string) (digest, error) {
	content, err := yaml.Marshal(f)
	if err != nil {
		return digest{}, err
	}
	var passwords []byte
	for _, u := range f.Users {
		passwords = fmt.Appendf(passwords, "%q", u.password)
	}
	secrets, err := pbkdf2.Key(sha256.New, string(passwords), []byte(salt), accessadmin.ScramIterations, sha256.Size)
	return digest{content: fmt.Sprintf("%.8x", sha256.Sum256(content)), secrets: fmt.Sprintf("%x", secrets)}, err
}

func digestPath(node local.Admin) string { return filepath.Join(node.Dir, "ottla.applied") }

// readDigest returns that of the node's last file, or the zero value for a new node or disk.
func readDigest(node local.Admin) (digest, error) {
	stored, err := os.ReadFile(digestPath(node))
	if errors.Is(err, os.ErrNotExist) {
		return digest{}, nil
	}
	fields := strings.Fields(string(stored))
	if len(fields) < 2 {
		return digest{}, err
	}
	return digest{content: fields[0], secrets: fields[1], salts: fields[2:]}, err
}

func writeDigest(node local.Admin, d digest) error {
	return os.WriteFile(digestPath(node), fmt.Appendln(nil, d.content, d.secrets, strings.Join(d.salts, " ")), 0o600)
}

// isApplied reports whether a node has applied the file. If this node's last file was a newer one, the operator has
// gone back, and the file is due again.
func isApplied(file, last digest, applied []string) bool {
	age, lastAge := slices.Index(applied, file.content), slices.Index(applied, last.content)
	return age >= 0 && (lastAge < 0 || age <= lastAge)
}

func (c *cluster) readApplied(ctx context.Context) ([]string, error) {
	live, err := admin.ReadLiveConfigs(ctx, c.client.SeedBrokers()[0], config.Broker, "")
	if err != nil {
		return nil, err
	}
	listed := live[""].Layers.DynamicDefault[marker.AppliedFiles]
	return strings.FieldsFunc(listed, func(r rune) bool { return r == ',' }), nil
}

func (c *cluster) recordApplied(ctx context.Context, file digest, earlier []string) error {
	applied := []string{file.content}
	for _, other := range earlier {
		if other != file.content && len(applied) < maxApplied {
			applied = append(applied, other)
		}
	}
	return c.alterConfigs(ctx, config.Broker, "", edits{marker.AppliedFiles: new(strings.Join(applied, ","))}, false)
}
