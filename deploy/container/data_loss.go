package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

var (
	// anonymousVolume matches the directory that Docker, podman or containerd creates for an image's VOLUME.
	anonymousVolume = regexp.MustCompile(`/[0-9a-f]{64}/_data$|/volumes/[0-9a-f]{64}$`)
	dirsProperty    = regexp.MustCompile(`(?m)^\s*(log\.dirs?)[ \t=:]+(.*)`)
)

// checkForDataLoss returns a warning for each data directory of the command that ends with the container. It refuses a
// new one that an anonymous volume keeps off the user's volume, because that user expects the data to last.
func checkForDataLoss(root fs.FS, workDir string, command, environ []string) (warnings []string, _ error) {
	table, err := fs.ReadFile(root, "proc/self/mountinfo")
	if err != nil {
		return []string{fmt.Sprintf("cannot check that the data is on a volume: %v", err)}, nil
	}
	sources := map[string]string{} // by mount point
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); len(fields) > 4 {
			sources[strings.ReplaceAll(fields[4], `\040`, " ")] = fields[3]
		}
	}
	mountOf := func(dir string) string {
		for dir != "/" && sources[dir] == "" {
			dir = path.Dir(dir)
		}
		return dir
	}
	for dir := range strings.SplitSeq(logDirs(root, workDir, command, environ), ",") {
		if dir = strings.TrimSpace(dir); dir == "" || strings.Contains(dir, "${") {
			continue
		}
		dir = absolute(workDir, dir)
		if target, err := fs.ReadLink(root, dir[1:]); err == nil {
			dir = absolute(path.Dir(dir), target)
		}
		point := mountOf(dir)
		if point == "/" {
			warnings = append(warnings, fmt.Sprintf("the data in %s is on no volume, and is lost when the container "+
				"is removed; mount a volume there, or set KAFKA_LOG_DIRS to a directory on one", dir))
		} else if above := mountOf(path.Dir(point)); above != "/" && anonymousVolume.MatchString(sources[point]) {
			if _, err := fs.Stat(root, path.Join(dir, "meta.properties")[1:]); errors.Is(err, fs.ErrNotExist) {
				return nil, fmt.Errorf("the data in %s would be on an anonymous volume, not on the volume at %s, and "+
					"a new container would start without it; mount a volume at %s, or set KAFKA_LOG_DIRS to "+
					"another directory in %[2]s", dir, above, point)
			}
			warnings = append(warnings, fmt.Sprintf("the data in %s is on an anonymous volume, not on the volume at "+
				"%s, and a new container starts without it; mount that volume at %s instead, and copy any data "+
				"to it first", dir, above, point))
		}
	}
	return warnings, nil
}

func absolute(workDir, name string) string {
	if path.IsAbs(name) {
		return path.Clean(name)
	}
	return path.Join(workDir, name)
}

// logDirs returns the directories that `ottla serve` will use, separated by commas, or "" if they are unknown.
func logDirs(root fs.FS, workDir string, command, environ []string) string {
	settings := map[string]string{}
	if file := lastFlag(command, "--config"); file != "" {
		text, err := fs.ReadFile(root, absolute(workDir, file)[1:])
		if err != nil { // the node reports it
			return ""
		}
		for _, match := range dirsProperty.FindAllStringSubmatch(string(text), -1) {
			settings[match[1]] = match[2]
		}
	}
	for _, prefix := range []string{"KAFKA_CFG_", "KAFKA_", "OTTLA_"} {
		for _, variable := range environ {
			if name, value, _ := strings.Cut(variable, "="); name == prefix+"LOG_DIRS" {
				settings["log.dirs"] = value
			} else if name == prefix+"LOG_DIR" {
				settings["log.dir"] = value
			}
		}
	}
	for _, setting := range flagValues(command, "--set") {
		name, value, _ := strings.Cut(setting, "=")
		settings[name] = value
	}
	return cmp.Or(lastFlag(command, "--data"), settings["log.dirs"], settings["log.dir"], "ottla-data")
}

func lastFlag(args []string, flag string) string {
	values := append([]string{""}, flagValues(args, flag)...)
	return values[len(values)-1]
}

func flagValues(args []string, flag string) (values []string) {
	for i, arg := range args {
		if value, ok := strings.CutPrefix(arg, flag+"="); ok {
			values = append(values, value)
		} else if arg == flag && i+1 < len(args) {
			values = append(values, args[i+1])
		}
	}
	return values
}
