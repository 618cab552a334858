package private

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	mirror "ottla/internal/meta/mirror/api"
	"ottla/internal/meta/team"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
)

// fromJSON gives a malformed request no effect, because a broker refuses it.
func fromJSON[Q any](effect func(Q) Effect) func([]byte) Effect {
	return func(body []byte) Effect {
		var req Q
		if json.Unmarshal(body, &req) != nil {
			return Effect{}
		}
		return effect(req)
	}
}

func trashEffect(req trash.Request) Effect {
	if req.Action == trash.List || req.Action == trash.Status || req.Action == trash.Foresee {
		return Effect{}
	}
	if req.Action == trash.Repartition {
		return Effect{Change: fmt.Sprintf("repartition topic %.249q", req.As), NeedsQuorum: true}
	}
	return Effect{Change: fmt.Sprintf("%s topic with id %s", req.Action, req.ID), NeedsQuorum: true}
}

func teamEffect(req team.Request) Effect {
	return Effect{Change: req.Change(), NeedsQuorum: req.Team != nil || req.Group != nil}
}

func mirrorEffect(req mirror.Request) Effect {
	if req.Op == mirror.Describe || req.DryRun {
		return Effect{NeedsQuorum: true}
	}
	return Effect{Change: req.String(), NeedsQuorum: true}
}

func restoreEffect(req topicrestore.Request) Effect {
	if !req.ID.IsZero() { // asks for the progress
		return Effect{}
	}
	change := fmt.Sprintf("restore topic %s as %s from the backup", req.Topic, req.As)
	if req.AllowWiderAccess {
		change = "allow wider access and " + change
	}
	return Effect{Change: change}
}

func schemasEffect(req topicrestore.SchemasRequest) Effect {
	return Effect{Change: "restore the schemas of topic " + req.Topic, NeedsQuorum: true}
}

// storageCommand is a part of the status.Request of internal/storage, which the core may not import.
type storageCommand struct {
	Op    string `json:"op"`
	Topic string `json:"topic"`
}

// storageEffect counts as a change what the brokers would not do by themselves. A flush is none.
func storageEffect(req storageCommand) Effect {
	switch req.Op {
	case "adopt", "reclaim", "release", "accept-loss", "retry-table", "resume-retry", "drop-table", "purge-backup":
		if req.Topic != "" {
			return Effect{Change: req.Op + " of topic " + req.Topic}
		}
		return Effect{Change: req.Op}
	}
	return Effect{}
}

// registryEffect reads the request's first line, which has the HTTP method and target.
func registryEffect(body []byte) Effect {
	line, _, _ := bytes.Cut(body, []byte("\n"))
	if method, target, ok := strings.Cut(string(line), " "); ok && ChangesRegistry(method, target) {
		return Effect{Change: string(line)}
	}
	return Effect{}
}

// ChangesRegistry reports whether a REST request may change the schema registry. Look-ups and checks are POSTs that
// do not.
func ChangesRegistry(method, target string) bool {
	if method != "POST" {
		return method != "GET"
	}
	path, _, _ := strings.Cut(target, "?")
	return strings.HasPrefix(path, "/subjects/") && strings.Count(path, "/") > 2
}
