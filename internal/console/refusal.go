package console

import (
	"errors"
	"net/http"

	"ottla/protocol"
)

// refusal presents an error that admin has raised itself, such as for a group that still has members,
// as something to correct. Errors with a cause, from the cluster or the network, stay as they are.
func refusal(err error) error {
	if _, shown := errors.AsType[*problem](err); err == nil || shown || errors.Unwrap(err) != nil ||
		describeError(err).Status != http.StatusBadGateway {
		return err
	}
	p := problemFor(protocol.Anonymous, err)
	p.Status, p.Title = http.StatusConflict, "That is not possible"
	return p
}
