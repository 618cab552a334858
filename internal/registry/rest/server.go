package rest

// This file has the routes with which tools identify a registry. They need no permission.

func (c *Call) getClusterID() (any, error) {
	clusters := map[string]string{"kafka-cluster": c.env.ClusterID, "schema-registry-cluster": "schema-registry"}
	return map[string]any{"scope": map[string]any{"path": []string{}, "clusters": clusters}}, nil
}

func (c *Call) getServerVersion() (any, error) {
	return map[string]string{"version": c.env.Version, "commitId": "unknown"}, nil
}
