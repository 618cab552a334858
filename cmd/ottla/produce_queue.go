package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/groupadmin"
	"ottla/protocol/config"
	"ottla/protocol/queueheader"
)

// scheduleFlags are the flags of produce that set the headers of queue features.
type scheduleFlags struct {
	delay, ttl time.Duration
	priority   int
}

func (f *scheduleFlags) flag(c *cobra.Command) {
	c.Flags().DurationVar(&f.delay, "delay", 0, "queues with delays deliver the records after this time, such as 30s")
	c.Flags().DurationVar(&f.ttl, "ttl", 0, "queues with TTLs give the records up after this time, such as 1h")
	c.Flags().IntVar(&f.priority, "priority", 0, "priority in queues with priorities, from 0 to 9; 9 goes first")
}

// headers returns the flags' headers as KEY=VALUE.
func (f *scheduleFlags) headers(c *cobra.Command) (headers []string, err error) {
	for _, d := range []struct {
		flag, header string
		value        time.Duration
	}{{"delay", queueheader.Delay, f.delay}, {"ttl", queueheader.TTL, f.ttl}} {
		if c.Flags().Changed(d.flag) {
			headers = append(headers, d.header+"="+milliseconds(d.value))
		}
	}
	switch {
	case c.Flags().Changed("ttl") && f.ttl <= f.delay:
		return nil, fmt.Errorf("invalid --ttl %v: the records would expire before they are due, after %v",
			f.ttl, f.delay)
	case f.priority < 0 || f.priority > queueheader.MaxPriority:
		return nil, fmt.Errorf("invalid --priority %d: use 0 to %d", f.priority, queueheader.MaxPriority)
	case c.Flags().Changed("priority"):
		headers = append(headers, queueheader.Priority+"="+strconv.Itoa(f.priority))
	}
	return headers, nil
}

// applySchedule adds the headers of --delay, --ttl and --priority. It refuses one that every queue of the
// topic would ignore.
func (f *produceFlags) applySchedule(c *cobra.Command, topic string) error {
	headers, err := f.schedule.headers(c)
	if err != nil {
		return usageErrorf(c, "%w", err)
	}
	if len(headers) == 0 {
		return nil
	}
	f.headers = append(f.headers, headers...)
	return f.to.use(c, func(cl *kgo.Client) error {
		ctx, cancel := context.WithTimeout(c.Context(), time.Second)
		defer cancel()
		queues, known := groupadmin.ConfigsOfQueues(ctx, cl, topic)
		for _, flag := range []string{"delay", "ttl", "priority"} {
			enabled := func(configs map[string]string) bool {
				return strings.EqualFold(configs["ottla.share."+flag+".enable"], "true")
			}
			if !known || !c.Flags().Changed(flag) || slices.ContainsFunc(queues, enabled) {
				continue
			}
			if slices.ContainsFunc(queues, config.IsQueue) {
				return fmt.Errorf("cannot produce with --%s: every queue of topic %s would ignore it; "+
					`first run "ottla queue create NAME --%[1]s"`, flag, topic)
			}
			fmt.Fprintf(c.ErrOrStderr(), "warning: --%s has no effect yet, because no queue of topic %s enables "+
				"it; see \"ottla queue create --%[1]s\"\n", flag, topic)
		}
		return nil
	})
}
