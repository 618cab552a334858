"""Starts the image with the Kafka module, prints its address, and stops it after a line of input."""
import sys

from testcontainers.community.kafka import KafkaContainer

# with_kraft wants a tag of 7.0.0 or higher.
for container in KafkaContainer(sys.argv[1]), KafkaContainer(sys.argv[2]).with_kraft():
    with container:
        print("address", container.get_bootstrap_server(), flush=True)
        input()
