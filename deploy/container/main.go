// Command container is the second program of ottla's image. It is the entry point, and under other names it stands in
// for the programs that Compose files written for the apache/kafka image call in health checks and set-up jobs: a
// shell, sleep, nc -z and three of Kafka's scripts. The image has no operating system that could provide them.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"mvdan.cc/sh/v3/interp"
)

// programs maps the name under which this binary is started to what it does. The image links each name to it.
var programs = map[string]func(args []string) error{
	"ottla-entrypoint":             entryPoint,
	"run":                          entryPoint,
	"ottla-ready":                  ready,
	"sh":                           shell,
	"bash":                         shell,
	"sleep":                        sleep,
	"nc":                           netcat,
	"kafka-topics.sh":              kafkaScript(topicsCommand),
	"kafka-cluster.sh":             kafkaScript(clusterCommand),
	"kafka-broker-api-versions.sh": kafkaScript(apiVersionsCommand),
}

func main() {
	name := filepath.Base(os.Args[0])
	program, ok := programs[name]
	if !ok {
		program = entryPoint
	}
	err := program(os.Args[1:])
	var status interp.ExitStatus
	switch {
	case errors.As(err, &status):
		os.Exit(int(status))
	case err != nil:
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
		os.Exit(1)
	}
}

// become replaces this process, so that the command gets the container's signals. It returns only on failure.
func become(command []string) error {
	path, err := exec.LookPath(command[0])
	if err != nil {
		return err
	}
	return syscall.Exec(path, command, os.Environ())
}
