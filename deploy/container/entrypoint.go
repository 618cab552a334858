package main

import (
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	// mountedConfig is where the apache/kafka image looks for a properties file.
	mountedConfig = "/mnt/shared/config/server.properties"
	bitnamiData   = "/bitnami/kafka/data"
	ownData       = "/var/lib/kafka/data"
	httpPort      = ":9080"
)

// These match an argument and a NAME=VALUE variable that may say how the node is reached.
var (
	addressFlag     = regexp.MustCompile(`^--(listen|advertise|join|config)|listeners=|controller\.|roles=`)
	addressVariable = regexp.MustCompile(`^(KAFKA|OTTLA)_\w*(LISTENERS|CONTROLLER_\w+|ROLES)=`)
)

var (
	// dataSetting matches an argument or a NAME=VALUE variable that may say where the data is.
	dataSetting = regexp.MustCompile(`^--(data|config)|log\.dirs?=|^(KAFKA|KAFKA_CFG|OTTLA)_LOG_DIRS?=`)
	// bitnamiMount matches a line of /proc/self/mounts whose file system holds bitnamiData.
	bitnamiMount = regexp.MustCompile(`(?m)^\S+ /bitnami(/kafka(/data)?)? `)
)

// entryPoint runs a node, another command of ottla, or a program of the image.
func entryPoint(args []string) error {
	if len(args) > 0 {
		if _, err := exec.LookPath(args[0]); err == nil || strings.Contains(args[0], "/") {
			return become(args)
		}
	}
	if err := quoteChartSecrets(); err != nil {
		return err
	}
	return become(ottlaCommand(args, os.Environ(), findMounts(os.DirFS("/"))))
}

// mounts is what the entry point finds in the container's file system.
type mounts struct {
	config bool // mountedConfig exists
	// bitnami is true if a volume is where Bitnami's image keeps its data, and the image's own volume has none.
	bitnami bool
	// bitnamiConfig is the properties file that is mounted where Bitnami's image looks for one, or "".
	bitnamiConfig string
	hasData       bool // the image's own volume has a node's data
}

func findMounts(root fs.FS) mounts {
	// A file that cannot be examined counts as present, and the node reports why.
	exists := func(path string) bool {
		_, err := fs.Stat(root, path[1:])
		return !errors.Is(err, fs.ErrNotExist)
	}
	table, err := fs.ReadFile(root, "proc/self/mounts")
	found := mounts{config: exists(mountedConfig), hasData: exists(ownData + "/meta.properties")}
	found.bitnami = err == nil && bitnamiMount.Match(table) && !found.hasData
	for _, file := range []string{"/opt/bitnami/kafka/config/server.properties", "/bitnami/kafka/config/server.properties"} {
		if exists(file) {
			found.bitnamiConfig = file
		}
	}
	return found
}

// ottlaCommand adds the image's defaults to the arguments of a node. They come first, so that the caller's flags win.
func ottlaCommand(args, environ []string, found mounts) []string {
	switch {
	case len(args) > 0 && args[0] == "serve":
		args = args[1:]
	case len(args) > 0 && (!strings.HasPrefix(args[0], "-") || args[0] == "--version"):
		return append([]string{"ottla"}, args...)
	}
	command := []string{"ottla", "serve", "--http", httpPort, "--print-kafka-ready"}
	switch {
	case found.config || slices.ContainsFunc(slices.Concat(args, environ), dataSetting.MatchString):
	case found.bitnami:
		command = append(command, "--data", bitnamiData)
	case found.bitnamiConfig != "" && found.hasData: // the file's log.dirs must not replace existing data
		command = append(command, "--data", ownData)
	}
	switch {
	case found.config:
		command = append(command, "--config", mountedConfig)
	case found.bitnamiConfig != "":
		command = append(command, "--config", found.bitnamiConfig)
	case !slices.ContainsFunc(args, addressFlag.MatchString) && !slices.ContainsFunc(environ, addressVariable.MatchString):
		// The container's own address is not reachable from a Docker Desktop host, but a published port is.
		command = append(command, "--advertise", "localhost:9092")
	}
	return append(command, args...)
}

// notReadyError is the answer of a node that runs but serves no clients.
type notReadyError string

func (e notReadyError) Error() string { return string(e) }

// ready is the image's health check.
func ready([]string) error {
	client := http.Client{Timeout: 3 * time.Second}
	response, err := client.Get("http://127.0.0.1" + httpPort + "/readyz")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK {
		return nil
	}
	reason, err := io.ReadAll(io.LimitReader(response.Body, 1024))
	if err != nil {
		return err
	}
	return notReadyError(strings.TrimSpace(string(reason)))
}
