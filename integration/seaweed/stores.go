package seaweed

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"testing"
	"time"

	"ottla/integration/process"
)

// Kind names the program behind a Server.
type Kind string

// The kinds of store.
const (
	SeaweedFS Kind = "seaweedfs"
	MinIO     Kind = "minio"
	Azurite   Kind = "azurite"
)

// StartChosen is Start for the kind of store that the variable TEST_STORE names, by default SeaweedFS.
func StartChosen(t testing.TB) *Server {
	t.Helper()
	starters := map[Kind]func(testing.TB) *Server{SeaweedFS: Start, MinIO: startMinIO, Azurite: startAzurite}
	kind := cmp.Or(Kind(os.Getenv("TEST_STORE")), SeaweedFS)
	if starters[kind] == nil {
		t.Fatalf("unknown store %q: use seaweedfs, minio or azurite", kind)
	}
	return starters[kind](t)
}

func newServer(t testing.TB, kind Kind) *Server {
	address, err := process.FreeAddress()
	if err != nil {
		t.Fatal(err)
	}
	return &Server{Kind: kind, Address: address, Endpoint: "http://" + address}
}

// run starts the server's program in an empty directory, and calls prepare once it listens.
func (s *Server) run(t testing.TB, command, env []string, prepare func(context.Context) error) {
	program, err := findTool(command[0])
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, command[1:]...)
	cmd.Dir, cmd.Env = t.TempDir(), append(LoopbackOnly(t), env...)
	process.EndWithParent(cmd)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	s.process, err = process.Start(ctx, cmd, s.Address)
	if err != nil {
		t.Fatalf("start %s: %v", s.Kind, err)
	}
	t.Cleanup(s.Kill)
	if err := prepare(ctx); err != nil {
		t.Fatalf("prepare %s: %v\n%s", s.Kind, err, s.process.Said())
	}
}

// EndpointAt returns the value of ottla.storage.endpoint that reaches the server through origin, which is
// SCHEME://HOST[:PORT].
func (s *Server) EndpointAt(origin string) string {
	if s.Kind == Azurite {
		return origin + "/" + azureAccount
	}
	return origin
}

// send makes a request that prepares a server.
func send(request *http.Request) error {
	response, err := (&http.Transport{DialContext: Dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s: %s: %s", request.URL.Path, response.Status, body)
	}
	return err
}
