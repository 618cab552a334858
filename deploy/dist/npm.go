package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
)

// npmCPUs are Node's names of the architectures.
var npmCPUs = map[string]string{"amd64": "x64", "arm64": "arm64"}

func (r release) writeNPMPackage(p platform) error {
	cpu, ok := npmCPUs[p.arch]
	if !ok {
		return nil
	}
	source, err := os.ReadFile("deploy/node/package.json")
	if err != nil {
		return err
	}
	var fields map[string]any
	if err := json.Unmarshal(source, &fields); err != nil {
		return fmt.Errorf("package.json: %w", err)
	}
	fields["version"], fields["os"], fields["cpu"] = r.version, []string{p.os}, []string{cpu}
	var manifest bytes.Buffer
	encoder := json.NewEncoder(&manifest)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(fields); err != nil {
		return err
	}
	archive, err := tarball(append(r.documents("package"),
		entry{name: "package/package.json", data: manifest.Bytes()},
		entry{name: "package/ottla.js", source: "deploy/node/ottla.js"},
		entry{name: "package/index.d.ts", source: "deploy/node/index.d.ts"},
		r.binary("package/bin/ottla")), r.time)
	if err != nil {
		return err
	}
	return r.writeCompressed(r.name(p)+".npm.tgz", archive)
}
