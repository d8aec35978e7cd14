package admin_test

import (
	"log"
	"net/http"
	"os"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/processes/admin"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis"
)

func ExampleNewHandler() {
	client, err := consumer.LoadClient("consumer.yaml", []transport.Transport{redis.Transport()})
	if err != nil {
		log.Fatal(err)
	}
	dashboard, err := admin.NewHandler(client, admin.HandlerOptions{Prefix: "/jobs", Token: os.Getenv("ADMIN_TOKEN")})
	if err != nil {
		log.Fatal(err)
	}
	http.Handle("/jobs/", dashboard)
	log.Fatal(http.ListenAndServe("127.0.0.1:8080", nil))
}
