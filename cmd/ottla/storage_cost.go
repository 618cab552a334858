package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"ottla/internal/admin/storageadmin"
)

func printStorageCosts(c *cobra.Command, out *output, s *storageadmin.StorageStatus) error {
	if s.InDirectory() {
		return nil
	}
	if len(s.Unused) > 0 {
		return printTopicCosts(c, out, s)
	}
	w := c.OutOrStdout()
	requests := fmt.Sprintf("requests are estimated once every broker has run for %.0f minutes",
		storageadmin.MinCostUptime.Minutes())
	if usd := s.Cost.RequestsUSD; usd != nil {
		requests = fmt.Sprintf("$%.2f for the requests of all topics, at each broker's average rate since its start", *usd)
	}
	_, err := fmt.Fprintf(w, "\nEstimate for a month at the list prices of S3 Standard, without data transfer:\n"+
		"  $%.2f to store the %s above\n  %s\n", s.Cost.StorageUSD, byteSize(s.Bytes()), requests)
	if err != nil {
		return err
	}
	return printTopicCosts(c, out, s)
}

func printTopicCosts(c *cobra.Command, out *output, s *storageadmin.StorageStatus) error {
	if s.AtAzureOrGoogle() {
		return nil
	}
	w, costs := c.OutOrStdout(), s.TopicCosts
	if len(costs) == 0 {
		_, err := fmt.Fprintln(w, "\nA topic's cost with and without diskless is estimated once producers write to it.")
		return err
	}
	fmt.Fprint(w, "\nEstimate for a month of each topic's writes: requests, and transfer if each rack is an AWS zone:\n")
	topics := table{columns: []string{"topic", "diskless", "written", "racks", "without diskless", "with diskless"}}
	for _, t := range costs {
		topics.rows = append(topics.rows, []any{t.Topic, t.Diskless, byteSize(t.BytesPerSecond).String() + "/s", t.Racks,
			fmt.Sprintf("$%.2f", t.ReplicatedUSD), fmt.Sprintf("$%.2f", t.DisklessUSD)})
	}
	if err := out.print(c, topics); err != nil {
		return err
	}
	if costs[0].Racks == 1 {
		fmt.Fprintln(w, "No transfer is counted within one rack. If the brokers are in several zones, set broker.rack.")
	}
	_, err := fmt.Fprintln(w, "Diskless topics share their uploads, so switching several on costs less than their sum.")
	return err
}
