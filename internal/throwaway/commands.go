package throwaway

// This file has the commands with which a test kills and restarts a node.

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"syscall"
	"time"

	"ottla/internal/base/retry"
)

// reply is the line of JSON that answers a command.
type reply struct {
	OK    bool   `json:"ok,omitempty"`
	Error string `json:"error,omitempty"`
}

// Serve answers each line of in with one on out, until ctx ends. The end of in does not stop it, because a shell gives
// a background job no input.
func (c *Cluster) Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	commands := make(chan string)
	go readLines(ctx, in, commands)
	for {
		select {
		case <-ctx.Done():
			return nil
		case command := <-commands:
			answer := reply{OK: true}
			if err := c.execute(ctx, command); err != nil {
				answer = reply{Error: err.Error()}
			}
			if err := json.NewEncoder(out).Encode(answer); err != nil {
				return fmt.Errorf("cannot answer a command: %w", err)
			}
		}
	}
}

// readLines keeps trying while a terminal refuses reads with EIO, which it does until the job is in the foreground.
func readLines(ctx context.Context, in io.Reader, to chan<- string) {
	for {
		lines := bufio.NewScanner(in)
		for lines.Scan() {
			select {
			case to <- lines.Text():
			case <-ctx.Done():
				return
			}
		}
		if !errors.Is(lines.Err(), syscall.EIO) || !retry.Sleep(ctx, 200*time.Millisecond) {
			return
		}
	}
}

func (c *Cluster) execute(ctx context.Context, command string) error {
	words := strings.Fields(command)
	if len(words) != 2 || (words[0] != "kill" && words[0] != "restart") {
		return fmt.Errorf("unknown command '%.40s'; use 'kill ID' or 'restart ID'", command)
	}
	id, err := strconv.Atoi(words[1])
	if err != nil || id < 1 || id > len(c.Nodes) {
		return fmt.Errorf("there is no node %.40s; the ids go from 1 to %d", words[1], len(c.Nodes))
	}
	n := c.Nodes[id-1]
	if err := n.Kill(); err != nil || words[0] == "kill" {
		return err
	}
	if c.running() < len(c.Nodes)/2 { // it serves no client without a quorum, so a later command must be able to follow
		_, err := n.Launch()
		return err
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	return n.awaitInSync(ctx)
}

func (c *Cluster) running() (count int) {
	for _, n := range c.Nodes {
		select {
		case <-n.process.Exited:
		default:
			count++
		}
	}
	return count
}
