package handlers

import (
	"errors"

	"ottla/protocol/sasl"
)

var errLoginDeleted = errors.New("the connection's user or delegation token has been deleted")

// loginIsDeleted reports whether the SCRAM user or the delegation token with which a client has logged in is gone.
// Kafka goes on serving such a connection.
func (h *Handlers) loginIsDeleted(login *sasl.Identity) bool {
	if login == nil || login.StoredAs == "" || h.Controller == nil {
		return false
	}
	img := h.Controller.Image()
	if login.Delegated {
		return img.DelegationToken(login.StoredAs) == nil
	}
	return img.ScramCredential(login.StoredAs, int8(sasl.SHA512)) == nil &&
		img.ScramCredential(login.StoredAs, int8(sasl.SHA256)) == nil
}
