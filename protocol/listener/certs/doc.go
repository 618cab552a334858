// Package certs builds TLS configurations from Kafka's ssl.* settings, for listeners and for clients.
//
// A Store reads a key store and a trust store in PEM, PKCS12 or JKS format, and reads them again when
// they change. New connections use the new material; open ones are not affected.
//
//	store.go      the Store: loading, reloading, and the tls.Config for each side
//	settings.go   protocols, cipher suites, client authentication
//	material.go   which settings name which files, and the checks on their content
//	trust.go      verification of peers, as Java does it
//	refused.go    the algorithms that are refused, and warnings about a store's content
//	change.go     Kafka's checks on a dynamic change of the stores
//	pem.go, pkcs12.go, jks.go
//	              the three formats; pbe.go and rc2.go decrypt their keys, and ber.go reads BER
//	principal.go  the user behind a certificate
//	name.go       a distinguished name as Java's X500Principal spells it
//	rules.go      ssl.principal.mapping.rules
//	explain.go    handshake errors for operators
//	authority.go  a small certificate authority
//
// The formats are parsed here because the available libraries read neither PKCS12 files with several
// keys or a separate key password, nor trust stores made by openssl. Only files that the operator
// names are parsed, never input from the network.
package certs
