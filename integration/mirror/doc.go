// Package mirror tests mirrors of Apache Kafka and of another ottla on real processes. It is built only with
// the tag "mirror": run `make mirror`.
package mirror
