package demo

import (
	"fmt"
	"os"
	"strings"
	"time"

	"ottla/internal/admin"
	"ottla/internal/throwaway"
)

const guideText = `
The demo is ready. Open its console:  http://{http}/

  brokers  {brokers}
  orders   a topic of Avro records, which is also an Iceberg table
  billing  a consumer group that lags, beside "shipping", which keeps up
  emails   a queue with three dead letters

Three things to try in another terminal:

1. Read orders as JSON, and see how far billing is behind:
     {ottla} consume orders --decode --count 5{flags}
     {ottla} group describe billing{flags}

2. Take a job from the queue, look at the queue, and send its dead letters back:
     {ottla} consume emails --share --count 1{flags}
     {ottla} queue describe emails{flags}
     {ottla} queue redrive emails{flags}

3. Query the orders with SQL (docs/use/tables.md says how to get DuckDB):
     duckdb -c "ATTACH '' AS lake (TYPE iceberg, ENDPOINT 'http://{http}/iceberg', AUTHORIZATION_TYPE 'none');
       SELECT product, sum(quantity) AS sold FROM lake.ottla.orders GROUP BY product ORDER BY sold DESC"
`

const clusterText = `
Then kill node %d, and watch the console. The others take over, and the node returns after %s:
     kill -9 %d
     {ottla} cluster health{flags}
`

// guide tells the user what the demo has, in commands that can be pasted.
func guide(nodes []*throwaway.Node, downtime time.Duration) string {
	text := guideText
	if last := nodes[len(nodes)-1]; len(nodes) > 1 {
		text += fmt.Sprintf(clusterText, last.ID, downtime, last.Process().Pid)
	}
	brokers := strings.Join(kafkaAddresses(nodes), ",")
	return strings.NewReplacer(
		"{ottla}", admin.ShellQuote(os.Args[0]), "{http}", reachable(nodes[0].HTTP), "{brokers}", brokers,
		"{flags}", " -b "+reachable(nodes[0].Kafka), // always, because the other terminal's variables may name a real cluster
	).Replace(text) + "\nCtrl-C stops the demo, and deletes its data."
}
