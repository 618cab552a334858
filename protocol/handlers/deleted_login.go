package handlers

import "ottla/protocol/sasl"

// loginIsDeleted reports whether the SCRAM user or the delegation token with which the client logged in is gone. As
// in Kafka, its connection stays open. But it must not set up anything that would act for the user afterwards.
func (r *request) loginIsDeleted() bool {
	login, img := LoginOf(r.call.Conn), r.Controller.Image()
	switch {
	case login == nil || login.StoredAs == "" || r.call.Conn.ActsAsUser() || isNode(r.call):
		return false
	case login.Delegated:
		return img.DelegationToken(login.StoredAs) == nil
	}
	return img.ScramCredential(login.StoredAs, int8(sasl.SHA256)) == nil &&
		img.ScramCredential(login.StoredAs, int8(sasl.SHA512)) == nil
}
