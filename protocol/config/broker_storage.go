package config

// StorageID is the cluster-wide config that holds the id of the object store that the cluster uses.
const StorageID = "ottla.storage.id"

// KeepUnlisted is the cluster-wide config that protects the objects which the catalog may have lost.
const KeepUnlisted = "ottla.storage.keep.unlisted"

// storageRows are the settings of the object store. Kafka's own are in broker_remote.go.
var storageRows = []row{
	{"ottla.storage.url", String, "", ReadOnly, applied, nil,
		"The object store of tiered topics and tables: a URL that begins with file://, s3://, gs:// or az://, " +
			"such as s3://BUCKET/PREFIX. All brokers must see the same store. If it is not set, it is the " +
			"directory ottla.objects in the first log directory."},
	{"ottla.storage.endpoint", String, "", ReadOnly, applied, nil,
		"URL of the store's service, used as given. If it is not set, it is the cloud's public endpoint. " +
			"With az:// it is the storage account's URL, and required."},
	{"ottla.storage.region", String, "", ReadOnly, applied, nil,
		"Region of an S3 bucket. If it is not set, requests are signed for us-east-1."},
	{"ottla.storage.addressing", String, "auto", ReadOnly, applied, oneOf("auto", "path", "virtual"),
		"Where requests to an s3:// store name the bucket: 'path' is HOST/BUCKET and 'virtual' is BUCKET.HOST. " +
			"'auto' is 'path' with ottla.storage.endpoint, unless Amazon requires 'virtual' there."},
	{"ottla.storage.kms.key", String, "", ReadOnly, applied, nil,
		"ARN, id or alias of the KMS key with which an s3:// store encrypts new objects (SSE-KMS). If it is not " +
			"set, the bucket's default encryption applies."},
	{"ottla.storage.credentials", String, "static", ReadOnly, applied, oneOf("static", "environment", "instance"),
		"The only source of the store's credentials: 'static' is ottla.storage.access.key and " +
			"ottla.storage.secret.key, 'environment' the provider's variables, and 'instance' the role or " +
			"identity of the machine, container or service account."},
	{"ottla.storage.access.key", Password, null, ReadOnly, applied, nil,
		"Access key id of static credentials, or the name of an Azure storage account."},
	{"ottla.storage.secret.key", Password, null, ReadOnly, applied, nil, "Secret key of static credentials."},
	{"ottla.storage.object.bytes", Long, "67108864", ClusterWide, applied, between(1024, 1<<30),
		"A partition's records are uploaded when this many bytes wait. Under a memory limit the default is at " +
			"most 1/32 of that limit."},
	{"ottla.storage.upload.interval.ms", Long, "900000", ClusterWide, applied, atLeast(1),
		"A partition's records are uploaded when the oldest has waited this long. Milliseconds."},
	{"ottla.storage.journal.interval.ms", Long, "10000", ClusterWide, applied, atLeast(100),
		"How often changes to metadata, committed offsets, queue positions and the list of objects are " +
			"uploaded for 'ottla cluster restore'. Milliseconds."},
	{"ottla.storage.delete.delay.ms", Long, "600000", ClusterWide, applied, atLeast(0),
		"How long an object stays in the store after retention or compaction has dropped it, so that reads in " +
			"progress can finish. Milliseconds."},
	{KeepUnlisted, Boolean, "false", ClusterWide, applied, nil,
		"Keeps the objects of tiered topics that the catalog does not list, because they may be the only copy of " +
			"records. An unclean election of __ottla_objects sets it. 'ottla storage release' unsets it."},
	{"ottla.storage.cache.bytes", Long, "268435456", ReadOnly, applied, atLeast(1 << 20),
		"Memory for records that are read from the object store. Under a memory limit the default is at most " +
			"an eighth of that limit."},
	{NewTopicsDiskless, Boolean, "false", ClusterWide, applied, nil,
		"Sets diskless.enable=true on each new topic that does not say otherwise. Existing topics do not change."},
	{"ottla.diskless.linger.ms", Long, "250", ClusterWide, applied, between(1, 5000),
		"A broker uploads the records of diskless topics this long after its previous upload began. A lower value " +
			"means less latency and more requests. Milliseconds."},
	{"ottla.diskless.object.bytes", Long, "8388608", ClusterWide, applied, between(1024, 64<<20),
		"A broker uploads the records of diskless topics at once when this many bytes wait."},
	{"ottla.diskless.sweep.interval.ms", Long, "300000", ClusterWide, applied, atLeast(1000),
		"How often the cluster looks for shared objects of diskless topics that it no longer needs. A produce " +
			"request whose upload takes longer may have to be retried. Milliseconds."},
	{StorageID, String, "", ClusterWide, applied, nil,
		"Id of the object store that all brokers have seen. While there is a tiered topic or a table, a broker " +
			"that does not see this store cannot register. Set by the cluster."},
}
