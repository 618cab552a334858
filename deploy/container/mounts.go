package main

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// ownData is the image's volume. Confluent's image keeps its data there too.
const ownData = "/var/lib/kafka/data"

// otherData lists where Bitnami's and Apache's images keep their data, and the mount points that preserve it.
var otherData = []struct {
	dir    string
	points []string
}{
	{"/bitnami/kafka/data", []string{"/bitnami/kafka/data", "/bitnami/kafka", "/bitnami"}},
	{"/tmp/kafka-logs", []string{"/tmp/kafka-logs"}},
	{"/tmp/kraft-combined-logs", []string{"/tmp/kraft-combined-logs"}},
}

var (
	// configFiles are where Apache's and Bitnami's images look for a mounted properties file. The first one counts.
	configFiles = []string{
		mountedConfig, "/bitnami/kafka/config/server.properties", "/opt/bitnami/kafka/config/server.properties",
	}
	// unreadFiles are the properties files that Apache's and Confluent's images generate.
	unreadFiles = []string{"/opt/kafka/config/server.properties", "/etc/kafka/server.properties"}
)

// These match an argument, a NAME=VALUE variable and a properties file that may say where the data is.
var (
	dataFlag     = regexp.MustCompile(`^--(data|config)|^(--set=)?log\.dirs?=`)
	dataVariable = regexp.MustCompile(`^(KAFKA|KAFKA_CFG|OTTLA)_LOG_DIRS?=.`)
	dataProperty = regexp.MustCompile(`(?m)^\s*log\.dirs?[\s=:]`)
)

// mounts is what the entry point finds in the container's file system.
type mounts struct {
	config   string // the mounted properties file, if any
	data     string // the directory for --data, if any
	warnings []string
}

// findMounts chooses the volume that was mounted for another image's data, unless a setting names a directory or that
// would abandon a node's data.
func findMounts(root fs.FS, workDir string, args, environ []string) (found mounts) {
	// A file that cannot be examined counts as present, and the node reports why.
	exists := func(name string) bool {
		_, err := fs.Stat(root, name[1:])
		return !errors.Is(err, fs.ErrNotExist)
	}
	warn := func(format string, args ...any) {
		found.warnings = append(found.warnings, fmt.Sprintf(format, args...))
	}
	if i := slices.IndexFunc(configFiles, exists); i >= 0 {
		found.config = configFiles[i]
	} else if !slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--config") }) {
		if i := slices.IndexFunc(unreadFiles, exists); i >= 0 {
			warn("%s is not read, so none of its settings apply; mount it at %s", unreadFiles[i], mountedConfig)
		}
	}
	if slices.ContainsFunc(args, dataFlag.MatchString) || slices.ContainsFunc(environ, dataVariable.MatchString) {
		return found
	}
	hasData := func(dir string) bool { return exists(dir + "/meta.properties") }
	if text, err := fs.ReadFile(root, strings.TrimPrefix(found.config, "/")); err == nil && dataProperty.Match(text) {
		if found.config != mountedConfig && hasData(ownData) { // from a release that did not read Bitnami's file
			found.data = ownData
			warn("the data stays in %s, whatever log.dirs in %s says; keep it on a named volume", ownData, found.config)
		}
		return found
	}
	table, err := fs.ReadFile(root, "proc/self/mounts")
	if err != nil {
		warn("cannot look for volumes: %v", err)
		return found
	}
	isMounted := func(point string) bool { return strings.Contains(string(table), " "+point+" ") }
	defaultData := path.Join(workDir, "ottla-data") // in the image's working directory, a link to ownData
	if hasData(defaultData) && !hasData(ownData) {
		return found
	}
	point := workDir
	for point != "/" && !isMounted(point) {
		point = path.Dir(point)
	}
	if point == "/" && workDir != path.Dir(ownData) && !hasData(defaultData) {
		found.data = ownData // the default would be in the container's own layer
	}
	var volumes []string
	for _, other := range otherData {
		if slices.ContainsFunc(other.points, isMounted) {
			volumes = append(volumes, other.dir)
		}
	}
	if len(volumes) == 0 {
		return found
	}
	chosen := volumes[0]
	candidates := append([]string{ownData}, volumes...)
	if i := slices.IndexFunc(candidates, hasData); i >= 0 {
		chosen = candidates[i]
	}
	for _, dir := range volumes {
		if dir != chosen {
			warn("the volume for %s is not used, because the data is in %s; keep that on a named volume", dir, chosen)
		}
	}
	if chosen != ownData {
		found.data = chosen
	}
	return found
}
