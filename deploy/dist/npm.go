package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// stageNPMFiles keeps the platform's binary and notices, which the next platform overwrites.
func (r release) stageNPMFiles(p platform) error {
	dir := filepath.Join(r.stage, "npm", p.os+"-"+p.arch)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, name := range []string{"ottla", noticesName} {
		data, err := os.ReadFile(filepath.Join(r.stage, name))
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// writeNPMPackage writes one package for all platforms, because a project's package.json can name only one file.
func (r release) writeNPMPackage() error {
	source, err := os.ReadFile("deploy/node/package.json")
	if err != nil {
		return err
	}
	var fields map[string]any
	if err := json.Unmarshal(source, &fields); err != nil {
		return fmt.Errorf("package.json: %w", err)
	}
	fields["version"] = r.version
	var manifest bytes.Buffer
	encoder := json.NewEncoder(&manifest)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(fields); err != nil {
		return err
	}
	entries := []entry{
		{name: "package/LICENSE", source: "LICENSE"},
		{name: "package/package.json", data: manifest.Bytes()},
		{name: "package/ottla.js", source: "deploy/node/ottla.js"},
		{name: "package/index.d.ts", source: "deploy/node/index.d.ts"},
		{name: "package/bin/ottla", source: "deploy/node/launcher", mode: 0o755},
	}
	platforms, err := os.ReadDir(filepath.Join(r.stage, "npm"))
	if err != nil {
		return err
	}
	for _, p := range platforms {
		from, to := filepath.Join(r.stage, "npm", p.Name()), "package/bin/"+p.Name()
		entries = append(entries,
			entry{name: to + "/ottla", source: filepath.Join(from, "ottla"), mode: 0o755},
			entry{name: to + "/" + noticesName, source: filepath.Join(from, noticesName)})
	}
	archive, err := tarball(entries, r.time)
	if err != nil {
		return err
	}
	return r.writeCompressed("ottla_"+r.version+"_all.npm.tgz", archive)
}
