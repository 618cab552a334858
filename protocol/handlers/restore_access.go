package handlers

import (
	"ottla/controller/image"
	"ottla/internal/meta/trash"
	"ottla/protocol"
)

// checkNoWiderAccess refuses a restore from the trash that gives records new readers.
func (r *request) checkNoWiderAccess(img *image.Image, t *image.Topic, req *trash.Request) (err error) {
	tellsWho := r.requesterOf(r.call).permits(protocol.OpDescribe, protocol.Cluster)
	if !img.KeepsGuardedName(t.Trashed.Name, req.As) {
		err = r.Authorizer.CheckTrashed(req.As, img, t.Trashed, tellsWho)
	}
	if err != nil || !req.Merge || !r.mayDisplace(req.As, true) { // the controller refuses a merge without that right
		return err
	}
	return r.Authorizer.CheckMerge(req.As, img, img.LaterInTrash(t.ID, t.Trashed.DeletedMs, req.As), tellsWho)
}
