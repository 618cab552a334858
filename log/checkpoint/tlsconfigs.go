package checkpoint

import (
	"encoding/json"
	"fmt"
	"path"

	"ottla/log/vfs"
)

// TLSConfigsName is a file in the first log directory with the node's dynamic key store and trust store
// configs. It exists only while there are any, and can hold passwords. It is JSON:
//
//	{"version": 1, "configs": {NAME: VALUE}, "pending": {NAME: VALUE}}
//
// It needs no feature level: only its own node reads it, the metadata log has the same configs in
// ordinary records, and earlier releases leave it alone and log that those configs have no effect.
const TLSConfigsName = "ottla.tls-configs"

const (
	tlsConfigsVersion = 1
	maxTLSConfigs     = 16 << 20
)

type tlsConfigs struct {
	Version int               `json:"version"`
	Configs map[string]string `json:"configs,omitempty"`
	Pending map[string]string `json:"pending,omitempty"`
}

// ReadTLSConfigs returns the configs in force, and those that the node has accepted but not yet seen in
// the metadata. The error is fs.ErrNotExist if there are none.
func ReadTLSConfigs(fsys vfs.FS, dir string) (configs, pending map[string]string, err error) {
	data, err := read(fsys, dir, TLSConfigsName, maxTLSConfigs)
	if err != nil {
		return nil, nil, err
	}
	var file tlsConfigs
	switch err := json.Unmarshal(data, &file); {
	case file.Version > tlsConfigsVersion:
		return nil, nil, fmt.Errorf("%s has version %d, which a later release has written",
			path.Join(dir, TLSConfigsName), file.Version)
	case err != nil || file.Version != tlsConfigsVersion: // the cause could quote a password
		return nil, nil, fmt.Errorf("%s: %w", path.Join(dir, TLSConfigsName), malformed("not JSON with a version"))
	}
	return file.Configs, file.Pending, nil
}

// WriteTLSConfigs replaces the file, or removes it if there are no configs.
func WriteTLSConfigs(fsys vfs.FS, dir string, configs, pending map[string]string) error {
	if len(configs)+len(pending) == 0 {
		if err := fsys.RemoveAll(path.Join(dir, TLSConfigsName)); err != nil {
			return err
		}
		return fsys.SyncDir(dir)
	}
	data, err := json.MarshalIndent(tlsConfigs{tlsConfigsVersion, configs, pending}, "", "  ")
	if err != nil {
		return err
	}
	return replace(fsys, dir, TLSConfigsName, append(data, '\n'))
}
