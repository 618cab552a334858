package restore

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"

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
}

func (r requirements) write(disk vfs.FS, dir string) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	f, err := disk.Create(path.Join(dir, requirementsName))
	if err != nil {
		return err
	}
	_, err = f.WriteAt(append(text, '\n'), 0)
	return errors.Join(err, f.Sync(), f.Close(), disk.SyncDir(dir))
}

// CheckStart refuses to start a node on a directory that a restore has not finished. On a restored one, it
// refuses settings that name no store, or that would open or delete what the old cluster kept. storage is
// ottla.storage.url.
func CheckStart(disk vfs.FS, dir, storage string, security journal.Security, node safeguard.Values) error {
	if _, err := disk.Stat(path.Join(dir, stagingDir)); err == nil {
		return fmt.Errorf("`ottla cluster restore` has not finished with %s: run the same command again", dir)
	}
	name := path.Join(dir, requirementsName)
	text, err := vfs.ReadFile(disk, name, maxRequirementsBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var r requirements
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	const override = "; to start without, delete "
	switch {
	case err != nil:
		return fmt.Errorf("read %s: %w", name, err)
	case r.Storage != "" && storage == "":
		return fmt.Errorf("this node was restored from a store that has its records: start it with --storage %s%s%s",
			r.Storage, override, name)
	case r.Authorizer && !security.Authorizer:
		return fmt.Errorf("this node was restored from a cluster that enforced ACLs: start it with that cluster's "+
			"security settings, including %s%s%s", config.AuthorizerClass, override, name)
	case r.SecuredListener && !security.Listeners:
		return fmt.Errorf("this node was restored from a cluster with TLS or SASL: start it with that cluster's "+
			"listeners and security settings%s%s", override, name)
	}
	if err := checkSafeguards(r.Safeguards, node); err != nil {
		return fmt.Errorf("%w%s%s", err, override, name)
	}
	return nil
}
