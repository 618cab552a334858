package operator

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/storageadmin"
	"ottla/protocol"
)

const (
	tieringConfig   = "remote.storage.enable"
	staticRetention = "log.retention.ms"
)

func (h *history) create(t *topic) error {
	settings := map[topicKind][]string{
		tiered:    {tieringConfig + "=true"},
		compacted: {tieringConfig + "=true", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01"},
		diskless:  {"diskless.enable=true"},
	}[t.kind]
	if t.kind != plain && h.chance(35) {
		settings = append(settings, "local.retention.ms="+pick(h, "1000", "20000"))
	}
	staying := slices.DeleteFunc(h.running(), func(m *machine) bool { return m == h.leaving })
	factor := pick(h, 1, max(1, len(staying)))
	if factor == 3 && h.chance(50) {
		settings = append(settings, "min.insync.replicas=2")
	}
	configs := map[string]*string{}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		configs[name] = &value
	}
	line := fmt.Sprintf("ottla topic create %s -r %d %s", t.name, factor, strings.Join(settings, " "))
	return h.command(line, commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
		created, err := kadm.NewClient(cl).CreateTopic(ctx, 1, int16(factor), configs, t.name)
		if err == nil {
			t.id = protocol.TopicID(created.ID)
			t.positions.set(positions{readers: noPosition, workers: noPosition})
			h.rename(t, t.name)
		}
		return err
	})
}

// set takes settings of the form NAME=VALUE.
func (h *history) set(t *topic, settings ...string) error {
	var changes []kadm.AlterConfig
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	line := fmt.Sprintf("ottla config set topic/%s %s", t.name, strings.Join(settings, " "))
	return h.command(line, commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
		responses, err := kadm.NewClient(cl).AlterTopicConfigs(ctx, changes, t.name)
		if err == nil && responses[0].Err != nil {
			return fmt.Errorf("%w: %s", responses[0].Err, responses[0].ErrMessage)
		}
		return err
	})
}

func advises(err error, advice string) bool {
	return err != nil && strings.Contains(err.Error(), advice)
}

func (h *history) switchTiering(t *topic) {
	before := h.configs(t)
	if before[tieringConfig] != "true" {
		_ = h.set(t, tieringConfig+"=true", "remote.log.delete.on.disable=false")
		return
	}
	onlyInStore := h.onlyInStore(t, before)
	off := []string{tieringConfig + "=false", "remote.log.delete.on.disable=true"}
	err := h.set(t, off...)
	if advises(err, "first set `cleanup.policy=delete`") && h.chance(50) {
		_ = h.set(t, "cleanup.policy=delete")
		err = h.set(t, off...)
	}
	if advises(err, "add `local.retention.bytes=0`") && h.chance(50) {
		onlyInStore = math.MaxInt64
		_ = h.set(t, append(off, "local.retention.bytes=0")...)
	}
	time.Sleep(3 * time.Second)
	if h.configs(t)[tieringConfig] == "true" {
		return
	}
	h.trace.count("tiering switched off")
	if start, _, err := h.bounds(t); err == nil { // what is served now must stay
		onlyInStore = min(onlyInStore, start)
	}
	t.release(onlyInStore, "tiering was switched off")
	for _, r := range t.records {
		r.flushed = false
	}
	h.forfeitStranded()
}

// onlyInStore returns the offset below which switching tiering off says that it deletes the records.
func (h *history) onlyInStore(t *topic, configs map[string]string) int64 {
	offset := int64(math.MaxInt64)
	hasLocalRetention := configs["local.retention.ms"] != "-2" || configs["local.retention.bytes"] != "-2"
	if t.kind == compacted || hasLocalRetention { // it can rise at any moment
		return offset
	}
	_ = h.call(commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
		status, err := storageadmin.DescribeStorage(ctx, cl, t.name)
		if err == nil && len(status.Partitions) == 1 && !status.Partitions[0].Held {
			offset = status.Partitions[0].LocalStart
		}
		return err
	})
	return offset
}

func (h *history) switchUploads(t *topic) {
	if h.configs(t)["remote.log.copy.disable"] == "true" {
		_ = h.set(t, "remote.log.copy.disable=false")
	} else {
		_ = h.set(t, "remote.log.copy.disable=true", "local.retention.ms=-2", "local.retention.bytes=-2")
	}
}

