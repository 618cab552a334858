package main

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
)

const retryInterval = 250 * time.Millisecond

// session is one call of one of Kafka's scripts, which ottla's commands carry out.
type session struct {
	brokers, config string
	out             io.Writer
	ottla           func(args ...string) ([]byte, error)
}

func newSession() *session { return &session{out: os.Stdout, ottla: runOttla} }

func runOttla(args ...string) ([]byte, error) {
	output, err := exec.Command("ottla", args...).Output()
	if failed := (*exec.ExitError)(nil); errors.As(err, &failed) && len(failed.Stderr) > 0 {
		return nil, errors.New(string(bytes.TrimSpace(failed.Stderr)))
	}
	return output, err
}

// run runs a command of ottla. Unless result is nil, it decodes the command's JSON output into it.
func (s *session) run(result any, args ...string) error {
	args = append(args, "--brokers", s.brokers)
	if s.config != "" {
		args = append(args, "--command-config", s.config)
	}
	if result == nil {
		_, err := s.ottla(args...)
		return err
	}
	output, err := s.ottla(append(args, "--output", "json")...)
	if err != nil {
		return err
	}
	return json.Unmarshal(output, result)
}

// script declares the flags of one of Kafka's scripts, and returns what runs once they are parsed.
type script func(flags *pflag.FlagSet) func(*session) error

func kafkaScript(declare script) func(args []string) error {
	return func(args []string) error { return newSession().call(declare, args) }
}

// listenerPrefix matches the PLAINTEXT:// that Kafka's clients allow in front of a bootstrap address.
var listenerPrefix = regexp.MustCompile(`[\w-]+://`)

func (s *session) call(declare script, args []string) error {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.StringVarP(&s.brokers, "bootstrap-server", "b", "", "")
	flags.StringVarP(&s.config, "command-config", "c", "", "")
	run := declare(flags)
	if err := flags.Parse(args); err != nil {
		return unsupported(err.Error())
	}
	if s.brokers = listenerPrefix.ReplaceAllString(s.brokers, ""); s.brokers == "" {
		return unsupported("--bootstrap-server is required")
	}
	return run(s)
}

var errUnsupported = errors.New("this image has only the forms that health checks and set-up jobs use, " +
	"so run `ottla --help`, or the script of the apache/kafka image")

func unsupported(why string) error { return fmt.Errorf("%s; %w", why, errUnsupported) }

// cluster is the output of `ottla cluster describe`.
type cluster struct {
	ID    string
	Nodes []struct {
		ID             int
		Roles, Address string
		Rack           *string
		Fenced         bool
	}
	Quorum *struct {
		Leader, Epoch int
		HighWatermark int64 `json:"high_watermark"`
		Voters        []struct{ ID int }
	}
}

func (s *session) describeCluster() (c cluster, err error) {
	err = s.run(&c, "cluster", "describe")
	return c, err
}

// liveBrokers returns the line with which kafka-broker-api-versions.sh begins each broker that serves clients.
func (s *session) liveBrokers() (lines []string, err error) {
	c, err := s.describeCluster()
	for _, n := range c.Nodes {
		if n.Fenced || !strings.Contains(n.Roles, "broker") {
			continue
		}
		rack := "null"
		if n.Rack != nil {
			rack = *n.Rack
		}
		lines = append(lines, fmt.Sprintf("%s (id: %d rack: %s isFenced: false)", n.Address, n.ID, rack))
	}
	return lines, err
}

func apiVersionsCommand(*pflag.FlagSet) func(*session) error {
	return func(s *session) error {
		brokers, err := s.liveBrokers()
		if err == nil && len(brokers) == 0 {
			return errors.New("no broker is in service")
		}
		for _, line := range brokers {
			fmt.Fprintf(s.out, "%s -> (\n\tApiVersions are not listed by this image\n)\n", line)
		}
		return err
	}
}

