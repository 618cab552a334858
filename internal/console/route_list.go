package console

import (
	"slices"
	"strings"
)

// Routes returns "METHOD path" for every page and action, so that a suite can check that it drives all.
func Routes() []string {
	var all []string
	for _, r := range routes() {
		all = append(all, r.method+" "+strings.TrimSuffix(r.path, "{$}"))
	}
	return all
}

// clusterRoutes lists the pages about groups, nodes and access.
func clusterRoutes() []route {
	return slices.Concat(groupRoutes(), queueRoutes(), transactionRoutes(), nodeRoutes(), reassignmentRoutes(),
		mirrorRoutes(), storageRoutes(), brokerConfigRoutes(), clientRoutes(), userRoutes(), aclRoutes(), quotaRoutes())
}
