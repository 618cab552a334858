package config

import (
	"strings"
	"testing"
)

func TestWhichArgumentsHoldASecret(t *testing.T) {
	const jaas = "listener.name.a.plain.sasl.jaas.config=M required "
	for want, pairs := range map[bool][]string{
		true: {
			"ottla.cluster.secret=s", " ssl.key.password = s", "listener.name.a.ssl.keystore.password=s",
			"ottla.storage.secret.key=s${env:A}", "ottla.push.secret=whsec_s", "plugin.api.token=s",
			jaas + `username="a" password="s";`, jaas + `password="${env:A}" user_b="s";`, jaas + "clientSecret=s;",
			"ottla.scram.initial.users=SCRAM-SHA-512=[name=a,password=s]", "ottla.push.url=https://a:s@a.invalid/",
			"=https://s@a.invalid", "=https://a.invalid/?v=1&access_token=s", "=http://a.invalid,http://a:s@b.invalid",
			jaas + `password=",s";`, jaas + `password=" s";`, jaas + `user_a="]s";`, jaas + `password=';s';`,
			jaas + `password="'s";`, jaas + `token="s";`, `ottla.scram.initial.users=SCRAM-SHA-512=[password=",s"]`,
		},
		false: {
			jaas + `password="" username="a";`, jaas + `password='${env:A}' tokenauth=true;`,
			"ssl.key.password=", "ssl.key.password=${env:A}", "ottla.cluster.secret=${file:/a:b}",
			"ssl.keystore.location=a.pem", "ssl.truststore.certificates=PEM", "ottla.storage.credentials=instance",
			"ottla.storage.kms.key=alias/a", "ottla.cluster.secret.optional=true", "ottla.share.order=key",
			jaas + ";", jaas + `username="a" password="${env:A}";`, jaas + `useKeyTab=true storeKey=true keyTab="/a";`,
			"ottla.scram.initial.users=SCRAM-SHA-512=[name=a,password=${env:A}]",
			"ottla.push.url=https://a.invalid/a@b?v=1",
			"=https://a:${env:A}@a.invalid", "=https://a.invalid/?token=${env:A}", "=s3://bucket/prefix",
		},
	} {
		for _, pair := range pairs {
			if name, value, _ := strings.Cut(pair, "="); HoldsSecret(name, value) != want {
				t.Errorf("%s: want %t", pair, want)
			}
		}
	}
}
