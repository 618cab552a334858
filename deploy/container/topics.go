package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
)

// adminTimeout is Kafka's default.api.timeout.ms. Set-up jobs rely on kafka-topics.sh to wait that long for a broker.
const adminTimeout = time.Minute

// topicFlags are the flags of kafka-topics.sh.
type topicFlags struct {
	topic, partitions, replicas            string
	configs                                []string
	ifExists, ifNotExists, excludeInternal bool
}

func topicsCommand(flags *pflag.FlagSet) func(*session) error {
	var f topicFlags
	actions := map[string]func(*session) error{
		"list": f.list, "describe": f.describe, "create": f.create, "delete": f.delete,
	}
	for name := range actions {
		flags.Bool(name, false, "")
	}
	flags.Func("topic", "", func(topic string) error {
		if f.topic != "" {
			return errors.New("it can be given only once")
		}
		f.topic = topic
		return nil
	})
	flags.StringVar(&f.partitions, "partitions", "-1", "")
	flags.StringVar(&f.replicas, "replication-factor", "-1", "")
	flags.StringArrayVar(&f.configs, "config", nil, "")
	flags.BoolVar(&f.ifExists, "if-exists", false, "")
	flags.BoolVar(&f.ifNotExists, "if-not-exists", false, "")
	flags.BoolVar(&f.excludeInternal, "exclude-internal", false, "")
	return func(s *session) error {
		var chosen []string
		for name := range actions {
			if flags.Changed(name) {
				chosen = append(chosen, name)
			}
		}
		if len(chosen) != 1 || f.topic == "" && (chosen[0] == "create" || chosen[0] == "delete") {
			return unsupported("expected --list, --describe, or --create or --delete with --topic")
		}
		return actions[chosen[0]](s)
	}
}

// topicRow is a row of `ottla topic list`.
type topicRow struct {
	Name       string
	Partitions int
	Replicas   int `json:"replication_factor"`
}

// all waits for a broker and returns its topics.
func (f *topicFlags) all(s *session) (topics []topicRow, err error) {
	args := []string{"topic", "list", fmt.Sprint("--internal=", !f.excludeInternal)}
	err = retryFor(adminTimeout, func() error { return s.run(&topics, args...) })
	return topics, err
}

// matching returns the topics that --topic selects. As in Kafka, it is a regular expression, and a comma means "or".
func (f *topicFlags) matching(s *session, mustExist bool) ([]topicRow, error) {
	pattern, err := regexp.Compile("^(?:" + strings.ReplaceAll(f.topic, ",", "|") + ")$")
	if err != nil {
		return nil, fmt.Errorf("invalid --topic: %w", err)
	}
	topics, err := f.all(s)
	if err != nil || f.topic == "" {
		return topics, err
	}
	topics = slices.DeleteFunc(topics, func(t topicRow) bool { return !pattern.MatchString(t.Name) })
	if len(topics) == 0 && mustExist {
		return nil, fmt.Errorf("topic %q does not exist", f.topic)
	}
	return topics, nil
}

func (f *topicFlags) list(s *session) error {
	topics, err := f.matching(s, false)
	for _, t := range topics {
		fmt.Fprintln(s.out, t.Name)
	}
	return err
}

func (f *topicFlags) describe(s *session) error {
	topics, err := f.matching(s, !f.ifExists)
	for _, t := range topics {
		var partitions []struct {
			Partition     int
			Leader        *int
			Replicas, ISR []int
		}
		if err := s.run(&partitions, "topic", "describe", t.Name); err != nil {
			return err
		}
		fmt.Fprintf(s.out, "Topic: %s\tPartitionCount: %d\tReplicationFactor: %d\n", t.Name, t.Partitions, t.Replicas)
		for _, p := range partitions {
			leader := "none"
			if p.Leader != nil && *p.Leader >= 0 {
				leader = fmt.Sprint(*p.Leader)
			}
			fmt.Fprintf(s.out, "\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s\n",
				t.Name, p.Partition, leader, joinIDs(p.Replicas), joinIDs(p.ISR))
		}
	}
	return err
}

func (f *topicFlags) create(s *session) error {
	if _, err := f.all(s); err != nil {
		return err
	}
	args := []string{"topic", "create", f.topic, "--partitions=" + f.partitions, "--replication-factor=" + f.replicas}
	for _, config := range f.configs {
		args = append(args, "--config", config)
	}
	err := s.run(nil, args...)
	switch {
	case err == nil:
		fmt.Fprintf(s.out, "Created topic %s.\n", f.topic)
	case f.ifNotExists && strings.Contains(err.Error(), "TOPIC_ALREADY_EXISTS"):
		return nil
	}
	return err
}

func (f *topicFlags) delete(s *session) error {
	topics, err := f.matching(s, !f.ifExists)
	for _, t := range topics {
		if err := s.run(nil, "topic", "delete", t.Name); err != nil {
			return err
		}
	}
	return err
}
