package main

import "path/filepath"

// writeGoModule writes the module ottlatest. Each platform's binary has its own directory, so that several archives can
// be unpacked over each other, and `go mod vendor` copies none.
func (r release) writeGoModule(p platform) error {
	sources, err := filepath.Glob("deploy/go/*.go")
	if err != nil {
		return err
	}
	dir := "ottlatest/" + p.os + "_" + p.arch
	entries := append(r.documents(dir), r.binary(dir+"/ottla"))
	for _, source := range append(sources, "deploy/go/go.mod", "LICENSE") {
		entries = append(entries, entry{name: "ottlatest/" + filepath.Base(source), source: source})
	}
	archive, err := tarball(entries, r.time)
	if err != nil {
		return err
	}
	return r.writeCompressed(r.name(p)+".go.tgz", archive)
}
