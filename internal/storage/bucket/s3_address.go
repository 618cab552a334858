package bucket

// This file decides which host gets the requests, and whether the host or the path names the bucket.

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7/pkg/signer"

	"ottla/internal/base/lazy"
)

const (
	defaultRegion = "us-east-1"
	globalHost    = "s3.amazonaws.com"
	oldGlobalHost = "s3-external-1.amazonaws.com"
)

// regionalHost captures the region and the domain.
var regionalHost = lazy.Regexp(
	`(?:^|\.)s3(?:-fips|-outposts)?(?:\.dualstack)?[.-]([a-z]+(?:-[a-z]+)+-\d+)\.(?:vpce\.)?(.+)$`)

// amazonDomain returns the domain of the AWS partition that a region belongs to.
func amazonDomain(region string) string {
	for prefix, domain := range map[string]string{
		"cn-": "amazonaws.com.cn", "eusc-": "amazonaws.eu", "eu-isoe-": "cloud.adc-e.uk",
		"us-iso-": "c2s.ic.gov", "us-isob-": "sc2s.sgov.gov", "us-isof-": "csp.hci.ic.gov",
	} {
		if strings.HasPrefix(region, prefix) {
			return domain
		}
	}
	return "amazonaws.com"
}

func amazonHost(service, region string) string {
	return service + "." + region + "." + amazonDomain(region)
}

// regionOf returns the region of an endpoint of Amazon S3, or "" if it has none or is another store's.
func regionOf(endpoint *url.URL) string {
	match := regionalHost().FindStringSubmatch(endpoint.Hostname())
	if match == nil || match[2] != amazonDomain(match[1]) {
		return ""
	}
	return match[1]
}

// s3Address says where a bucket's requests go, and for which region they are signed.
type s3Address struct {
	endpoint *url.URL
	region   string
	virtual  bool // the bucket's name precedes the endpoint's host

	overruled bool // ottla.storage.endpoint is in another region than ottla.storage.region
}

func (c Config) s3Address(name string) (a s3Address, err error) {
	if a.endpoint, err = parseEndpoint(cmp.Or(c.Endpoint, "https://"+globalHost)); err != nil {
		return a, err
	}
	named := regionOf(a.endpoint)
	a.region = cmp.Or(c.Region, named, defaultRegion)
	validRegion := !strings.ContainsAny(c.Region, "/:@?#, \t\r\n")
	host := a.endpoint.Hostname()
	contradicts := named != "" && named != a.region
	// A FIPS or VPC endpoint is never exchanged for an ordinary one.
	ordinary := strings.HasPrefix(host, "s3.") || strings.HasPrefix(host, "s3-"+named+".")
	a.overruled = contradicts && ordinary
	// The global names stand for Amazon S3 as a whole. Their servers only redirect the requests of other regions.
	if host == globalHost || host == oldGlobalHost || a.overruled {
		a.endpoint.Host = amazonHost("s3", a.region)
		validRegion = regionOf(a.endpoint) == a.region
	}
	switch {
	case !validRegion:
		return a, errors.New("ottla.storage.region is not the name of a region, such as eu-west-1")
	case contradicts && !a.overruled:
		return a, fmt.Errorf("ottla.storage.endpoint is in region %s, but ottla.storage.region names another: "+
			"correct or remove one of them", named)
	}
	a.virtual, err = c.virtualHost(a.endpoint.Hostname(), name)
	return a, err
}

func (c Config) virtualHost(host, name string) (bool, error) {
	switch cmp.Or(c.Addressing, "auto") {
	case "auto":
		special := strings.HasPrefix(host, "s3-fips") || strings.HasPrefix(host, "s3-accelerate.")
		required := special && strings.HasSuffix(host, ".amazonaws.com")
		// Amazon's certificates do not cover a bucket whose name has a dot.
		return (c.Endpoint == "" || required) && !strings.Contains(name, "."), nil
	case "path":
		return false, nil
	case "virtual":
		if net.ParseIP(host) != nil {
			return false, errors.New("ottla.storage.addressing=virtual needs a host name in ottla.storage.endpoint, " +
				"not an IP address")
		}
		return true, nil
	}
	return false, errors.New("ottla.storage.addressing must be auto, path or virtual")
}

// EndpointWarning returns advice if the region overrules the endpoint, and otherwise "".
func (c Config) EndpointWarning() string {
	a, err := c.s3Address("")
	if err != nil || !a.overruled || !strings.HasPrefix(strings.ToLower(c.URL), "s3:") {
		return ""
	}
	return fmt.Sprintf("ottla.storage.endpoint is in another region than ottla.storage.region, so requests go to %s: "+
		"correct or remove one of them", a.endpoint.Host)
}

// s3Access returns the region for which requests are signed, and whether their path names the bucket. The region is
// empty unless c describes an S3 store.
func (c Config) s3Access() (region string, pathStyle bool) {
	u, err := parseURL(c.URL)
	if err != nil || u.Scheme != "s3" {
		return "", false
	}
	a, err := c.s3Address(u.Host)
	if err != nil {
		return "", false
	}
	return a.region, !a.virtual
}

// pinnedTransport sends requests to the store's endpoint. minio-go replaces a host of Amazon's with one from its own
// list of regions, and has no option against that.
type pinnedTransport struct {
	store *s3
	next  http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t pinnedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	s := t.store
	host := s.endpoint.Host
	if s.virtual {
		host = s.bucket + "." + host
	}
	if request.URL.Host != host {
		request = request.Clone(request.Context())
		request.URL.Host, request.Host = host, host
		keys := s.credentials.current.Load()
		request = signer.SignV4(*request, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, s.region)
	}
	return t.next.RoundTrip(request)
}
