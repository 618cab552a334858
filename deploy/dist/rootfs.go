package main

import (
	"encoding/pem"
	"fmt"
	"path/filepath"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// imageUID is the user of the apache/kafka image too, so that volumes and key stores keep their owner.
const imageUID = 1000

const containerProgram = "/usr/libexec/ottla-container"

// containerLinks returns the paths under which deploy/container is started.
func containerLinks() []string {
	links := []string{
		"etc/kafka/docker/run", "etc/confluent/docker/run", "etc/confluent/docker/launch",
		"opt/bitnami/scripts/kafka/entrypoint.sh", "opt/bitnami/scripts/kafka/run.sh",
	}
	for _, name := range []string{
		"ottla-entrypoint", "ottla-ready", "sh", "bash", "cat", "grep", "hostname", "nc", "sed", "seq", "sleep",
		"tail", "timeout", "cub", "zookeeper-server-start", "ottla-stop", "ottla-zone",
	} {
		links = append(links, "usr/bin/"+name)
	}
	for _, name := range []string{"topics", "cluster", "broker-api-versions", "metadata-quorum", "storage"} {
		links = append(links, "opt/kafka/bin/kafka-"+name+".sh", "usr/bin/kafka-"+name) // Apache's name, and Confluent's
	}
	return links
}

// rootFS returns the image's only layer, uncompressed.
func (r release) rootFS() ([]byte, error) {
	// Group 0 may write too, for platforms such as OpenShift that choose the user id.
	owned := func(name string) entry { return entry{name: name, mode: 0o775, uid: imageUID} }
	entries := []entry{
		{name: "usr/bin/ottla", source: filepath.Join(r.stage, "ottla"), mode: 0o755},
		{name: containerProgram[1:], source: filepath.Join(r.stage, "container"), mode: 0o755},
		{name: "bin", link: "usr/bin"},
		{name: "tmp/", mode: 0o1777},
		{name: "etc/passwd", data: fmt.Appendf(nil,
			"root:x:0:0::/:/bin/sh\nottla:x:%d:%[1]d::/var/lib/kafka:/bin/sh\n", imageUID)},
		{name: "etc/group", data: fmt.Appendf(nil, "root:x:0:\nottla:x:%d:\n", imageUID)},
		{name: "etc/ssl/certs/ca-certificates.crt", data: publicAuthorities()},
		owned("etc/kafka/secrets/"), owned("mnt/shared/config/"), owned("var/lib/kafka/"), owned("var/lib/kafka/data/"),
		// A node without log.dirs uses ./ottla-data. The link puts that on the volume.
		{name: "var/lib/kafka/ottla-data", link: "data"},
		owned("bitnami/"), owned("bitnami/kafka/"), owned("bitnami/kafka/data/"),
		// A new volume takes the mode of its mount point. Any user may write to these, as to the rest of /tmp.
		{name: "tmp/kafka-logs/", mode: 0o1777, uid: imageUID},
		{name: "tmp/kraft-combined-logs/", mode: 0o1777, uid: imageUID},
		{name: "opt/bitnami/kafka/bin", link: "/opt/kafka/bin"},
		// Apache's image works in /, so health checks written for it may call ./opt/kafka/bin.
		{name: "var/lib/kafka/opt", link: "/opt"},
	}
	// Testcontainers edits and runs these steps of Confluent's start-up. A node needs none of them.
	for _, name := range []string{"bash-config", "configure", "ensure"} {
		script := owned("etc/confluent/docker/" + name)
		script.data = []byte("#!/bin/sh\n")
		entries = append(entries, script)
	}
	for _, name := range containerLinks() {
		entries = append(entries, entry{name: name, link: containerProgram})
	}
	return tarball(append(entries, r.documents("usr/share/doc/ottla")...), r.time)
}

// publicAuthorities is Mozilla's root store, for identity providers and object stores. The build host's own store
// may contain private authorities. Roots with constraints are left out, because PEM cannot express them.
func publicAuthorities() []byte {
	var out []byte
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return out
}

func (r release) writeRootFS(platform) error {
	layer, err := r.rootFS()
	if err != nil {
		return err
	}
	return r.writeCompressed("rootfs.tar.gz", layer)
}
