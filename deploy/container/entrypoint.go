package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// mountedConfig is where the apache/kafka image looks for a properties file.
	mountedConfig = "/mnt/shared/config/server.properties"
	httpPort      = ":9080"
)

// These match an argument and a NAME=VALUE variable that may say how the node is reached.
var (
	addressFlag     = regexp.MustCompile(`^--(listen|advertise|join|config)|listeners=|controller\.|roles=`)
	addressVariable = regexp.MustCompile(`^(KAFKA|OTTLA)_\w*(LISTENERS|CONTROLLER_\w+|ROLES)=`)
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
	workDir, err := os.Getwd()
	if err != nil {
		return err
	}
	found := findMounts(os.DirFS("/"), workDir, args, os.Environ())
	command := ottlaCommand(args, os.Environ(), found)
	if command[1] == "serve" {
		dataLoss, err := checkForDataLoss(os.DirFS("/"), workDir, command, os.Environ())
		if err != nil {
			return err
		}
		for _, warning := range append(found.warnings, dataLoss...) {
			fmt.Fprintln(os.Stderr, "warning:", warning)
		}
	}
	return become(command)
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
	if slices.Contains(environ, "CHART_STOP_WHEN_SAFE=true") {
		command = append(command, "--stop-when-safe")
	}
	if found.data != "" {
		command = append(command, "--data", found.data)
	}
	switch {
	case found.config != "":
		command = append(command, "--config", found.config)
	case !slices.ContainsFunc(args, addressFlag.MatchString) && !slices.ContainsFunc(environ, addressVariable.MatchString):
		// The container's own address is not reachable from a Docker Desktop host, but a published port is.
		command = append(command, "--advertise", "localhost:9092")
	}
	return append(command, args...)
}

// signalNode sends SIGTERM to the container's first process. Kubernetes sends only one, and a node that waits for a
// safe stop gives up at the second.
func signalNode(args []string) error {
	if len(args) > 0 {
		return errors.New("takes no arguments: it sends SIGTERM to the node of this container")
	}
	return syscall.Kill(1, syscall.SIGTERM)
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
