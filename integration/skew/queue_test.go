//go:build skew

package skew

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"
)

// firstWithQueues is the first release that has share groups and queues.
const firstWithQueues = "3d1223e"

// pipe runs a command of a build against the node with the given input, and returns the words that it prints.
func (n *node) pipe(b build, input string, args ...string) []string {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	var complaints strings.Builder
	c := exec.CommandContext(ctx, b.binary, append(args, "--brokers", n.Address)...)
	c.Stdin, c.Stderr = strings.NewReader(input), &complaints
	out, err := c.Output()
	if err != nil {
		n.t.Fatalf("ottla %v of %s: %v\n%s%s", args, b.name, err, out, &complaints)
	}
	return strings.Fields(string(out))
}

// Each build in turn creates a queue, and then accepts one job and rejects one in every queue so far.
// No job is skipped or delivered again, and each rejected one becomes a dead letter.
func TestQueuesSurviveAnUpgradeAndARollback(t *testing.T) {
	old := past(t, firstWithQueues)
	now := present(t, old)
	n := newNode(t)
	builds := []build{old, now, old, now}
	taken, rejected := map[string]int{}, map[string][]string{}
	for round, b := range builds {
		n.start(b)
		name := fmt.Sprint("q", round)
		n.pipe(b, "", "queue", "create", name, "--partitions", "1")
		for job := range 2 * len(builds) {
			// One batch for each job: a plain queue of the earlier release delivers whole batches.
			n.pipe(b, fmt.Sprintln(job), "produce", name)
		}
		taken[name] = 0
		for name := range taken {
			for _, ack := range []string{"accept", "reject"} {
				want := []string{fmt.Sprint(taken[name])}
				got := n.pipe(b, "", "consume", name, "--share", "--count", "1", "--ack", ack)
				if !slices.Equal(got, want) {
					t.Fatalf("round %d: %s delivers %v, want %v", round, name, got, want)
				}
				taken[name]++
				if ack == "reject" {
					rejected[name] = append(rejected[name], want...)
				}
			}
			await(t, "the dead letters of "+name+" are written", func() bool {
				// A restart may repeat the last letter.
				letters := slices.Compact(n.pipe(b, "", "consume", "dlq."+name, "-e"))
				return slices.Equal(letters, rejected[name])
			})
		}
		n.stop()
	}
}
