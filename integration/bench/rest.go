package main

import (
	"bufio"
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sync/errgroup"

	"ottla/integration/process"
)

var karapace = flag.String("karapace", "", "path of karapace_rest_proxy (default: the workload rest has no peer)")

const (
	restClients       = 64
	restRateRatio     = "rate, ottla over the faster Karapace"
	restRequestFormat = "POST %s/topics/%s HTTP/1.1\r\nHost: %s\r\nAccept: application/vnd.kafka.v2+json\r\n" +
		"Content-Type: application/vnd.kafka.json.v2+json\r\nContent-Length: %d\r\n\r\n%s"
)

var restWorkloads = []workload{{
	name: "rest", what: "64 HTTP clients produce 100-byte JSON records, singly and in batches of 100",
	variants: ottlaOnly, sandboxed: loadREST,
	targets: map[string]figureTarget{
		"batch 1: " + restRateRatio: {atLeast: 5}, "batch 100: " + restRateRatio: {atLeast: 5},
	},
}}

// restServer serves Confluent's REST API v2.
type restServer struct {
	name, address, prefix string
	pids                  []int // the node's, and the proxy's if there is one
}

// restProduce writes to one node through each server in turn.
type restProduce struct {
	admin   *kadm.Client
	servers []restServer // the node itself is the first
}

func loadREST(ctx context.Context, box *sandbox) (tieredRound, error) {
	c, err := startTieredNode(ctx, nil)
	if err != nil {
		return nil, err
	}
	box.stops = append(box.stops, c.close)
	n := c.nodes[0]
	p := restProduce{c.admin, []restServer{{"ottla", n.http, "/rest", []int{n.ID()}}}}
	if *alone || *karapace == "" {
		fmt.Println("rest: measuring ottla alone; the comparison needs -karapace, without -alone")
		return p.round, nil
	}
	for _, lingerMs := range []string{"100", "1"} {
		proxy, err := startKarapace(ctx, box, n, lingerMs)
		if err != nil {
			return nil, fmt.Errorf("start Karapace: %w", err)
		}
		p.servers = append(p.servers, proxy)
	}
	return p.round, nil
}

// startKarapace passes on only PATH, so the developer's variables cannot turn statsd or Sentry on.
func startKarapace(ctx context.Context, box *sandbox, n *node, lingerMs string) (restServer, error) {
	address, err := process.FreeAddress()
	if err != nil {
		return restServer{}, err
	}
	host, port, _ := strings.Cut(address, ":")
	nodeHost, nodePort, _ := strings.Cut(n.http, ":")
	cmd := exec.Command(*karapace)
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "OTEL_SDK_DISABLED=true", "KARAPACE_LOG_LEVEL=WARNING",
		"KARAPACE_KARAPACE_REST=true", "KARAPACE_HOST=" + host, "KARAPACE_PORT=" + port,
		"KARAPACE_BOOTSTRAP_URI=" + n.address, "KARAPACE_PRODUCER_ACKS=all", "KARAPACE_PRODUCER_LINGER_MS=" + lingerMs,
		"KARAPACE_REGISTRY_HOST=" + nodeHost, "KARAPACE_REGISTRY_PORT=" + nodePort, // the default is another host
	}
	proxy, err := process.Start(ctx, cmd, address)
	if err != nil {
		return restServer{}, err
	}
	box.onStop(proxy.Kill)
	return restServer{"Karapace, linger " + lingerMs + " ms", address, "", []int{n.ID(), proxy.ID()}}, nil
}

func (p restProduce) round(ctx context.Context) (figures []figure, _ error) {
	for _, batch := range []int{1, 100} {
		label := fmt.Sprintf("batch %d: ", batch)
		var rates []float64
		for _, s := range p.servers {
			records, used, err := p.measure(ctx, s, batch)
			if err != nil {
				return nil, fmt.Errorf("%s%s: %w", label, s.name, err)
			}
			rate := float64(records) / used.seconds
			rates = append(rates, rate)
			figures = append(figures, figure{label + s.name + ", records/s", rate},
				figure{label + s.name + ", CPU µs/record", 1e6 * used.cpuS / float64(records)})
		}
		if len(rates) > 1 {
			figures = append(figures, figure{label + restRateRatio, rates[0] / slices.Max(rates[1:])})
		}
	}
	return figures, nil
}

// measure checks the topic's end offset, because Karapace reports a failed record with status 200.
func (p restProduce) measure(ctx context.Context, s restServer, batch int) (records int64, used span, err error) {
	topic := fmt.Sprintf("bench-%d", time.Now().UnixNano())
	if _, err := p.admin.CreateTopic(ctx, 1, 1, nil, topic); err != nil {
		return 0, used, err
	}
	request := s.request(topic, batch)
	var answered atomic.Int64
	if err := s.post(ctx, request, 0, &answered); err != nil { // uncounted: the server looks the topic up
		return 0, used, err
	}
	used, err = spentBy(s.usage, func() error {
		var clients errgroup.Group
		for range restClients {
			clients.Go(func() error { return s.post(ctx, request, raceTime, &answered) })
		}
		return clients.Wait()
	})
	if err != nil {
		return 0, used, err
	}
	ends, err := p.admin.ListEndOffsets(ctx, topic)
	if err != nil {
		return 0, used, err
	}
	records = answered.Load() * int64(batch)
	if stored := ends[topic][0].Offset; stored != records {
		return 0, used, fmt.Errorf("%d records were acknowledged, but the topic has %d", records, stored)
	}
	_, err = p.admin.DeleteTopic(ctx, topic)
	return records - int64(batch), used, err
}

func (s restServer) usage() (sum usage, _ error) {
	for _, pid := range s.pids {
		u, err := usageOfProcess(pid)
		if err != nil {
			return sum, err
		}
		sum.cpuS += u.cpuS
	}
	return sum, nil
}

func (s restServer) request(topic string, batch int) []byte {
	record := `{"value":{"id":12345,"text":"` + strings.Repeat("x", 78) + `"}}` // the value has 100 bytes
	body := `{"records":[` + strings.Repeat(record+",", batch-1) + record + `]}`
	return fmt.Appendf(nil, restRequestFormat, s.prefix, topic, s.address, len(body), body)
}

// post sends the request on a new connection, and repeats it until the duration is over.
func (s restServer) post(ctx context.Context, request []byte, duration time.Duration, answered *atomic.Int64) error {
	end := time.Now().Add(duration)
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.address)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	responses := bufio.NewReader(conn)
	var body bytes.Buffer
	for again := true; again; again = time.Now().Before(end) {
		if _, err := conn.Write(request); err != nil {
			return err
		}
		resp, err := http.ReadResponse(responses, nil)
		if err != nil {
			return err
		}
		body.Reset()
		_, err = io.Copy(&body, resp.Body)
		resp.Body.Close()
		if err != nil {
			return err
		}
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %.300s", resp.Status, &body)
		}
		answered.Add(1)
	}
	return nil
}
