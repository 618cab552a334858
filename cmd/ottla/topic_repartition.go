package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/meta/partitioner"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
)

const partitionerHelp = `  java        Java, franz-go, kafka-python, KafkaJS and ottla's own producers (murmur2)
  librdkafka  librdkafka, kcat and Confluent's clients for Python, Go and .NET (CRC-32)
  sarama      sarama, and kafka-go's Hash balancer (FNV-1a)`

type repartitionCommand struct {
	partitions                   int
	partitioner                  string
	finish, cancel, allowRepeats bool

	c     *cobra.Command
	cl    *kgo.Client
	topic string
}

func newTopicRepartition(to *connection) *cobra.Command {
	var r repartitionCommand
	c := &cobra.Command{
		Use:   "repartition NAME",
		Short: "Give a topic more or fewer partitions, and keep each key's order",
		Long: `Give a topic more or fewer partitions, and keep each key's order. The brokers copy the topic while
its clients run. Then you stop the producers, and the copy takes the name. Groups and queues go on
where they were, and the old topic goes to the trash.

On a terminal the command asks when the producers are stopped. Otherwise it ends when the copy is
ready, and a second call with --finish swaps it in. The copy follows the topic for up to a day.

--partitioner names how the producers place keys. The brokers check it against every record,
which proves nothing if the topic has only one partition:
` + partitionerHelp,
		Example: `  ottla topic repartition orders --partitions 12 --partitioner java
  ottla topic repartition orders --finish`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeTopics,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			r.c, r.cl, r.topic = c, cl, args[0]
			return r.run()
		}),
	}
	flags := c.Flags()
	flags.IntVarP(&r.partitions, "partitions", "p", 0, "the new `NUMBER` of partitions")
	flags.StringVar(&r.partitioner, "partitioner", "", "the producers' partitioner `NAME`: java, librdkafka or sarama")
	flags.BoolVar(&r.finish, "finish", false, "the producers are stopped: swap the copy in")
	flags.BoolVar(&r.allowRepeats, "allow-repeats", false,
		"swap also if groups or queues have not caught up; they skip nothing, but get some records again")
	flags.BoolVar(&r.cancel, "cancel", false, "delete the copy, and leave the topic as it is")
	for _, other := range []string{"partitions", "partitioner", "finish", "allow-repeats"} {
		c.MarkFlagsMutuallyExclusive("cancel", other)
	}
	return withYes(c)
}

// request returns what the flags ask for, but for --finish.
func (r *repartitionCommand) request() (req topicrestore.RepartitionRequest, err error) {
	req = topicrestore.RepartitionRequest{Partitions: r.partitions, Cancel: r.cancel}
	begins := r.c.Flag("partitions").Changed || r.partitioner != ""
	switch {
	case !begins && (r.finish || r.cancel):
		return req, nil
	case r.partitions < 1:
		return req, usageErrorf(r.c, "name the new number of partitions with --partitions")
	case r.partitioner == "":
		return req, usageErrorf(r.c, "name the producers' partitioner with --partitioner, so that each key's records "+
			"go where its next one will:\n%s", partitionerHelp)
	}
	req.Partitioner, err = partitioner.Parse(r.partitioner)
	return req, err
}

func (r *repartitionCommand) run() error {
	ctx, out := r.c.Context(), r.c.OutOrStdout()
	req, err := r.request()
	if err != nil {
		return err
	}
	job, err := trashadmin.AskRepartition(ctx, r.cl, r.topic, req)
	if err != nil {
		return err
	}
	if r.cancel {
		fmt.Fprintf(out, "cancelled the repartition of topic %s\n", r.topic)
		return nil
	}
	state, err := r.await(job, func(state *topicrestore.Repartition) bool { return state.Ready })
	if err == nil && state != nil { // otherwise another command has finished it
		if !r.finish && (!leadsTerminal(r.c) || hasOwnTerminal()) {
			fmt.Fprintf(out, "The copy of topic %s is ready, and follows it. %s Then run\n  %s\n", r.topic, stopAdvice,
				r.command("repartition", "--finish"))
			return nil
		}
		err = r.swapIn(job)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "Topic %s has %s. Start the producers again.\n", r.topic,
		count(int64(job.Partitions), "partition"))
	printNotes(r.c,
		"Restart franz-go consumers, which fail with UNKNOWN_TOPIC_ID. Java and librdkafka consumers "+
			"go on by themselves.",
		"The old topic is in the trash. To get it back, without the records that were written since, run:\n"+
			r.command("restore", "--replace", "--id="+job.Source.String()))
	return nil
}

