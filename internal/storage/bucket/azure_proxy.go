package bucket

// With the identity bindings of AKS, a pod gets its tokens from a proxy in its cluster, and not from Entra ID.

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
)

const (
	azureProxyVariable  = "AZURE_KUBERNETES_TOKEN_PROXY"
	azureSNIVariable    = "AZURE_KUBERNETES_SNI_NAME"
	azureCAFileVariable = "AZURE_KUBERNETES_CA_FILE"
	azureCADataVariable = "AZURE_KUBERNETES_CA_DATA"
)

// checkAzureProxy refuses variables that would not be in force. It never quotes the URL, which may hold a secret.
func checkAzureProxy() error {
	proxy, caFile, caData := variable(azureProxyVariable), variable(azureCAFileVariable), variable(azureCADataVariable)
	u, err := url.Parse(proxy)
	switch {
	case proxy == "" && caFile+caData+variable(azureSNIVariable) == "":
		return nil
	case proxy == "":
		return fmt.Errorf("%s, %s and %s have no effect without %s",
			azureSNIVariable, azureCAFileVariable, azureCADataVariable, azureProxyVariable)
	case err != nil || u.Scheme != "https" || u.Host == "" || strings.ContainsAny(proxy, "@?#"):
		return errors.New(azureProxyVariable + " must have the form https://HOST[:PORT][/PATH]")
	case caFile != "" && caData != "":
		return fmt.Errorf("set only one of %s and %s", azureCAFileVariable, azureCADataVariable)
	case variable("AZURE_FEDERATED_TOKEN_FILE") == "":
		return errors.New(azureProxyVariable + " needs AZURE_FEDERATED_TOKEN_FILE")
	}
	return nil
}

// azureProxyTLS trusts only the proxy's certificate authority, or the system's if the variables name none.
func azureProxyTLS() (_ *tls.Config, err error) {
	c := &tls.Config{ServerName: variable(azureSNIVariable)}
	source, authority := azureCADataVariable, []byte(variable(azureCADataVariable))
	if file := variable(azureCAFileVariable); file != "" {
		source = azureCAFileVariable
		if authority, err = os.ReadFile(file); err != nil {
			return nil, fmt.Errorf("read %s: %w", source, err)
		}
	} else if len(authority) == 0 {
		return c, nil
	}
	c.RootCAs = x509.NewCertPool()
	if !c.RootCAs.AppendCertsFromPEM(authority) {
		return nil, errors.New(source + " has no certificate in PEM format")
	}
	return c, nil
}
