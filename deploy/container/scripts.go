package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"

	"github.com/spf13/pflag"
)

// translation is the ottla command that stands for a call of one of Kafka's scripts.
type translation struct {
	args []string
	// listsTopics prints only the names of the command's JSON output, one on each line, as kafka-topics.sh does.
	listsTopics bool
	// tolerated is an error code that counts as success.
	tolerated string
}

// translator declares a script's flags, and returns a function that is called once they are parsed.
type translator func(flags *pflag.FlagSet) func() (translation, error)

func kafkaScript(t translator) func(args []string) error {
	return func(args []string) error {
		command, err := translate(t, args)
		if err != nil {
			return fmt.Errorf("%w; this image has only the forms that health checks and set-up jobs use, "+
				"so run `ottla --help`, or the script of the apache/kafka image", err)
		}
		return command.run()
	}
}

func translate(t translator, args []string) (translation, error) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	brokers := flags.StringP("bootstrap-server", "b", "", "")
	config := flags.String("command-config", "", "")
	finish := t(flags)
	if err := flags.Parse(args); err != nil {
		return translation{}, err
	}
	if *brokers == "" {
		return translation{}, errors.New("--bootstrap-server is required")
	}
	command, err := finish()
	command.args = append(command.args, "--brokers", *brokers)
	if *config != "" {
		command.args = append(command.args, "--command-config", *config)
	}
	return command, err
}

func apiVersionsCommand(*pflag.FlagSet) func() (translation, error) {
	return func() (translation, error) { return translation{args: []string{"cluster", "describe"}}, nil }
}

func clusterCommand(flags *pflag.FlagSet) func() (translation, error) {
	return func() (translation, error) {
		if flags.Arg(0) != "cluster-id" {
			return translation{}, errors.New("expected cluster-id")
		}
		return apiVersionsCommand(flags)()
	}
}

func topicsCommand(flags *pflag.FlagSet) func() (translation, error) {
	list, describe := flags.Bool("list", false, ""), flags.Bool("describe", false, "")
	create := flags.Bool("create", false, "")
	topic, ifNotExists := flags.String("topic", "", ""), flags.Bool("if-not-exists", false, "")
	partitions, replicas := flags.String("partitions", "-1", ""), flags.String("replication-factor", "-1", "")
	configs := flags.StringArray("config", nil, "")
	return func() (translation, error) {
		switch {
		case (*list || *describe) && *topic == "":
			return translation{args: []string{"topic", "list", "--internal", "--output", "json"}, listsTopics: true}, nil
		case *describe:
			return translation{args: []string{"topic", "describe", *topic}}, nil
		case !*create || *topic == "":
			return translation{}, errors.New("expected --list, --describe, or --create with --topic")
		}
		command := translation{args: []string{
			"topic", "create", *topic, "--partitions=" + *partitions, "--replication-factor=" + *replicas,
		}}
		for _, config := range *configs {
			command.args = append(command.args, "--config", config)
		}
		if *ifNotExists {
			command.tolerated = "TOPIC_ALREADY_EXISTS"
		}
		return command, nil
	}
}

func (t translation) run() error {
	if !t.listsTopics && t.tolerated == "" {
		return become(slices.Concat([]string{"ottla"}, t.args))
	}
	output, err := exec.Command("ottla", t.args...).Output()
	if failed := (*exec.ExitError)(nil); errors.As(err, &failed) {
		if t.tolerated != "" && bytes.Contains(failed.Stderr, []byte(t.tolerated)) {
			return nil
		}
		return fmt.Errorf("%s", bytes.TrimSpace(failed.Stderr))
	}
	if err != nil {
		return err
	}
	if !t.listsTopics {
		_, err = os.Stdout.Write(output)
		return err
	}
	var topics []struct {
		Name string `json:"name"`
	}
	if err := json.Unmarshal(output, &topics); err != nil {
		return err
	}
	for _, row := range topics {
		fmt.Println(row.Name)
	}
	return nil
}
