// Rootconfig writes the repository's consumer.yaml from the template of init, to the path in its argument.
package main

import (
	"log"
	"os"

	"github.com/goconsumer/consumer/internal/ops/scaffold"
)

func main() {
	if err := os.WriteFile(os.Args[1], scaffold.RootConfig(), 0o644); err != nil {
		log.Fatal(err)
	}
}