func (h *history) switchDiskless(t *topic) {
	_ = h.set(t, fmt.Sprint("diskless.enable=", h.configs(t)["diskless.enable"] != "true"))
}

func (h *history) setLocalRetention(t *topic) {
	_ = h.set(t, "local.retention.ms="+pick(h, "1000", "1000", "20000", "-2"))
}

// limitRetention lets no record go, whatever its timestamp.
func (h *history) limitRetention(t *topic) {
	_ = h.set(t, fmt.Sprint("retention.ms=", (7*24*time.Hour).Milliseconds()))
}

func (h *history) trimSomewhere(t *topic) {
	if start, end, err := h.bounds(t); err == nil && start < end {
		h.trim(t, start+1+h.rng.Int64N(end-start), h.chance(50))
	}
}

// trim deletes the records below an offset.
func (h *history) trim(t *topic, below int64, acceptLoss bool) {
	line := fmt.Sprintf("ottla topic trim %s --before %d --accept-loss=%t", t.name, below, acceptLoss)
	_ = h.command(line, commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
		var overrides protocol.DeleteOverrides
		plan, err := storageadmin.PlanTrim(ctx, cl, t.name, nil, admin.Position{Text: fmt.Sprint(below)})
		if loss, ok := errors.AsType[*storageadmin.TrimLoss](err); ok && acceptLoss {
			plan, overrides.AcceptLoss = loss.Plan, true
		} else if err != nil {
			return err
		}
		t.release(plan[0].NewStart, "a trim") // even if it fails, because its outcome is then not known
		_, err = storageadmin.Trim(ctx, cl, t.name, plan, overrides)
		for _, r := range t.records {
			if err == nil && r.offset < plan[0].NewStart && r.trimmedAt.IsZero() {
				r.trimmedAt = time.Now()
			}
		}
		return err
	})
}

func (h *history) changeReplication(t *topic) {
	factor, topics, name := pick(h, 1, 2, 3), []string{t.name}, t.name
	if len(h.describe(t).Replicas) == 1 {
		factor = pick(h, 2, 3, 3)
	}
	if h.chance(20) {
		topics, name = nil, "--all"
	}
	line := fmt.Sprintf("ottla topic alter %s --replication-factor %d", name, factor)
	var warned bool
	_ = h.command(line, commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
		change, err := clusteradmin.PlanReplicationChange(ctx, cl, topics, factor)
		if err != nil {
			return err
		}
		warned = len(change.Warnings) > 0
		if err := change.Start(ctx, cl); err != nil {
			return err
		}
		return change.Wait(ctx, cl, func(int, int) {})
	})
	for _, t := range h.topics {
		if warned && (topics == nil || t.name == name) {
			_ = h.set(t, "min.insync.replicas=1")
		}
	}
}

// flush reports whether the store has all that the topics' settings allow.
func (h *history) flush() bool {
	return nil == h.command("ottla storage flush", commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
		began := time.Now()
		result, err := storageadmin.FlushStorage(ctx, cl, "")
		if err != nil {
			return err
		}
		for _, problem := range result.Problems {
			if !strings.Contains(problem, "remote.log.copy.disable=true holds back") {
				return errors.New(strings.Join(result.Problems, "; "))
			}
		}
		h.journalLost = false
		h.noteFlushedMoment(result.BackupMoment, began)
		for _, p := range result.Partitions {
			for _, r := range h.topic(p.Topic).owed() {
				r.flushed = r.flushed || (p.Problem == "" && r.offset < p.HighWatermark)
			}
		}
		return nil
	})
}

// verification returns nil if the command fails.
func (h *history) verification() (result *storageadmin.StorageVerification) {
	_ = h.command("ottla storage verify --deep", commandTimeout, func(ctx context.Context, cl *kgo.Client) (err error) {
		result, err = storageadmin.VerifyStorage(ctx, cl, "", true)
		if advises(err, "there is nothing to verify") {
			result = new(storageadmin.StorageVerification)
		} else if err == nil && len(result.Problems) > 0 {
			h.note("%s", strings.Join(result.Problems, "; "))
		}
		return err
	})
	return result
}

func (h *history) verify() bool {
	result := h.verification()
	return result != nil && len(result.Problems) == 0
}
