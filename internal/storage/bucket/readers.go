package bucket

import (
	"net/url"
	"strconv"
	"strings"
)

// ReaderURL returns the store's URL as the readers of tables know it. At Azure, their form includes the account.
func (c Config) ReaderURL() string {
	u, err := parseURL(c.URL)
	if err != nil || u.Scheme != "az" {
		return c.String()
	}
	endpoint, account, err := parseAzureEndpoint(c.Endpoint)
	if err != nil {
		return c.String() // Open refuses this store
	}
	host := account + ".dfs.core.windows.net" // an emulator's readers take only the account from it
	if endpoint.Path == "" {
		host = strings.Replace(endpoint.Hostname(), ".blob.", ".dfs.", 1)
	}
	return (&url.URL{Scheme: "abfss", User: url.User(u.Host), Host: host, Path: u.Path}).String()
}

// ReaderProperties returns the Iceberg properties with which a reader finds the store. They hold no credentials.
func (c Config) ReaderProperties() map[string]string {
	properties := map[string]string{}
	endpoint := strings.TrimRight(c.Endpoint, "/")
	switch scheme, _, _ := strings.Cut(strings.ToLower(c.URL), ":"); scheme {
	case "s3":
		region, pathStyle := c.s3Access()
		properties["s3.region"], properties["client.region"] = region, region
		if endpoint != "" {
			properties["s3.endpoint"] = endpoint
			properties["s3.path-style-access"] = strconv.FormatBool(pathStyle)
			if !pathStyle {
				properties["s3.force-virtual-addressing"] = "true" // PyIceberg's name for it
			}
		}
	case "az":
		if _, account, err := parseAzureEndpoint(endpoint); err == nil {
			properties["adls.account-name"] = account
		}
	case "gs":
		if endpoint != "" {
			properties["gcs.service.host"] = endpoint
		}
	}
	return properties
}
