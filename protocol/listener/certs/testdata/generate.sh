#!/usr/bin/env bash
# Writes the stores in this directory with keytool and OpenSSL 3. The keys protect nothing.
# Its argument is the path of kafka-clients.jar, which Generate.java needs.
set -euo pipefail
cd "$(dirname "$0")"
rm -f ./*.jks ./*.p12 ./*.pem
kt() { keytool -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC -noprompt -storepass store-secret "$@"; }
key() { kt -genkeypair -startdate 2000/01/01 -validity 60000 "$@"; }

# Several entries: an authority and two keys that it signed.
key -keystore several.p12 -alias ca -dname CN=ca -keyalg EC -ext bc:c
key -keystore several.p12 -alias ec -dname CN=ec -keyalg EC -signer ca -ext san=dns:localhost
key -keystore several.p12 -alias rsa -dname CN=rsa -keyalg RSA -keysize 2048 -signer ca -ext san=dns:localhost
kt -keystore several.p12 -exportcert -rfc -alias ca -file ca.pem
kt -keystore several.p12 -delete -alias ca
kt -keystore several.p12 -importcert -alias root -file ca.pem

copy() { kt -importkeystore -srckeystore several.p12 -srcstorepass store-secret -srcalias ec "$@"; }
copy -destkeystore key-password.jks -deststoretype JKS -destkeypass key-secret
copy -destkeystore java8.p12 -J-Dkeystore.pkcs12.legacy
kt -importcert -keystore trust.jks -storetype JKS -alias ca -file ca.pem
kt -importcert -keystore trust-pkcs12.jks -alias ca -file ca.pem

export STORE=store-secret KEY=key-secret
openssl pkcs12 -legacy -in java8.p12 -passin env:STORE -nodes -out plain.pem
openssl pkcs12 -export -in plain.pem -passout env:STORE -out openssl.p12
openssl pkcs12 -export -in plain.pem -passout pass: -out no-password.p12
openssl pkcs12 -export -nokeys -in ca.pem -passout env:STORE -out trust-openssl.p12
openssl pkcs12 -export -nokeys -in ca.pem -passout pass: -certpbe NONE -nomac -out trust-open.p12
encrypt() { openssl pkcs8 -topk8 -provider legacy -provider default -in plain.pem -passout env:KEY "$@"; }
encrypt -out key-aes.pem
encrypt -v1 PBE-SHA1-3DES -out key-3des.pem
encrypt -v1 PBE-MD5-DES -out key-des.pem
openssl ec -in plain.pem -out key-sec1.pem
openssl ec -in plain.pem -aes128 -passout env:KEY -out key-traditional.pem
openssl crl2pkcs7 -nocrl -certfile plain.pem | openssl pkcs7 -print_certs -out chain.pem

java -cp "$1" Generate.java
