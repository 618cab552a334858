package main

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

type object = map[string]any

// imageConfig says how the image runs. deploy/Dockerfile says the same.
func (r release) imageConfig() object {
	return object{
		"User":         fmt.Sprintf("%d:%[1]d", imageUID),
		"Env":          []string{"PATH=/usr/bin:/opt/kafka/bin", "OTTLA_LISTEN_ALL_INTERFACES=true"},
		"WorkingDir":   "/var/lib/kafka",
		"Entrypoint":   []string{"/usr/bin/ottla-entrypoint"},
		"ExposedPorts": object{"9092/tcp": object{}, "9080/tcp": object{}},
		"Volumes":      object{"/var/lib/kafka/data": object{}},
		"Healthcheck": object{
			"Test": []string{"CMD", "/usr/bin/ottla-ready"}, "Interval": 5 * time.Second, "StartPeriod": time.Minute,
		},
		"Labels": object{
			"org.opencontainers.image.title":    "ottla",
			"org.opencontainers.image.version":  r.version,
			"org.opencontainers.image.licenses": "Apache-2.0",
		},
	}
}

// layout collects the files of an OCI image layout, and the first error.
type layout struct {
	entries []entry
	err     error
}

func (l *layout) encode(v any) []byte {
	data, err := json.Marshal(v)
	l.err = errors.Join(l.err, err)
	return data
}

// addBlob returns the blob's descriptor and its path.
func (l *layout) addBlob(mediaType string, data []byte) (object, string) {
	sum := fmt.Sprintf("%x", sha256.Sum256(data))
	path := "blobs/sha256/" + sum
	l.entries = append(l.entries, entry{name: path, data: data})
	return object{"mediaType": mediaType, "digest": "sha256:" + sum, "size": len(data)}, path
}

func (l *layout) addFile(name string, v any) {
	l.entries = append(l.entries, entry{name: name, data: l.encode(v)})
}

// writeImage writes an OCI image layout as a tar file. It also has the manifest.json that Docker's classic image
// store needs for `docker load`.
func (r release) writeImage(p platform) error {
	if p.os != "linux" {
		return nil
	}
	files, err := r.rootFS()
	if err != nil {
		return err
	}
	compressed, err := compress(files)
	if err != nil {
		return err
	}
	const prefix, manifestType = "application/vnd.oci.image.", "application/vnd.oci.image.manifest.v1+json"
	var l layout
	layer, layerPath := l.addBlob(prefix+"layer.v1.tar+gzip", compressed)
	config, configPath := l.addBlob(prefix+"config.v1+json", l.encode(object{
		"os": p.os, "architecture": p.arch, "created": r.time, "config": r.imageConfig(),
		"rootfs": object{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(files))}},
	}))
	manifest, _ := l.addBlob(manifestType, l.encode(object{
		"schemaVersion": 2, "mediaType": manifestType, "config": config, "layers": []object{layer},
	}))
	tag, _, _ := strings.Cut(r.version, "+") // a tag cannot contain the plus sign
	manifest["platform"] = object{"os": p.os, "architecture": p.arch}
	manifest["annotations"] = object{
		"org.opencontainers.image.ref.name": tag, "io.containerd.image.name": "docker.io/library/ottla:" + tag,
	}
	l.addFile("oci-layout", object{"imageLayoutVersion": "1.0.0"})
	l.addFile("index.json", object{
		"schemaVersion": 2, "mediaType": prefix + "index.v1+json", "manifests": []object{manifest},
	})
	l.addFile("manifest.json", []object{
		{"Config": configPath, "RepoTags": []string{"ottla:" + tag}, "Layers": []string{layerPath}},
	})
	archive, err := tarball(l.entries, r.time)
	if err := errors.Join(l.err, err); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.out, r.name(p)+".oci.tar"), archive, 0o644)
}
