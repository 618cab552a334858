package main

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"ottla/internal/admin"
	"ottla/internal/admin/setup"
)

func newSecurity() *cobra.Command {
	c := &cobra.Command{
		Use:   "security",
		Short: "Create the certificates, first user and settings of a secured cluster",
	}
	c.AddCommand(newSecurityInit(), newSecurityAddNode(), newSecurityRenew(), newSecurityIssue())
	return c
}

// securityFlags adds the flags that all security commands have.
func securityFlags(c *cobra.Command, d *setup.Directory) {
	c.Flags().StringVar(&d.Path, "dir", "security", "`DIR` of the certificate authority and the generated files")
	d.Days = 730
	c.Flags().Var((*dayCount)(&d.Days), "days", "a new certificate is valid for `N` days")
}

const installDirUsage = "`DIR` that a node's files are copied to on its host (default: they stay where they are)"

func newSecurityInit() *cobra.Command {
	var d setup.Directory
	var cluster setup.Cluster
	c := &cobra.Command{
		Use:   "init",
		Short: "Create everything that a new cluster needs for TLS, logins and ACLs",
		Long: `Create a certificate authority, a certificate and a server.properties for each node, and an
administrator with a client properties file. Clients log in with SCRAM over TLS, and can do only
what ACLs allow. Nodes talk to each other over mutual TLS, on the port after the clients' one.

The command works offline and never overwrites a file. The settings are for a new cluster.`,
		Example: `  ottla security init
  ottla security init --nodes a.example.org,b.example.org,c.example.org --install-dir /etc/ottla`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			nodes, err := d.Init(cluster)
			if err != nil {
				return err
			}
			fmt.Fprintf(c.OutOrStdout(), "Created %s. Keep it private, and copy ca.key to no node.\n\n", d.Path)
			printStart(c, nodes...)
			fmt.Fprintf(c.OutOrStdout(), "\nThen connect as %s:\n  export OTTLA_CLIENT_CONFIG=%s\n  ottla cluster health\n",
				cluster.Admin, admin.ShellQuote(filepath.Join(d.Path, setup.AdminFile)))
			return nil
		},
	}
	securityFlags(c, &d)
	c.Flags().StringSliceVar(&cluster.Nodes, "nodes", []string{"localhost"},
		"the nodes as clients reach them, as `HOST[:PORT],...`; the default port is 9092")
	c.Flags().StringVar(&cluster.Admin, "admin", "admin", "`NAME` of the first user, who may do everything")
	c.Flags().StringVar(&cluster.InstallDir, "install-dir", "", installDirUsage)
	return c
}

func printStart(c *cobra.Command, nodes ...setup.Node) {
	for _, n := range nodes {
		command := "ottla serve --config " + admin.ShellQuote(n.Config)
		if n.SharesHost {
			command += fmt.Sprintf(" --data ottla-data-%d --http 127.0.0.1:%d", n.ID, 9080+100*(n.ID-1))
		}
		if installed := filepath.Dir(n.Config); installed != n.Dir {
			fmt.Fprintf(c.OutOrStdout(), "Copy the files in %s to %s on %s, and start node %d:\n",
				n.Dir, installed, n.Host, n.ID)
		} else {
			fmt.Fprintf(c.OutOrStdout(), "Start node %d on %s:\n", n.ID, n.Host)
		}
		fmt.Fprintf(c.OutOrStdout(), "  %s\n", command)
	}
}

func newSecurityAddNode() *cobra.Command {
	var d setup.Directory
	var installDir string
	c := &cobra.Command{
		Use:     "add-node HOST[:PORT]",
		Short:   "Create the certificate and settings of one more node",
		Example: "  ottla security add-node d.example.org --install-dir /etc/ottla",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			node, err := d.AddNode(args[0], installDir)
			if err == nil {
				printStart(c, node)
			}
			return err
		},
	}
	securityFlags(c, &d)
	c.Flags().StringVar(&installDir, "install-dir", "", installDirUsage)
	return c
}

func newSecurityRenew() *cobra.Command {
	var d setup.Directory
	c := &cobra.Command{
		Use:   "renew",
		Short: "Replace the certificate and key of every node",
		Long: `Replace the certificate and key of every node, and print the files. Copy each over the one that
its node uses. A running node loads it within seconds, and open connections stay open.`,
		Example: "  ottla security renew",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			files, err := d.Renew()
			for _, file := range files {
				fmt.Fprintln(c.OutOrStdout(), file)
			}
			return err
		},
	}
	securityFlags(c, &d)
	return c
}

func newSecurityIssue() *cobra.Command {
	var d setup.Directory
	c := &cobra.Command{
		Use:   "issue NAME",
		Short: "Create a client certificate for mutual TLS",
		Long: `Create a key and a client certificate in one PEM file, and print the file's name. On a listener
with ssl.client.auth=required, its owner is the principal User:CN=NAME.`,
		Example: "  ottla security issue billing",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			file, err := d.IssueClient(args[0])
			if err == nil {
				fmt.Fprintln(c.OutOrStdout(), file)
			}
			return err
		},
	}
	securityFlags(c, &d)
	return c
}
