package node

// startingText is the console's page until the node admits clients.
func (n *Node) startingText() string {
	if n.metrics.controller.OutOfContact() == 0 {
		return "The node is still starting. Its log says what it is waiting for."
	}
	if n.self.Unreached() {
		return "Still starting: " + unreachedReason + "."
	}
	return "The node is still starting, and waits for the metadata quorum: a majority of the voters is down or " +
		"unreachable.\nIt knows nothing current about the cluster, and serves no clients until the quorum is back.\n" +
		"Start the stopped controllers on their own data directories, or repair the network to them; this node's " +
		"log names the addresses that do not answer.\nIf a majority is lost for good, stop this node and run " +
		"`ottla cluster recover --data DIR`."
}
