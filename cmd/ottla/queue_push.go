package main

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/endpoint"
	"ottla/protocol"
	"ottla/protocol/config"
)

// pushFlags are the flags of "queue create" for push that do more than set a config.
type pushFlags struct {
	off, rotate bool
	secretFile  string
	newSecret   string // that the command has made, and has to show
}

func (f *pushFlags) flag(c *cobra.Command) {
	c.Flags().BoolVar(&f.off, "no-push", false, "stop pushing; the queue keeps its records and its secret")
	c.Flags().BoolVar(&f.rotate, "push-rotate-secret", false, "replace the signing secret, and print the new one")
	c.Flags().StringVar(&f.secretFile, "push-secret-file", "",
		"read the signing secrets from `FILE`, or - for standard input (default: make one)")
	c.MarkFlagsMutuallyExclusive("push", "no-push")
	c.MarkFlagsMutuallyExclusive("push-rotate-secret", "push-secret-file")
}

// prepare adds a secret to spec if a flag asks for one, or if the queue begins to push and has none.
func (f *pushFlags) prepare(c *cobra.Command, cl *kgo.Client, spec groupadmin.QueueSpec) error {
	_, hasURL := spec.Configs[config.PushURL]
	dependent := []string{"push-concurrency", "push-timeout", "push-rotate-secret", "push-secret-file"}
	at := slices.IndexFunc(dependent, c.Flags().Changed)
	if !hasURL && at < 0 {
		return nil
	}
	stored, _, err := groupadmin.GroupConfigs(c.Context(), cl, spec.Name)
	if err != nil {
		return err
	}
	if config.LeftByDeletedQueue(stored) {
		plan, err := groupadmin.PlanQueue(c.Context(), cl, spec)
		if err != nil {
			return err
		}
		stored = admin.EditConfigs(stored, plan.Leftovers)
	}
	if !hasURL && stored[config.PushURL] == "" {
		warnf(c, "--%s has no effect without --push", dependent[at])
	}
	if c.Flags().Changed("push-secret-file") {
		if spec.Configs[config.PushSecret], err = readSecret(f.secretFile, c.InOrStdin()); err != nil {
			return fmt.Errorf("--push-secret-file: %w", err)
		}
	} else if f.rotate || hasURL && stored[config.PushSecret]+spec.Configs[config.PushSecret] == "" {
		f.newSecret = endpoint.NewSecret()
		spec.Configs[config.PushSecret] = f.newSecret
	} else if hasURL && spec.Configs[config.PushSecret] == "" { // an earlier run may have failed before it showed one
		fmt.Fprintln(c.ErrOrStderr(), "The queue keeps its signing secret; --push-rotate-secret makes a new one.")
	}
	return nil
}

// finish turns push off, or warns of a new URL to which the brokers will not push. It hides q's credentials.
func (f *pushFlags) finish(c *cobra.Command, cl *kgo.Client, q *groupadmin.CreatedQueue) error {
	u, _ := endpoint.ParseURL(q.Configs[config.PushURL]) // nil if none was given; the broker has checked any other
	for name := range q.Configs {
		if config.MayBeSecret(config.Group, name) {
			q.Configs[name] = config.Hidden
		}
	}
	q.PushSecret = f.newSecret
	if f.off {
		delete(q.Configs, config.PushURL)
		return groupadmin.SetGroupConfigs(c.Context(), cl, q.Name, map[string]*string{config.PushURL: nil})
	}
	if u == nil {
		return nil
	}
	if refusal, err := groupadmin.PushRefusal(c.Context(), cl, q, endpoint.Origin(u)); err != nil {
		q.Warnings = append(q.Warnings, "cannot check that the brokers will push: "+err.Error())
	} else if refusal != "" {
		q.Warnings = append(q.Warnings, "nothing is pushed, and the records wait: "+protocol.Printable(refusal))
	}
	return nil
}
