package node

import (
	"fmt"

	"ottla/internal/console/sso"
	"ottla/protocol/listener"
)

const (
	oidcIssuerKey = "ottla.console.oidc.issuer"
	oidcClientKey = "ottla.console.oidc.client.id"
	oidcSecretKey = "ottla.console.oidc.client.secret"
)

// prepareSSO checks the settings of the console's single sign-on. It does not contact the provider.
func (n *Node) prepareSSO() (err error) {
	v := n.static()
	o := sso.Options{
		Issuer: v.String(oidcIssuerKey), ClientID: v.String(oidcClientKey), ClientSecret: v.String(oidcSecretKey),
	}
	switch {
	case o.Issuer+o.ClientID+o.ClientSecret == "":
		return nil
	case o.Issuer == "" || o.ClientID == "":
		return fmt.Errorf("the console's single sign-on needs both %s and %s", oidcIssuerKey, oidcClientKey)
	case !n.secured():
		return fmt.Errorf("%s is set, but this node has no security, so its console asks for no login: "+
			"turn on TLS, SASL or an authorizer, or remove the setting", oidcIssuerKey)
	}
	settings := n.saslOptions(listener.Route{})
	settings.UsesGroups = n.usesGroups
	o.IdentityProvider, err = n.security.logins.IdentityProvider(oidcIssuerKey, o.Issuer, settings)
	if err != nil {
		return err
	}
	n.security.sso = sso.New(o)
	return nil
}
