// sarama BROKER TOPIC COUNT joins the group TOPIC as Telegraf does by default, prints COUNT records, commits and
// leaves.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"

	"github.com/IBM/sarama"
)

type printer struct{ count int }

func (printer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (printer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (p printer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for range p.count {
		m := <-claim.Messages()
		fmt.Println(m.Offset, string(m.Value))
		session.MarkMessage(m, "")
	}
	return nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	count, err := strconv.Atoi(os.Args[3])
	check(err)
	config := sarama.NewConfig()
	config.Version, config.Consumer.Offsets.Initial = sarama.V0_10_2_0, sarama.OffsetOldest
	group, err := sarama.NewConsumerGroup(os.Args[1:2], os.Args[2], config)
	check(err)
	check(group.Consume(context.Background(), os.Args[2:3], printer{count}))
	check(group.Close())
}
