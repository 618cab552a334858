package console

import (
	"errors"
	"net/http"
)

// refusal presents an error that admin has raised itself, such as for a group that still has members,
// as something to correct. Errors with a cause, from the cluster or the network, stay as they are.
func refusal(err error) error {
	if _, shown := errors.AsType[*problem](err); err == nil || shown || errors.Unwrap(err) != nil ||
		describeError(err).Status != http.StatusBadGateway {
		return err
	}
	return &problem{Status: http.StatusConflict, Title: "That is not possible", Text: asSentence(err.Error())}
}
