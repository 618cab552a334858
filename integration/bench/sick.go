package main

import (
	"context"
	"errors"
	"os/exec"
	"regexp"
	"strconv"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sync/errgroup"

	"ottla/integration/volume"
)

const (
	wellFor = 6 * time.Second
	// A fault lasts for shortSickness, or for longSickness if the producer has not recovered by then. The latter
	// leaves time for replica.lag.time.max.ms to act.
	shortSickness, longSickness = 15 * time.Second, 50 * time.Second

	recoveryTime = "until p99 is within twice the usual, s (50: never)"
	resumeTime   = "from the crash until writes succeed, s (50: never)"
	namingTime   = "until health names the node, s"
)

// patient is the node that falls sick. It leads some partitions, follows the others, and is not the active controller.
type patient struct {
	*testbedNode
	id         int32
	volume     *volume.Volume
	bystander  *testbedNode // the third node
	controller *testbedNode
}

// sickness holds until ctx ends. The caller then restores the limits of the volumes, and the links.
type sickness func(ctx context.Context, b *diskBed, p patient) error

func slowDisk(latency time.Duration) sickness {
	return func(_ context.Context, b *diskBed, p patient) error {
		slow := b.limits
		slow.LatencyMs = milliseconds(latency)
		return p.volume.Limit(slow)
	}
}

func hungDisk(_ context.Context, _ *diskBed, p patient) error { return p.volume.Hang() }

