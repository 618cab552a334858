// Command container is the second program of ottla's image. It is the entry point, and under other names it stands in
// for the programs that Testcontainers, health checks and set-up jobs call in Apache's, Confluent's and Bitnami's Kafka
// images: a shell, a few Unix tools and some of Kafka's scripts. The image has no operating system to provide them.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"mvdan.cc/sh/v3/interp"
)

// programs maps the name under which this binary is started, without ".sh", to what it does. Any other name is the
// entry point. deploy/dist links the names to the binary.
var programs = map[string]func(args []string) error{
	"ottla-ready":               ready,
	"ottla-stop":                signalNode,
	"ottla-zone":                printZone,
	"sh":                        shell,
	"bash":                      shell,
	"cat":                       cat,
	"grep":                      grep,
	"hostname":                  hostname,
	"nc":                        netcat,
	"sed":                       sed,
	"seq":                       func(args []string) error { return seq(args, os.Stdout) },
	"sleep":                     sleep,
	"tail":                      tail,
	"timeout":                   timeout,
	"cub":                       cub,
	"kafka-topics":              kafkaScript(topicsCommand),
	"kafka-cluster":             kafkaScript(clusterCommand),
	"kafka-broker-api-versions": kafkaScript(apiVersionsCommand),
	"kafka-metadata-quorum":     kafkaScript(quorumCommand),
	"kafka-storage":             storage,
	"zookeeper-server-start":    zookeeper,
}

func main() {
	name := filepath.Base(os.Args[0])
	program, ok := programs[strings.TrimSuffix(name, ".sh")]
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
		if errors.Is(err, errUnsupported) {
			os.Exit(int(notFound))
		}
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
