package operator

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/meta/finding"
)

const (
	// repairWithin outlasts the five minutes for which a new leader waits for a missing footer.
	repairWithin = 8 * time.Minute
	// patience is how long the operator watches a problem before acting, and between two attempts.
	patience = 10 * time.Second
)

// remedies are what the operator does about the advice of health. The first that matches a finding applies.
var remedies = []struct {
	advice *regexp.Regexp
	follow func(h *history, f finding.Finding, match []string)
}{
	{regexp.MustCompile("`ottla topic accept-loss (\\w+)"), func(h *history, _ finding.Finding, match []string) {
		h.acceptLoss(match[1])
	}},
	{regexp.MustCompile(`start an empty node under each of the ids \[([\d ]+)`),
		func(h *history, _ finding.Finding, match []string) {
			for word := range strings.FieldsSeq(match[1]) {
				id, err := strconv.Atoi(word)
				h.must(err)
				if !slices.ContainsFunc(h.machines, func(m *machine) bool { return m.id == int32(id) }) {
					h.addNode(int32(id))
				}
			}
		}},
	{regexp.MustCompile(`unclean.leader.election.enable=true|--election-type unclean`),
		func(h *history, f finding.Finding, _ []string) { h.electUnclean(f.Partitions) }},
	{regexp.MustCompile("`ottla cluster decommission"), func(h *history, _ finding.Finding, _ []string) {
		h.finishDecommission()
	}},
	{regexp.MustCompile("`ottla storage reclaim"), func(h *history, _ finding.Finding, _ []string) {
		h.trace.count("advice: reclaim")
		err := h.command("ottla storage reclaim", time.Minute, storageadmin.ReclaimStorage)
		if advises(err, "--accept-loss") && h.storeDamaged() { // excuses nothing that has not vanished
			_ = h.command("ottla storage reclaim --accept-loss", time.Minute, storageadmin.AcceptStorageLoss)
		}
	}},
	{regexp.MustCompile("`ottla (storage verify|topic trim)"), func(h *history, _ finding.Finding, _ []string) {
		h.flush()
		h.giveUpDamaged()
	}},
	{regexp.MustCompile("`ottla storage flush"), func(h *history, _ finding.Finding, _ []string) { h.flush() }},
}

// repair follows the advice until health is well, every record can be read, and every topic takes writes.
func (h *history) repair() {
	h.say("# the operator follows the advice")
	deadline, actAt := time.Now().Add(repairWithin), time.Now().Add(patience)
	for pause := time.Second; ; pause = min(2*pause, patience) {
		h.repairMachines()
		if h.health() && h.audit() && !slices.ContainsFunc(h.topics, func(t *topic) bool { return !h.produce(t) }) {
			return
		}
		if time.Now().After(deadline) {
			h.fail(adviceWorks, "after %s the cluster is not well, or takes no writes", repairWithin)
		}
		if time.Now().After(actAt) {
			h.followAdvice()
			actAt = time.Now().Add(patience)
		}
		time.Sleep(pause)
	}
}

// repairMachines corrects the store's URL, and starts the nodes that are down.
func (h *history) repairMachines() {
	for _, m := range h.running() {
		select {
		case <-m.node.Done():
			h.stop(m)
		default:
		}
	}
	for _, m := range h.machines {
		if m.store != h.store {
			h.stop(m)
			m.store = h.store
		}
	}
	if down := h.stopped(); len(down) > 0 {
		h.start(down...)
	}
}

func (h *history) followAdvice() {
	for _, f := range h.findings {
		if f.Notice {
			continue
		}
		for _, r := range remedies {
			if match := r.advice.FindStringSubmatch(f.Message); match != nil {
				h.say("# health says: %s", f.Message)
				r.follow(h, f, match)
				break
			}
		}
	}
}

// acceptLoss excuses nothing: the step that has destroyed the replicas has done so.
func (h *history) acceptLoss(name string) {
	h.trace.count("advice: accept-loss")
	_ = h.command("ottla topic accept-loss --yes "+name, commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
		lost, err := clusteradmin.PreviewLoss(ctx, cl, name)
		var partitions []int32
		for _, l := range lost {
			h.note("%s", l.Forecast())
			partitions = append(partitions, l.Partition)
		}
		if len(lost) > 0 {
			_, err = clusteradmin.AcceptLoss(ctx, cl, name, partitions)
		}
		return err
	})
}

func (h *history) electUnclean(partitions []string) {
	h.trace.count("advice: unclean election")
	for _, p := range partitions {
		dash := strings.LastIndex(p, "-")
		index, err := strconv.Atoi(p[dash+1:])
		h.must(err)
		_ = h.command("kafka-leader-election.sh --election-type unclean  # "+p, commandTimeout,
			func(ctx context.Context, cl *kgo.Client) error {
				_, err := clusteradmin.AcceptLoss(ctx, cl, p[:dash], []int32{int32(index)})
				return err
			})
	}
}

// giveUpDamaged trims each topic up to the end of the offsets that a verification calls lost.
func (h *history) giveUpDamaged() {
	verified := h.verification()
	if verified == nil {
		return
	}
	for _, p := range verified.Partitions {
		t := h.topic(p.Topic)
		var end int64
		for _, f := range p.Findings {
			h.checkGivenUp(t, f.Base, f.Next)
			end = max(end, f.Next)
		}
		if end > 0 {
			h.trace.count("advice: trim")
			h.trim(t, end, true)
		}
	}
}

func (h *history) topic(name string) *topic {
	i := slices.IndexFunc(h.topics, func(t *topic) bool { return t.name == name })
	if i < 0 {
		h.fail(reportsAreTrue, "a report names the topic %s, which does not exist", name)
	}
	return h.topics[i]
}
