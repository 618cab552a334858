package handlers

import (
	"errors"
	"testing"

	peers "ottla/protocol/client"
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

type echoCatalog struct{}

func (echoCatalog) Serve(body []byte, done func([]byte)) error {
	switch text := string(body); text {
	case "malformed":
		return errors.New(text)
	case "at once":
		done([]byte(text))
	case "later":
		go done([]byte(text))
	}
	return nil
}

func TestTheCatalogAnswersOnlyNodes(t *testing.T) {
	inRig(t, server.Options{}, func(t *testing.T, r *rig) {
		r.Nodes.Catalog = echoCatalog{}
		r.nodes = nodeTable()
		node := r.node(2)
		for request, want := range map[string]string{"at once": "at once", "later": "later", "never": ""} {
			reply, err := node.Call(t.Context(), peer.KeyCatalog, 0, []byte(request))
			if err != nil || string(reply) != want {
				t.Errorf("%s: %q, %v", request, reply, err)
			}
		}
		if reply, err := node.Call(t.Context(), peer.KeyCatalog, 0, []byte("malformed")); !peers.Reset(err) {
			t.Errorf("malformed: %q, %v", reply, err)
		}
		c := r.client()
		c.write(rawFrame(peer.KeyCatalog, 0, []byte("at once")))
		c.closed()
	})
}
