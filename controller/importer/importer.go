// Package importer makes a data directory out of the log directories of a stopped Apache Kafka node.
// It is the implementation of ottla.Import, which documents the options and the report.
//
// An import has two phases. The first only reads: it finds the replicas (source.go, replicas.go),
// scans their batch headers (scan.go), decides the listeners, configs and ACLs (listeners.go,
// configs.go, security.go), and collects what would be lost or left behind (replicas.go, groups.go,
// retention.go). A loss ends the import there, unless the caller forces it.
//
// The second phase writes the new directory (target.go, copy.go), converts messages of format v0 and v1
// (legacy.go), and bootstraps its metadata quorum (quorum.go).
package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"ottla/controller/kraft"
	"ottla/controller/record"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
)

// Options has the fields of ottla.ImportOptions.
type Options struct {
	From       []string
	Data       string
	Link       bool
	Unclean    bool
	Logger     *slog.Logger
	Properties map[string]string
	Force      bool
}

// Report has the fields of ottla.Imported.
type Report struct {
	ClusterID          string
	NodeID             protocol.BrokerID
	Topics, Partitions int
	Bytes              int64
	Ignored            []string
	NotImported        map[string]int
	Missing            []string
	Warnings           []string
	Defaults           map[string]string
	Properties         map[string]string
	Secured            bool
	Access             map[string]int
	ConfigFile         string
	Listen             string
}

// job is an import under way.
type job struct {
	Options
	quorumDir string // its name within Data
	fs        vfs.OS

	meta     checkpoint.Meta
	state    *kraft.State
	dirs     []*logDir
	crashed  bool       // a log directory has no clean-shutdown marker
	replicas []*replica // one for each partition of the cluster, by topic and number
	configs  map[kraft.Resource]map[string]string
	access   []*record.Record // ACLs, credentials, tokens and quotas
	// fileSettings are the contents of report.ConfigFile; nil if there is no such file.
	fileSettings      map[string]string
	createdConfigFile bool

	refusals []string // the losses that the options do not accept
	report   Report
}

// Run imports. quorumDir is the name of the directory within o.Data in which a node keeps the state
// of its metadata quorum.
func Run(ctx context.Context, o Options, quorumDir string) (*Report, error) {
	o.Logger = cmp.Or(o.Logger, slog.Default())
	j := &job{Options: o, quorumDir: quorumDir}
	j.report.Properties = map[string]string{}
	err := runSteps(ctx, j.readSource, j.checkTarget, j.chooseListeners, j.chooseConfigs, j.chooseAccess,
		j.findReplicas, j.checkReplicas, j.refuseLosses, j.checkGroups, j.checkRetention, j.write)
	if err != nil {
		return nil, err
	}
	return &j.report, nil
}

func runSteps(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// lose records something that Kafka had and the new cluster would lack.
func (j *job) lose(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if j.Force {
		j.report.Missing = append(j.report.Missing, text)
	} else {
		j.refusals = append(j.refusals, text)
	}
}

// ignore records something that is left out, and whose absence loses neither data nor protection.
func (j *job) ignore(format string, args ...any) {
	j.report.Ignored = append(j.report.Ignored, fmt.Sprintf(format, args...))
}

func (j *job) warn(format string, args ...any) {
	j.report.Warnings = append(j.report.Warnings, fmt.Sprintf(format, args...))
}

func (j *job) refuseLosses(context.Context) error {
	if len(j.refusals) == 0 {
		return nil
	}
	return errors.New("the import would lose data, so nothing was written; --force accepts these losses:\n  " +
		strings.Join(j.refusals, "\n  "))
}
