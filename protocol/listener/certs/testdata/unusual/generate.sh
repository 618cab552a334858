#!/bin/sh
# Writes the files of this directory. Needs openssl 3.0, keytool, and Bouncy Castle's jar in $BCPROV.
set -eu
cd "$(dirname "$0")"
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
rm -f ./*.p12
days="-days 36500"
curve() { openssl genpkey -algorithm EC -pkeyopt "ec_paramgen_curve:$1" -out "$2"; }
curve P-256 node.key
curve P-256 "$work/ca.key"
curve secp256k1 secp256k1.key
openssl dsaparam -genkey -noout -out "$work/dsa.key" 2048
for name in ca dsa; do openssl req -x509 $days -key "$work/$name.key" -subj "/CN=$name" -out "$work/$name.pem"; done
cat "$work/ca.pem" "$work/dsa.pem" > authorities.pem
openssl req -x509 $days -key "$work/ca.key" -subj /CN=CA -outform DER -out respelled.der
issue() {
	file=$1 issuer=$2
	shift 2
	openssl req -new -key node.key -subj /CN=node |
		openssl x509 -req $days -CA "$work/$issuer.pem" -CAkey "$work/$issuer.key" -out "$file" "$@"
}
issue version-1.pem ca
issue negative-serial.pem ca -set_serial -5
issue sha1.pem ca -sha1
issue dsa-signed.pem dsa
openssl req -x509 $days -newkey rsa:512 -nodes -subj /CN=node -keyout - > rsa-512.pem
store="-genkeypair -dname CN=node -validity 36500 -storetype PKCS12 -storepass store-secret"
keytool $store -keyalg DSA -keystore dsa.p12
keytool $store -keyalg RSA -keystore bouncy-castle.p12 -providername BC -providerpath "$BCPROV" \
	-providerclass org.bouncycastle.jce.provider.BouncyCastleProvider
