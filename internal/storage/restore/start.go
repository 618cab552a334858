package restore

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"ottla/internal/base/phrase"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/safeguard"
	"ottla/log/vfs"
	"ottla/protocol/config"
)

const (
	requirementsName     = "ottla.restored"
	maxRequirementsBytes = 64 << 10
)

// requirements are what a restored node needs of its static settings, which the store does not have.
type requirements struct {
	Storage         string `json:"storage,omitempty"` // the store's URL, unless it is the default
	Authorizer      bool   `json:"authorizer"`
	SecuredListener bool   `json:"secured_listener"`
	// Safeguards is safeguards.accepted.
	Safeguards map[string][]string `json:"safeguards,omitempty"`
	// OriginalAddresses are those that a drill must not advertise.
	OriginalAddresses []string `json:"original_addresses,omitempty"`
}

// readRequirements returns none for a directory that was not restored.
func readRequirements(disk vfs.FS, dir string) (r requirements, _ error) {
	name := path.Join(dir, requirementsName)
	text, err := vfs.ReadFile(disk, name, maxRequirementsBytes)
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return r, fmt.Errorf("read %s: %w", name, err)
	}
	return r, nil
}

func (r requirements) write(disk vfs.FS, dir string) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return errors.Join(vfs.WriteFile(disk, path.Join(dir, requirementsName), append(text, '\n')), disk.SyncDir(dir))
}

// CheckStart refuses to start a node on a directory that a restore has not finished. On a restored one, it
// refuses settings that name no store, or that would open or delete what the old cluster kept. storage is
// ottla.storage.url.
func CheckStart(disk vfs.FS, dir, storage string, security journal.Security, node safeguard.Values) error {
	if _, err := disk.Stat(path.Join(dir, stagingDir)); err == nil {
		return fmt.Errorf("`ottla cluster restore` has not finished with %s: run the same command again", dir)
	}
	r, err := readRequirements(disk, dir)
	if err != nil {
		return err
	}
	if unmet := r.unmet(storage, security, node); len(unmet) > 0 {
		return fmt.Errorf("%s\n  To accept all of that instead, delete %s", strings.Join(unmet, "\n  "),
			path.Join(dir, requirementsName))
	}
	return nil
}

// unmet names every requirement that a node does not meet, because deleting the file gives all of them up.
func (r requirements) unmet(storage string, security journal.Security, node safeguard.Values) (all []string) {
	if r.Storage != "" && storage == "" {
		all = append(all, "this node was restored from a store that has its records: start it with --storage "+
			phrase.ShellQuote(r.Storage))
	}
	if r.Authorizer && !security.Authorizer {
		all = append(all, "this node was restored from a cluster that enforced ACLs: start it with that cluster's "+
			"security settings, including "+config.AuthorizerClass)
	}
	if r.SecuredListener && !security.Listeners {
		all = append(all, "this node was restored from a cluster with TLS or SASL: start it with that cluster's "+
			"listeners and security settings")
	}
	if err := checkSafeguards(r.Safeguards, node); err != nil {
		all = append(all, err.Error())
	}
	return all
}