// starved lets the process run for 50 ms in every 500.
func starved(ctx context.Context, _ *diskBed, p patient) error {
	for ctx.Err() == nil {
		if err := p.Signal(syscall.SIGSTOP); err != nil {
			return err
		}
		time.Sleep(450 * time.Millisecond)
		if err := p.Signal(syscall.SIGCONT); err != nil {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
	return nil
}

func unreachable(_ context.Context, b *diskBed, p patient) error {
	b.relays.fault.Store(&linkFault{affects: func(l relayed) bool { return l.to == p.address }})
	return nil
}

func cutLink(_ context.Context, b *diskBed, p patient) error {
	b.relays.fault.Store(&linkFault{affects: func(l relayed) bool {
		return (l.to == p.address && l.isFrom(p.bystander.ID())) || (l.to == p.bystander.address && l.isFrom(p.ID()))
	}})
	return nil
}

func slowNetwork(_ context.Context, b *diskBed, p patient) error {
	affects := func(l relayed) bool { return l.to == p.address || l.isFrom(p.ID()) }
	b.relays.fault.Store(&linkFault{affects: affects, delay: 50 * time.Millisecond})
	return nil
}

// sickNode measures what a paced producer and an operator see of a sickness.
type sickNode struct {
	sickness sickness
	crashes  bool // the active controller is killed once the sickness has lasted for wellFor
}

func (s sickNode) run(ctx context.Context, b *diskBed) (figures []figure, err error) {
	topic, _, err := b.newTopic(ctx, testbedPartitions, map[string]*string{"min.insync.replicas": value("2")})
	if err != nil {
		return nil, err
	}
	p, err := b.choosePatient(ctx, topic)
	if err != nil {
		return nil, err
	}
	if err := b.limit(b.limits); err != nil {
		return nil, err
	}
	client, err := b.client()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	producer := startTimeline(ctx, client, topic)
	defer producer.stop()
	if err := pause(ctx, wellFor); err != nil {
		return nil, err
	}

	sick, heal := context.WithCancel(ctx)
	began, named := time.Now(), longSickness
	var g errgroup.Group
	g.Go(func() error { return s.sickness(sick, b, p) })
	if s.crashes {
		figures, err = crashController(ctx, b, p, topic)
	} else {
		if !b.variant.broker.isJVM() {
			g.Go(func() error {
				if awaitNaming(sick, p) {
					named = time.Since(began)
				}
				return nil
			})
		}
		figures, err = awaitRecovery(ctx, producer, began)
	}
	heal()
	b.relays.fault.Store(nil)
	err = errors.Join(err, g.Wait(), b.limit(b.idleLimits()))
	if !s.crashes && !b.variant.broker.isJVM() {
		figures = append(figures, figure{namingTime, named.Seconds()})
	}
	if err = errors.Join(err, producer.finish()); err != nil {
		return nil, err
	}
	return figures, b.convalesce(ctx, topic)
}

func (b *diskBed) choosePatient(ctx context.Context, topic string) (p patient, _ error) {
	leaders, err := b.awaitLeaders(ctx, topic)
	if err != nil {
		return p, err
	}
	active, err := b.activeController(ctx)
	if err != nil {
		return p, err
	}
	if len(leaders) < len(b.nodes) || len(b.volumes) == 0 {
		return p, errors.New("the workload needs -disk, and partition leaders on all nodes")
	}
	for id, l := range leaders {
		switch {
		case id == active:
			p.controller = l.testbedNode
		case p.testbedNode == nil:
			p.testbedNode, p.id = l.testbedNode, id
		default:
			p.bystander = l.testbedNode
		}
	}
	for n, node := range b.nodes {
		if node == p.testbedNode {
			p.volume = b.volumes[n]
		}
	}
	return p, nil
}

func awaitRecovery(ctx context.Context, producer *timeline, began time.Time) ([]figure, error) {
	limit := 2 * producer.p99(began.Add(-wellFor+time.Second), began.Add(-time.Second))
	for _, lasts := range []time.Duration{shortSickness, longSickness} {
		if err := pause(ctx, time.Until(began.Add(lasts))); err != nil {
			return nil, err
		}
		end := time.Now()
		for from := began; end.Sub(from) >= 3*time.Second; from = from.Add(100 * time.Millisecond) {
			if producer.p99(from, end) <= limit {
				return []figure{{recoveryTime, from.Sub(began).Seconds()}}, nil
			}
		}
	}
	return []figure{{recoveryTime, longSickness.Seconds()}}, nil
}

// awaitNaming repeats `ottla cluster health` until that blames the patient, or the other end of its cut link.
func awaitNaming(ctx context.Context, p patient) bool {
	id := strconv.Itoa(int(p.id))
	blames := regexp.MustCompile(`node ` + id + ` stepped aside|stepped aside.*cannot reach node ` + id)
	for pause(ctx, 500*time.Millisecond) == nil {
		// The exit status says no more than the text.
		text, _ := exec.CommandContext(ctx, string(p.program), "cluster", "health", "-b", p.controller.address).Output()
		if blames.Match(text) {
			return true
		}
	}
	return false
}

func crashController(ctx context.Context, b *diskBed, p patient, topic string) (_ []figure, err error) {
	if err := pause(ctx, wellFor); err != nil {
		return nil, err
	}
	p.controller.Kill()
	killed := time.Now()
	limited, cancel := context.WithTimeout(ctx, longSickness)
	defer cancel()
	if err := b.touch(limited, topic, testbedPartitions); err != nil && (ctx.Err() != nil || limited.Err() == nil) {
		return nil, err
	}
	took := min(time.Since(killed), longSickness)
	if err := b.limit(b.idleLimits()); err != nil {
		return nil, err
	}
	p.controller.broker, err = p.controller.start(ctx)
	return []figure{{resumeTime, took.Seconds()}}, err
}

// convalesce returns when all replicas are in sync again. It spares ottla's node the time that it has to stay well.
func (b *diskBed) convalesce(ctx context.Context, topic string) error {
	stepAside := func(enable string) error {
		if b.variant.broker.isJVM() {
			return nil
		}
		_, err := b.admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "ottla.step.aside.enable", Value: &enable}})
		return err
	}
	if err := errors.Join(stepAside("false"), pause(ctx, wellFor)); err != nil {
		return err
	}
	_, err := b.awaitLeaders(ctx, topic)
	return errors.Join(err, stepAside("true"))
}
