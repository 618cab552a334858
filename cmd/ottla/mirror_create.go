package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/mirroradmin"
	"ottla/internal/base/phrase"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/source"
	"ottla/protocol"
)

// mirrorFlags are the flags of "mirror create" and "mirror alter".
type mirrorFlags struct {
	from     []string
	file     string
	settings state.Settings
	dryRun   bool
	out      output
}

func (f *mirrorFlags) flag(c *cobra.Command) {
	flags, s := c.Flags(), &f.settings
	flags.StringSliceVar(&f.from, "from", nil,
		"the source's brokers, as `HOST:PORT[,...]` (default: bootstrap.servers of --from-config)")
	flags.StringVar(&f.file, "from-config", "", "Kafka client properties `FILE` with TLS and the login for the source")
	flags.StringVar(&s.Topics, "topics", "", "copy the topics whose whole name matches `REGEX`; empty means all")
	flags.StringVar(&s.ExcludeTopics, "exclude-topics", "", "leave out the topics whose whole name matches `REGEX`")
	flags.StringVar(&s.Groups, "groups", "",
		"copy the offsets of the groups whose whole name matches `REGEX`; empty means all")
	flags.BoolVar(&s.SkipACLs, "skip-acls", false, "do not copy ACLs")
	flags.Var((*byteRate)(&s.BytesPerSecond), "throttle",
		"`BYTES` per second that each broker copies while it catches up, such as 50MB; 0 means no fixed limit")
	flags.BoolVar(&f.dryRun, "dry-run", false, "list what would be copied and what is in the way, and change nothing")
	f.out.flag(c)
}

// source reads --from and --from-config. The result has no brokers if neither names any.
func (f *mirrorFlags) source() (*state.Source, error) {
	s := &state.Source{Brokers: splitAddresses(strings.Join(f.from, ","))}
	if f.file == "" {
		return s, nil
	}
	properties, err := readPropertiesFile(f.file)
	if err == nil {
		s.Properties, err = source.Portable(properties)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot use --from-config %s: %w", f.file, err)
	}
	if len(s.Brokers) == 0 {
		s.Brokers = splitAddresses(properties["bootstrap.servers"])
	}
	return s, nil
}

// splitAddresses reads a list as Kafka's clients read bootstrap.servers, which ignore a prefix such as SSL://.
func splitAddresses(list string) []string {
	addresses := strings.FieldsFunc(list, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
	for i, address := range addresses {
		if _, rest, found := strings.Cut(address, "://"); found {
			addresses[i] = rest
		}
	}
	return addresses
}

// applyTo returns s with the settings whose flags were given.
func (f *mirrorFlags) applyTo(c *cobra.Command, s state.Settings) *state.Settings {
	given := c.Flags().Changed
	if given("topics") {
		s.Topics = f.settings.Topics
	}
	if given("exclude-topics") {
		s.ExcludeTopics = f.settings.ExcludeTopics
	}
	if given("groups") {
		s.Groups = f.settings.Groups
	}
	if given("skip-acls") {
		s.SkipACLs = f.settings.SkipACLs
	}
	if given("throttle") {
		s.BytesPerSecond = f.settings.BytesPerSecond
	}
	return &s
}

func (f *mirrorFlags) send(c *cobra.Command, cl *kgo.Client, r api.Request) error {
	r.DryRun = f.dryRun
	return changeMirror(c, cl, &f.out, r, func(resp api.Response) string { return formatPlan(r, resp) })
}

func newMirrorCreate(to *connection) *cobra.Command {
	var f mirrorFlags
	c := &cobra.Command{
		Use:   "create NAME",
		Short: "Begin to copy topics, group offsets and ACLs from another cluster",
		Long: `Check the source, and begin to copy it. The topics can be read here, and refuse producers until
"ottla mirror forward" or "ottla mirror promote". Internal topics are not copied.

The brokers connect to the source, not this command. It reads --from-config and the key stores that
the file names, and the cluster stores the login as a secret.

If anything is in the way, such as a missing permission or a topic that exists here, the command
lists all of it, changes nothing and exits with 1. So does a dry run.`,
		Example: `  ottla mirror create old --from 127.0.0.1:19092 --dry-run
  ottla mirror create old --from-config client.properties --topics 'orders.*' --throttle 50MB`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: to.withMirrorClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			from, err := f.source()
			if err != nil {
				return err
			}
			if len(from.Brokers) == 0 {
				return usageErrorf(c, "missing the source: give --from, or a --from-config with bootstrap.servers")
			}
			return f.send(c, cl,
				api.Request{Op: api.Create, Mirror: args[0], ID: protocol.NewID(), Source: from, Settings: &f.settings})
		}),
	}
	f.flag(c)
	return c
}

func newMirrorAlter(to *connection) *cobra.Command {
	var f mirrorFlags
	c := &cobra.Command{
		Use:   "alter NAME",
		Short: "Change a mirror's login, addresses, patterns or throttle",
		Long: `Change the settings whose flags are given, after the checks of "ottla mirror create". The source
must remain the same cluster. A topic that the patterns no longer match is still copied.

--from-config replaces all TLS and login settings, and the addresses if it has bootstrap.servers.
The stored login is never sent to the addresses of --from, so give --from-config with it.`,
		Example: `  ottla mirror alter old --throttle 200MB
  ottla mirror alter old --from-config new-password.properties
  ottla mirror alter old --exclude-topics '' --skip-acls=false`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeMirrors,
		RunE:              to.withMirrorClient(f.alter),
	}
	f.flag(c)
	return c
}

func (f *mirrorFlags) alter(c *cobra.Command, cl *kgo.Client, args []string) error {
	name := args[0]
	from, err := f.source()
	if err != nil {
		return err
	}
	newSource := len(from.Brokers) > 0 || f.file != ""
	settings := []string{"topics", "exclude-topics", "groups", "skip-acls", "throttle"}
	newSettings := slices.ContainsFunc(settings, c.Flags().Changed)
	if !newSource && !newSettings {
		return usageErrorf(c, "nothing to change: give one of --from, --from-config, --%s", strings.Join(settings, ", --"))
	}
	current, err := mirroradmin.DescribeMirror(c.Context(), cl, api.Request{Mirror: name})
	if err != nil {
		return err
	}
	r := api.Request{Op: api.Alter, Mirror: name}
	if newSettings {
		r.Settings = f.applyTo(c, current.Settings)
	}
	if newSource {
		r.Source = from
		if len(from.Brokers) == 0 {
			from.Brokers = current.Source
		} else if f.file == "" {
			warnf(c, "--from without --from-config connects without TLS or a login")
		}
	}
	return f.send(c, cl, r)
}

// byteRate is a flag's number of bytes per second, written as 1000000, 50MB or 1.5GiB/s.
type byteRate int64

func (r *byteRate) String() string { return strconv.FormatInt(int64(*r), 10) }
func (r *byteRate) Type() string   { return "bytes" }

func (r *byteRate) Set(text string) error {
	n, err := phrase.ParseSize(text)
	if err == nil {
		*r = byteRate(n)
	}
	return err
}
