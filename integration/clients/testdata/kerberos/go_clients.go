// go_clients BROKER REALM USER: sarama and franz-go each log in with Kerberos, and write to the topic alice.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/IBM/sarama"
	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"
)

const realm, topic = "OTTLA.TEST", "alice"

var (
	broker, user           = os.Args[1], os.Args[3]
	keytabFile, configFile = os.Args[2] + "/users.keytab", os.Args[2] + "/krb5.conf"
)

func main() {
	fmt.Println("sarama:", writeWithSarama())
	fmt.Println("franz-go:", writeWithFranz())
}

func writeWithSarama() error {
	c := sarama.NewConfig()
	c.Producer.Return.Successes = true
	c.Net.SASL.Enable, c.Net.SASL.Mechanism = true, sarama.SASLTypeGSSAPI
	c.Net.SASL.GSSAPI = sarama.GSSAPIConfig{
		AuthType: sarama.KRB5_KEYTAB_AUTH, KeyTabPath: keytabFile, KerberosConfigPath: configFile,
		ServiceName: "kafka", Username: user, Realm: realm, DisablePAFXFAST: true,
	}
	producer, err := sarama.NewSyncProducer([]string{broker}, c)
	if err != nil {
		return err
	}
	_, _, err = producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder("sarama")})
	return err
}

func writeWithFranz() error {
	keys, err := keytab.Load(keytabFile)
	if err != nil {
		return err
	}
	conf, err := config.Load(configFile)
	if err != nil {
		return err
	}
	auth := kerberos.Auth{
		Client:  client.NewWithKeytab(user, realm, keys, conf, client.DisablePAFXFAST(true)),
		Service: "kafka", PersistAfterAuth: true,
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.SASL(auth.AsMechanism()))
	if err != nil {
		return err
	}
	return cl.ProduceSync(context.Background(), &kgo.Record{Topic: topic, Value: []byte("franz-go")}).FirstErr()
}
