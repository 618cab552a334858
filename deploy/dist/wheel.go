package main

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// wheelPlatforms are the platform tags. A static binary needs no libc, and Go 1.27 needs macOS 13.
var wheelPlatforms = map[platform]string{
	{"linux", "amd64"}:  "manylinux2014_x86_64.manylinux_2_17_x86_64.musllinux_1_1_x86_64",
	{"linux", "arm64"}:  "manylinux2014_aarch64.manylinux_2_17_aarch64.musllinux_1_1_aarch64",
	{"darwin", "amd64"}: "macosx_13_0_x86_64",
	{"darwin", "arm64"}: "macosx_13_0_arm64",
}

// PyPI refuses a wheel with a classifier that starts with "Private".
const wheelMetadata = `Metadata-Version: 2.1
Name: ottla
Version: %s
Summary: A Kafka broker in one binary, and throwaway clusters of it for tests
License: Apache-2.0
Classifier: Framework :: Pytest
Classifier: Private :: Do Not Upload
Requires-Python: >=3.14
`

const wheelEntryPoints = `[console_scripts]
ottla = ottla.__main__:main

[pytest11]
ottla = ottla.pytest_plugin
`

var (
	semanticVersion  = regexp.MustCompile(`^(\d+\.\d+\.\d+)(?:-([0-9A-Za-z.-]+))?(?:\+([0-9A-Za-z.-]+))?$`)
	releaseCandidate = regexp.MustCompile(`^rc\.?([1-9]\d*)$`)
	zeroPadded       = regexp.MustCompile(`^0+(\d+)$`)
)

// pythonVersion converts a semantic version to the normal form of PEP 440. A pre-release other than rcN becomes dev0,
// and keeps its name in the local part.
func pythonVersion(version string) string {
	parts := semanticVersion.FindStringSubmatch(strings.ToLower(version))
	public, preRelease, build := parts[1], parts[2], parts[3]
	switch {
	case releaseCandidate.MatchString(preRelease):
		public += releaseCandidate.ReplaceAllString(preRelease, "rc$1")
	case preRelease == "dev":
		public += ".dev0"
	case preRelease != "":
		public += ".dev0"
		build = preRelease + "." + build
	}
	local := strings.FieldsFunc(build, func(r rune) bool { return r == '.' || r == '-' })
	if len(local) == 0 {
		return public
	}
	for i, segment := range local {
		local[i] = zeroPadded.ReplaceAllString(segment, "$1") // a commit's hash may be all digits
	}
	return public + "+" + strings.Join(local, ".")
}

func (r release) writeWheel(p platform) error {
	tags, ok := wheelPlatforms[p]
	if !ok {
		return nil
	}
	version := pythonVersion(r.version)
	info := "ottla-" + version + ".dist-info"
	wheel := "Wheel-Version: 1.0\nGenerator: ottla\nRoot-Is-Purelib: false\n"
	for tag := range strings.SplitSeq(tags, ".") {
		wheel += "Tag: py3-none-" + tag + "\n"
	}
	entries := []entry{r.binary("ottla/ottla")}
	for _, name := range []string{"__init__.py", "__main__.py", "pytest_plugin.py", "py.typed"} {
		entries = append(entries, entry{name: "ottla/" + name, source: "deploy/python/ottla/" + name})
	}
	entries = append(entries, r.documents(info)...)
	entries = append(entries,
		entry{name: info + "/METADATA", data: fmt.Appendf(nil, wheelMetadata, version)},
		entry{name: info + "/WHEEL", data: []byte(wheel)},
		entry{name: info + "/entry_points.txt", data: []byte(wheelEntryPoints)})
	var record []byte
	for _, e := range entries {
		data, err := e.content()
		if err != nil {
			return err
		}
		sum := sha256.Sum256(data)
		record = fmt.Appendf(record, "%s,sha256=%s,%d\n", e.name, base64.RawURLEncoding.EncodeToString(sum[:]), len(data))
	}
	record = fmt.Appendf(record, "%s/RECORD,,\n", info)
	archive, err := zipFile(append(entries, entry{name: info + "/RECORD", data: record}), r.time)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.out, r.wheelPrefix()+tags+".whl"), archive, 0o644)
}

// wheelPrefix starts the name of each wheel. pip installs no file that is named otherwise.
func (r release) wheelPrefix() string {
	return "ottla-" + pythonVersion(r.version) + "-py3-none-"
}
