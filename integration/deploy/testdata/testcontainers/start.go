// Starts the image with the Kafka module, prints its address, and stops it after a byte of input.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/testcontainers/testcontainers-go/modules/kafka"
)

func main() {
	ctx := context.Background()
	container, err := kafka.Run(ctx, os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	brokers, err := container.Brokers(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("address", brokers[0])
	_, err = os.Stdin.Read(make([]byte, 1))
	if err := errors.Join(err, container.Terminate(ctx)); err != nil {
		log.Fatal(err)
	}
}
