package external

// This file has what is special about AWS Glue and S3 Tables.

import (
	"errors"
	"fmt"

	"ottla/internal/base/lazy"
	"ottla/internal/storage/bucket"
)

var (
	// amazonURL captures the service and the region, also of FIPS and VPC endpoints.
	amazonURL = lazy.Regexp(
		`^https://(?:[^/]+\.)?(glue|s3tables)(?:-fips)?\.([a-z0-9-]+)\.(?:vpce\.)?(?:amazonaws\.com(?:\.cn)?|api\.aws)[:/]`)
	// s3TablesLocation matches the bucket that S3 Tables makes for a table. Amazon reserves the suffix.
	s3TablesLocation = lazy.Regexp(`^s3://[^/]+--table-s3(/|$)`)
)

// setUpSigning gives c a signer if its URL or its settings name an AWS service.
func (c *Catalog) setUpSigning() (err error) {
	var region string
	if match := amazonURL().FindStringSubmatch(c.root); match != nil {
		if c.config.SigningName != "" && c.config.SigningName != match[1] {
			return errors.New("ottla.iceberg.catalog.signing.name is not the service in ottla.iceberg.catalog.url: remove it")
		}
		c.config.SigningName, region = match[1], match[2]
	}
	switch name := c.config.SigningName; {
	case name == "":
		return nil
	case name != "glue" && name != "s3tables":
		return errors.New("ottla.iceberg.catalog.signing.name must be glue or s3tables")
	case c.config.Token != "" || c.config.Credential != "":
		return errors.New("requests to AWS are signed with the store's credentials: " +
			"remove ottla.iceberg.catalog.token and ottla.iceberg.catalog.credential")
	case name == "s3tables" && c.config.Warehouse == "":
		return errors.New("ottla.iceberg.catalog.warehouse must be the table bucket's ARN for S3 Tables")
	}
	if c.signer, err = bucket.NewSigner(c.config.Store, c.config.SigningName, region); err != nil {
		return fmt.Errorf("requests to ottla.iceberg.catalog.url are signed with the store's credentials: %w", err)
	}
	return nil
}

// inS3Tables reports whether t lives in a bucket of S3 Tables, which has none of our files.
func (c *Catalog) inS3Tables(t *tableCopy) bool {
	return c.signer != nil && s3TablesLocation().MatchString(t.Location)
}
