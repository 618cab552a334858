package checkpoint

import (
	"encoding/json"
	"fmt"
	"path"

	"ottla/log/vfs"
)

// TLSConfigsName is a file in the first log directory: a JSON object with a copy of the node's dynamic
// key store and trust store configs. It exists only while there are any, and can hold passwords.
const TLSConfigsName = "ottla.tls-configs"

const maxTLSConfigs = 16 << 20

// ReadTLSConfigs returns the configs by name, or fs.ErrNotExist.
func ReadTLSConfigs(fsys vfs.FS, dir string) (map[string]string, error) {
	data, err := read(fsys, dir, TLSConfigsName, maxTLSConfigs)
	if err != nil {
		return nil, err
	}
	var configs map[string]string
	if json.Unmarshal(data, &configs) != nil { // the cause could quote a password
		return nil, fmt.Errorf("%s: %w", path.Join(dir, TLSConfigsName), malformed("not a JSON object of strings"))
	}
	return configs, nil
}

// WriteTLSConfigs replaces the file, or removes it if there are no configs.
func WriteTLSConfigs(fsys vfs.FS, dir string, configs map[string]string) error {
	if len(configs) == 0 {
		if err := fsys.RemoveAll(path.Join(dir, TLSConfigsName)); err != nil {
			return err
		}
		return fsys.SyncDir(dir)
	}
	data, err := json.MarshalIndent(configs, "", "  ")
	if err != nil {
		return err
	}
	return replace(fsys, dir, TLSConfigsName, append(data, '\n'))
}