const stopAdvice = "Stop its producers: end their processes. Also stop consumers that are no members of a group, " +
	"such as Flink and Spark."

// command returns a command for the same topic and cluster.
func (r *repartitionCommand) command(verb string, flags ...string) string {
	return "ottla topic " + verb + " " + admin.ShellName(r.topic, append(flags, connectionFlags(r.c)...)...)
}

// await returns the first state for which done holds, or nil once the copy has the name.
func (r *repartitionCommand) await(
	job trashadmin.Repartition, done func(*topicrestore.Repartition) bool,
) (*topicrestore.Repartition, error) {
	ctx, show := r.c.Context(), watchRestore(r.c)
	state, err := job.Await(ctx, r.cl, func(state *topicrestore.Repartition, problem string) bool {
		switch {
		case problem != "":
			show("waiting: " + problem)
		case !state.Ready:
			show(fmt.Sprintf("copying: %d %%", state.Percent))
		default:
			show("waiting for the groups to commit and rejoin")
		}
		return state == nil || !done(state)
	})
	if err != nil && ctx.Err() != nil {
		return nil, interrupted(ctx, fmt.Sprintf("the repartition goes on. Repeat the command, or end it with `%s`",
			r.command("repartition", "--cancel")))
	}
	return state, err
}

// swapIn has the copy take the name. Without --finish it asks the operator first.
func (r *repartitionCommand) swapIn(job trashadmin.Repartition) error {
	ctx := r.c.Context()
	remains := fmt.Errorf("the topic is unchanged, and the copy still follows it. Try again with `%s`, or end it with "+
		"--cancel", r.command("repartition", "--finish"))
	if err := groupadmin.CheckNoDeadLetters(ctx, r.cl, r.topic); err != nil {
		return errors.Join(err, remains)
	}
	risks := trashadmin.Warnings(trashadmin.Foresee(ctx, r.cl, trash.Request{Deleting: []string{r.topic}}))
	if err := confirmLoss(r.c, risks...); err != nil {
		return errors.Join(err, remains)
	}
	if !r.finish {
		question := "The copy is ready. " + stopAdvice + "\nType yes when they are stopped: "
		if askForYes(r.c, r.c.ErrOrStderr(), question) != nil {
			return remains
		}
		if err := groupadmin.CheckNoDeadLetters(ctx, r.cl, r.topic); err != nil { // the queues have gone on meanwhile
			return errors.Join(err, remains)
		}
	}
	finish := topicrestore.RepartitionRequest{Finish: &topicrestore.Finish{AllowRepeats: r.allowRepeats}}
	if asked, err := trashadmin.AskRepartition(ctx, r.cl, r.topic, finish); err != nil || asked != job {
		return cmp.Or(err, errors.New("another repartition has taken the place of this one, and is being finished"))
	}
	state, err := r.await(job, func(state *topicrestore.Repartition) bool { return state.Refusal != nil })
	if state == nil {
		return err
	}
	reason := state.Refusal.Reason
	if behind := state.Refusal.Behind; len(behind) > 0 {
		reason += fmt.Sprintf(" They include: %s. Let them catch up and commit, stop and delete those that are "+
			"unused, or add --allow-repeats.", strings.Trim(fmt.Sprintf("%q", behind), "[]"))
	}
	return errors.Join(errors.New("cannot swap the copy in: "+reason), remains)
}
