package bucket

import (
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// azureVersion allows uploads of 5,000 MiB in one request, and marks directories in lists.
const azureVersion = "2021-08-06"

var errHasSnapshots = errors.New("the blob has snapshots (SnapshotsPresent)")

// azure is the provider for Azure Blob Storage.
type azure struct {
	*cloud
	account string
	key     []byte // nil if requests carry a token
}

func newAzure(c Config, container, prefix string) (backend, error) {
	wellFormed := regexp.MustCompile(`^[a-z0-9](-?[a-z0-9])+$`).MatchString(container)
	if !wellFormed || len(container) < 3 || len(container) > 63 {
		return nil, errors.New("ottla.storage.url must begin with a container's name of 3 to 63 lowercase letters, " +
			"digits and single hyphens; the account's address belongs in ottla.storage.endpoint")
	}
	if strings.Contains(prefix, "./") {
		return nil, errors.New("the prefix in ottla.storage.url has an element that ends with a dot, " +
			"which Azure does not support")
	}
	endpoint, account, err := parseAzureEndpoint(c.Endpoint)
	if err != nil {
		return nil, err
	}
	z := &azure{account: account}
	z.cloud = &cloud{
		provider: z, service: "Azure Blob Storage", endpoint: endpoint, bucket: container, prefix: prefix,
		transport: newTransport(c, c.StallTimeout), putStatus: http.StatusCreated, deleteStatus: http.StatusAccepted,
	}
	return z.cloud, z.chooseCredentials(c)
}

// parseAzureEndpoint never quotes the endpoint in its errors, because a wrong one may hold a secret.
func parseAzureEndpoint(text string) (_ *url.URL, account string, _ error) {
	invalid := errors.New("an az:// store needs its account's URL in ottla.storage.endpoint, without a container or " +
		"a signature: https://ACCOUNT.blob.core.windows.net, or http://HOST:PORT/ACCOUNT for an emulator")
	u, err := url.Parse(strings.TrimRight(text, "/"))
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" || strings.ContainsAny(text, "@?#") {
		return nil, "", invalid
	}
	u.Host = strings.ToLower(u.Host)
	account = strings.TrimPrefix(u.Path, "/")
	if strings.Contains(u.Host, ".blob.") || strings.Contains(u.Host, ".dfs.") {
		if u.Path != "" || strings.Contains(u.Host, ".dfs.") {
			return nil, "", invalid
		}
		account, _, _ = strings.Cut(u.Host, ".")
	}
	if !regexp.MustCompile(`^[a-z0-9]{3,24}$`).MatchString(account) {
		return nil, "", invalid
	}
	return u, account, nil
}

// putHeader uses MD5, because Azure does not take CRC32C.
func (z *azure) putHeader(body io.ReaderAt, size int64) (http.Header, error) {
	sum, err := checksumOf(body, size, true)
	return http.Header{"X-Ms-Blob-Type": {"BlockBlob"}, "Content-Md5": {base64.StdEncoding.EncodeToString(sum)}}, err
}

func (z *azure) authorize(request *http.Request, keys *lease) {
	request.Header.Set("X-Ms-Version", azureVersion)
	request.Header.Set("X-Ms-Date", time.Now().UTC().Format(http.TimeFormat))
	if z.key == nil {
		request.Header.Set("Authorization", "Bearer "+keys.SessionToken)
	} else {
		SignForAzure(request, z.account, z.key)
	}
}

func (z *azure) listQuery(prefix, marker string) url.Values {
	return url.Values{
		"restype": {"container"}, "comp": {"list"},
		"prefix": {prefix}, "marker": {marker}, "maxresults": {strconv.Itoa(maxPageKeys)},
	}
}

func (z *azure) decodePage(document []byte) (objects []Info, marker string, _ error) {
	var result struct {
		XMLName xml.Name `xml:"EnumerationResults"`
		Blobs   []struct {
			Name     string
			Size     int64  `xml:"Properties>Content-Length"`
			Modified string `xml:"Properties>Last-Modified"`
			Type     string `xml:"Properties>ResourceType"`
		} `xml:"Blobs>Blob"`
		NextMarker string
	}
	if err := xml.Unmarshal(document, &result); err != nil {
		return nil, "", err
	}
	for _, blob := range result.Blobs {
		if blob.Type == "directory" {
			continue // the account has a hierarchical namespace
		}
		modified, err := http.ParseTime(blob.Modified)
		if err != nil {
			return nil, "", err
		}
		objects = append(objects, Info{Key: blob.Name, Size: blob.Size, Modified: modified})
	}
	return objects, result.NextMarker, nil
}

func (z *azure) cause(e cloudRefusal) error {
	keys := z.credentials
	switch {
	case e.Code == "BlobNotFound":
		return ErrNotFound
	case e.Code == "SnapshotsPresent":
		return errHasSnapshots
	case e.Code == "ContainerNotFound":
		return fmt.Errorf("container %s does not exist at %s: create it, or correct ottla.storage.url",
			z.bucket, z.endpoint)
	case e.Code == "AuthenticationFailed":
		return fmt.Errorf("the key does not match account %s: check %s", z.account, keys.secretKeyName)
	case e.Code == "AuthorizationFailure": // Azure's answer to a blocked address, and Azurite's to a wrong key
		return fmt.Errorf("access denied: check %s, and that the network rules of account %s admit this node",
			keys.secretKeyName, z.account)
	case e.Code == "AuthorizationPermissionMismatch":
		return fmt.Errorf("access denied: the identity behind %s needs the role Storage Blob Data Contributor "+
			"on container %s", keys.accessKeyName, z.bucket)
	case e.Code == "KeyBasedAuthenticationNotPermitted":
		return fmt.Errorf("account %s does not allow its keys: use ottla.storage.credentials=instance", z.account)
	case e.Code == "Md5Mismatch", e.Code == "InvalidOperation" && strings.Contains(e.Message, "MD5"):
		return errNotIntact(z.endpoint, "its MD5 differs")
	}
	return nil
}
