package node

import (
	"context"
	"strings"
	"sync/atomic"

	"ottla/controller/authz"
	"ottla/controller/image"
	"ottla/internal/feature"
	"ottla/internal/httpserver"
	"ottla/protocol/audit"
	"ottla/protocol/config"
	"ottla/protocol/handlers"
)

// accessControl holds what decides and records who may do what.
type accessControl struct {
	aclSource atomic.Pointer[feature.Images] // nil until the metadata is open
	httpGuard *httpserver.Guard              // nil if nothing on HTTP needs a login
}

// openAuthorizer creates the audit log and, if the settings ask for one, the authorizer. Until
// attachAuthorizer has run and the metadata is loaded, the authorizer allows only super users.
func (n *Node) openAuthorizer(context.Context) error {
	n.host.Audit = audit.New(n.Logger)
	n.host.OnClose(feature.Closing(n.host.Audit.Close))
	settings, err := authz.ParseSettings(n.Properties)
	if err != nil || !settings.Enabled {
		return err
	}
	if value := strings.TrimSpace(n.Properties[config.AllowIfNoACL]); value != "" && !settings.AllowIfNoACL &&
		!strings.EqualFold(value, "false") {
		n.Logger.Warn(config.AllowIfNoACL+" is neither true nor false, and counts as false", "value", config.Mask(value))
	}
	n.host.Authorizer = authz.New(settings, func() *image.Image {
		if source := n.aclSource.Load(); source != nil {
			return (*source).Image()
		}
		return nil
	})
	return nil
}

// attachAuthorizer gives the authorizer the metadata, and returns it in the form that the handlers
// take.
func (n *Node) attachAuthorizer() handlers.Authorizer {
	if n.host.Authorizer == nil {
		return handlers.AllowAll{}
	}
	n.aclSource.Store(new(feature.Images(n.metadata)))
	return n.host.Authorizer
}

// warnAboutACLs reports settings with which the ACLs do not do what an operator would expect. It
// needs the metadata.
func (n *Node) warnAboutACLs(context.Context) error {
	count := n.metadata.Image().ACLs().Len()
	switch settings := n.aclSettings(); {
	case !settings.Enabled && count > 0:
		n.Logger.Warn("the cluster has ACLs, but this node does not enforce them: set "+
			config.AuthorizerClass+"="+config.StandardAuthorizer, "acls", count)
	case settings.Enabled && count == 0 && len(settings.SuperUsers) == 0 && !settings.AllowIfNoACL:
		n.Logger.Warn("every client request will be denied, because there are no ACLs and no super user to create " +
			"them: set " + config.SuperUsers)
	}
	return nil
}
