// Starts the image with Go's module, and runs a check with its address. The arguments are IMAGE CHECK.
package main

import (
	"context"
	"log"
	"os"
	"os/exec"

	"github.com/testcontainers/testcontainers-go/modules/kafka"
)

func main() {
	ctx := context.Background()
	container, err := kafka.Run(ctx, os.Args[1], kafka.WithClusterID("test-cluster"))
	must(err)
	brokers, err := container.Brokers(ctx)
	must(err)
	check := exec.Command(os.Args[2], brokers[0])
	check.Stderr = os.Stderr
	must(check.Run())
	must(container.Terminate(ctx))
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
