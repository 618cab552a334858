package apply

import (
	"bytes"
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.yaml.in/yaml/v3"

	"ottla/internal/admin"
	"ottla/internal/admin/accessadmin"
	"ottla/internal/base/local"
	"ottla/internal/base/retry"
	"ottla/internal/registry/api"
)

// Startup applies a file through a node that has just started. It never prunes, and never loses records.
type Startup struct {
	File    *File
	Admin   local.Admin
	Brokers int // that must be up before a topic is created
	Logger  *slog.Logger
}

var errFewBrokers = errors.New("too few brokers are up")

// Run tries until the file is applied or refused, and logs the outcome. It calls stalled whenever it waits for
// brokers that may in turn be waiting for this node.
func (s Startup) Run(ctx context.Context, stalled func()) {
	// A refusal may only mean that another node has just made the same change.
	const maxRefusals = 3
	logger := s.Logger.With("file", s.File.name)
	var reported string
	for refusals, pause := 0, 100*time.Millisecond; ; pause = min(2*pause, 5*time.Second) {
		err := s.applyIfChanged(ctx, logger)
		s.Admin.Unapplied.Store(err != nil)
		switch {
		case err == nil || ctx.Err() != nil:
			return
		case !isTemporary(err):
			refusals++
		case err.Error() != reported && pause > time.Second:
			reported = err.Error()
			logger.Warn("waiting to apply the file", "reason", err)
		}
		if refusals == maxRefusals {
			logger.Error("cannot apply the file; the node keeps running", "error", err)
			return
		}
		if s.Brokers <= 1 && lacksBrokers(err) {
			stalled()
		}
		if !retry.Sleep(ctx, pause) {
			return
		}
	}
}

func lacksBrokers(err error) bool {
	return errors.Is(err, errFewBrokers) || errors.Is(err, kerr.InvalidReplicationFactor)
}

func isTemporary(err error) bool {
	return lacksBrokers(err) || admin.Unavailable(err) || kerr.IsRetriable(err) || api.CodeOf(err) >= api.StoreError ||
		errors.Is(err, kerr.TopicAlreadyExists) || errors.Is(err, context.DeadlineExceeded)
}

// applyIfChanged skips a file that this node has applied. Otherwise a restart would bring back a password, a user or
// an ACL that an operator has revoked since.
func (s Startup) applyIfChanged(ctx context.Context, logger *slog.Logger) error {
	digest, err := s.File.digest(s.Admin.ClusterID)
	if err != nil {
		return err
	}
	path := filepath.Join(s.Admin.Dir, "ottla.applied")
	applied, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if bytes.Equal(applied, digest) {
		logger.Info("the file is the same as when this node applied it", "changes", 0)
		return nil
	}
	if err := s.attempt(ctx, logger); err != nil {
		return err
	}
	if err := os.WriteFile(path, digest, 0o600); err != nil {
		logger.Warn("cannot record that the file is applied, so the next start applies it again", "error", err)
	}
	return nil
}

// digest covers the schemas and passwords that the file refers to, so it is as slow to guess as a SCRAM credential.
func (f *File) digest(salt string) ([]byte, error) {
	content, err := yaml.Marshal(f)
	if err != nil {
		return nil, err
	}
	for _, u := range f.Users {
		content = fmt.Appendf(content, "%q", u.password)
	}
	return pbkdf2.Key(sha256.New, string(content), []byte(salt), accessadmin.ScramIterations, sha256.Size)
}

func (s Startup) attempt(ctx context.Context, logger *slog.Logger) error {
	seeds := s.Admin.Seeds()
	if len(seeds) == 0 {
		return errFewBrokers
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.Dialer(s.Admin.Dial), kgo.WithContext(ctx),
		kgo.ClientID("ottla-apply"), kgo.DisableClientMetrics(), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	plan, err := NewPlan(ctx, cl, s.File, Options{})
	if err != nil {
		return err
	}
	// The first queue and the first schema create internal topics.
	creates := func(c *Change) bool { return c.Action == "create" && c.phase >= registerSchemas }
	if plan.brokers < s.Brokers && slices.ContainsFunc(plan.Changes, creates) {
		return fmt.Errorf("%w: %d of %d", errFewBrokers, plan.brokers, s.Brokers)
	}
	if err := plan.Run(ctx, func(c *Change) { logger.Info("applied a change", "change", c.String()) }); err != nil {
		return err
	}
	for _, warning := range plan.Warnings {
		logger.Warn("the file may not do what it means to", "warning", warning)
	}
	logger.Info("applied the file", "changes", len(plan.Changes))
	return nil
}
