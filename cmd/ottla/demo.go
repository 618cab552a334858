package main

import (
	"log"
	"time"

	"github.com/spf13/cobra"

	"ottla/internal/demo"
	"ottla/internal/throwaway"
)

func newDemo() *cobra.Command {
	var o demo.Options
	c := &cobra.Command{
		Use:   "demo",
		Short: "Run a throw-away node or cluster with sample data and live clients",
		Long: `Run a throw-away node with a small shop on it: orders in Avro, a consumer group that lags, a queue
with dead letters, and an Iceberg table. The demo prints the console's address and three things to
try. Ctrl-C stops it, and deletes its data.

Without --listen and --http, the demo listens on 127.0.0.1 only. It takes the ports of "ottla serve"
if they are free, and others if not. Its data is in a new directory below $TMPDIR, and it ignores the
variables that configure a node. With --nodes 3 you can kill a node, and watch the cluster heal.`,
		Example: `  ottla demo
  ottla demo --nodes 3
  ottla demo --listen :9092 --http :9080`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if o.Nodes != 1 && o.Nodes != 3 {
				return usageErrorf(c, "invalid --nodes %d: use 1 or 3", o.Nodes)
			}
			if o.Nodes != 1 && o.Listen != "" {
				return usageErrorf(c, "--listen needs --nodes 1")
			}
			if o.Binary, err = ownBinary(); err != nil {
				return err
			}
			if err := throwaway.ClearEnvironment(); err != nil {
				return err
			}
			o.Out = log.New(c.OutOrStdout(), "", 0)
			ctx, stop := untilStopped(c.Context(), 0)
			defer stop()
			return demo.Run(ctx, o)
		},
	}
	c.Flags().IntVar(&o.Nodes, "nodes", 1, "run `N` nodes: 1 or 3")
	c.Flags().StringVar(&o.Listen, "listen", "", "`HOST:PORT` for Kafka clients, such as :9092 in a container")
	c.Flags().StringVar(&o.HTTP, "http", "", "`HOST:PORT` for the console of the first node")
	c.Flags().BoolVar(&o.FreePorts, "free-ports", false, "pick any free ports, and leave 9092 and 9080 to other programs")
	c.Flags().DurationVar(&o.Downtime, "downtime", 30*time.Second, "how long a node that you have killed stays down")
	return c
}
