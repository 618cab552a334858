package throwaway

// This file has the commands that a test writes to the parent's standard input, one on each line.

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"strconv"
	"strings"
	"syscall"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/throwaway/fault"
	"ottla/internal/throwaway/verbs"
)

// writeAnswer writes the line of JSON that answers a command or a request.
func writeAnswer(out io.Writer, fields map[string]any, failure error) error {
	answer := map[string]any{"ok": true}
	maps.Copy(answer, fields)
	if failure != nil {
		answer = map[string]any{"error": failure.Error()}
	}
	if err := json.NewEncoder(out).Encode(answer); err != nil {
		return fmt.Errorf("cannot answer a command: %w", err)
	}
	return nil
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
			fields, err := c.execute(ctx, command)
			if err := writeAnswer(out, fields, err); err != nil {
				return err
			}
		}
	}
}

// readLines keeps trying while a terminal refuses reads with EIO, which it does until the job is in the foreground.
func readLines(ctx context.Context, in io.Reader, to chan<- string) {
	for {
		lines := bufio.NewScanner(in)
		lines.Buffer(nil, math.MaxInt)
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

// command is a parsed line.
type command struct {
	do    string
	text  []byte           // JSON, without the fields that are null
	nodes map[string]*Node // by the field that names them
}

func (c *Cluster) parse(line string) (command, error) {
	var fields map[string]json.RawMessage
	cmd := command{nodes: map[string]*Node{}}
	if words := strings.Fields(line); len(words) == 2 && (words[0] == "kill" || words[0] == "restart") {
		fields = map[string]json.RawMessage{"do": []byte(strconv.Quote(words[0])), "node": []byte(words[1])}
	} else if !strings.HasPrefix(strings.TrimSpace(line), "{") {
		return cmd, fmt.Errorf("unknown command '%.40s'; use 'kill ID', 'restart ID' or a JSON object", line)
	} else if err := json.Unmarshal([]byte(line), &fields); err != nil {
		return cmd, fmt.Errorf("the command is not valid JSON: %w", err)
	}
	if json.Unmarshal(fields["do"], &cmd.do) != nil {
		return cmd, errors.New("the command needs a verb in the field 'do'")
	}
	for name, value := range fields {
		switch {
		case string(value) == "null":
			delete(fields, name)
		case string(value) == `""`: // as a scope it would match every request
			return cmd, fmt.Errorf("the field %.40q is empty; give it a value, or leave it out", name)
		case name != strings.ToLower(name): // encoding/json would take it for the field in lower case
			return cmd, fmt.Errorf("unknown field %.40q", name)
		case name == "node" || name == "other" || name == "to":
			id, err := strconv.Atoi(string(value))
			if err != nil || id < 1 || id > len(c.Nodes) {
				return cmd, fmt.Errorf("there is no node %.40s; the ids go from 1 to %d", value, len(c.Nodes))
			}
			cmd.nodes[name] = c.Nodes[id-1]
		}
	}
	var err error
	cmd.text, err = json.Marshal(fields)
	return cmd, err
}

// decode refuses the fields that into does not have.
func (cmd command) decode(into any) error {
	decoder := json.NewDecoder(bytes.NewReader(cmd.text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil {
		return fmt.Errorf("invalid %s: %w", cmd.do, err)
	}
	return nil
}

func (c *Cluster) execute(ctx context.Context, line string) (map[string]any, error) {
	cmd, err := c.parse(line)
	if err != nil {
		return nil, err
	}
	switch cmd.do {
	case "kill", "restart":
		return nil, c.killOrRestart(ctx, cmd)
	case fault.Fail, fault.Delay, fault.LoseResponse, fault.Disconnect, fault.Pause, fault.Cut:
		var rule fault.Rule
		if err := cmd.decode(&rule); err != nil {
			return nil, err
		}
		id, err := c.addFault(rule)
		return map[string]any{"id": id}, err
	case "strikes", "end":
		strikes, err := c.strikesOrEnd(cmd)
		return map[string]any{"strikes": strikes}, err
	case "reset":
		if err := cmd.decode(&struct{ Do string }{}); err != nil {
			return nil, err
		}
		cmd.text, err = json.Marshal(map[string]any{"do": cmd.do, verbs.Baseline: c.baseline})
		if err := errors.Join(err, c.repair(ctx)); err != nil {
			return nil, err
		}
	}
	return c.delegate(ctx, cmd)
}

func (c *Cluster) killOrRestart(ctx context.Context, cmd command) error {
	n := cmd.nodes["node"]
	switch err := cmd.decode(&struct{ Do, Node any }{}); {
	case err != nil:
		return err
	case n == nil:
		return fmt.Errorf("%s needs a node", cmd.do)
	case cmd.do == "kill":
		return c.kill(n)
	}
	return c.restart(ctx, n)
}

func (c *Cluster) strikesOrEnd(cmd command) (int, error) {
	var fields struct {
		Do string
		ID *int
	}
	switch err := cmd.decode(&fields); {
	case err != nil:
		return 0, err
	case fields.ID == nil:
		return 0, fmt.Errorf("%s needs the id of a fault", cmd.do)
	case cmd.do == "end":
		if err := c.endFault(*fields.ID); err != nil {
			return 0, err
		}
	}
	return c.faults.Strikes(*fields.ID)
}

// delegate has a node run a command that needs a Kafka client.
func (c *Cluster) delegate(ctx context.Context, cmd command) (map[string]any, error) {
	if !verbs.Has(cmd.do) {
		return nil, fmt.Errorf("unknown command '%.40s'", cmd.do)
	}
	n, hasMajority := c.bestConnected()
	if !hasMajority {
		return nil, fmt.Errorf("%s needs a majority of the nodes, and too many are killed, paused or cut off: "+
			"restart a node, end a fault, or reset", cmd.do)
	}
	unreachable := c.unreachableFrom(n)
	if to := cmd.nodes["to"]; to != nil && unreachable[int32(to.ID)] != "" {
		return nil, errUnreachable(to.ID)
	}
	return n.ask(ctx, request{Command: cmd.text, Unreachable: unreachable})
}