func clusterCommand(flags *pflag.FlagSet) func(*session) error {
	return func(s *session) error {
		if flags.Arg(0) != "cluster-id" {
			return unsupported("expected cluster-id")
		}
		c, err := s.describeCluster()
		if err == nil {
			fmt.Fprintln(s.out, "Cluster ID:", c.ID)
		}
		return err
	}
}

func quorumCommand(flags *pflag.FlagSet) func(*session) error {
	status := flags.Bool("status", false, "")
	return func(s *session) error {
		if flags.Arg(0) != "describe" || !*status {
			return unsupported("expected describe --status")
		}
		c, err := s.describeCluster()
		if err != nil {
			return err
		}
		q := c.Quorum
		if q == nil || q.Leader < 0 {
			return errors.New("the metadata quorum has no leader; `ottla cluster health` has details")
		}
		var voters []int
		for _, v := range q.Voters {
			voters = append(voters, v.ID)
		}
		_, err = fmt.Fprintf(s.out, "ClusterId:              %s\nLeaderId:               %d\n"+
			"LeaderEpoch:            %d\nHighWatermark:          %d\nCurrentVoters:          [%s]\n",
			c.ID, q.Leader, q.Epoch, q.HighWatermark, joinIDs(voters))
		return err
	}
}

func joinIDs(ids []int) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ",")
}

// cub is Confluent's `cub kafka-ready -b ADDRESS BROKERS SECONDS`, which waits for that many brokers.
func cub(args []string) error { return newSession().call(kafkaReadyCommand, args) }

func kafkaReadyCommand(flags *pflag.FlagSet) func(*session) error {
	return func(s *session) error {
		want, countErr := strconv.Atoi(flags.Arg(1))
		limit, limitErr := parseSeconds(flags.Arg(2))
		if flags.Arg(0) != "kafka-ready" || countErr != nil || limitErr != nil {
			return unsupported("expected kafka-ready -b ADDRESS BROKERS SECONDS")
		}
		return retryFor(limit, func() error {
			brokers, err := s.liveBrokers()
			if err == nil && len(brokers) < want {
				err = fmt.Errorf("expected %d brokers, but found only %d", want, len(brokers))
			}
			return err
		})
	}
}

// retryFor calls f until it succeeds or the time is up, and returns its last error.
func retryFor(limit time.Duration, f func() error) error {
	deadline := time.Now().Add(limit)
	for {
		if err := f(); err == nil || !time.Now().Before(deadline) {
			return err
		}
		time.Sleep(retryInterval)
	}
}

// storage stands in for kafka-storage.sh, which start-up scripts call before they start Kafka.
func storage(args []string) error {
	switch {
	case slices.Equal(args, []string{"random-uuid"}):
		id := make([]byte, 16)
		rand.Read(id)
		id[0] &= 0x7f // so that the text does not begin with a dash
		_, err := fmt.Println(base64.RawURLEncoding.EncodeToString(id))
		return err
	case len(args) == 0 || args[0] != "format":
		return unsupported("expected random-uuid or format")
	case slices.ContainsFunc(args, func(arg string) bool { return arg == "-S" || strings.HasPrefix(arg, "--add-scram") }):
		return unsupported("cannot add users: put the values of --add-scram into OTTLA_SCRAM_INITIAL_USERS")
	}
	_, err := fmt.Println("nothing to format: a node formats its directories itself, with the id in CLUSTER_ID")
	return err
}

// zookeeper is for Testcontainers' modules that start ZooKeeper in the broker's container. Node's module waits until
// ZooKeeper's port is open, and never uses it.
func zookeeper([]string) error {
	fmt.Println("ottla does not use ZooKeeper: port 2181 only accepts connections and closes them")
	listener, err := net.Listen("tcp", ":2181")
	for err == nil {
		var conn net.Conn
		if conn, err = listener.Accept(); err == nil {
			err = conn.Close()
		}
	}
	return err
}
