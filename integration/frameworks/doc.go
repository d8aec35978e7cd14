// Package frameworks runs one acceptance scenario on a small real application of each web framework.
//
// The application is built outside the checkout from the packaged library. It gets jobs from web
// requests while no host runs, loses its database between jobs, and is deployed under load. Every job
// must finish, and none may become a dead letter.
//
// An application is a directory in testdata that meets this contract:
//
//   - Its web server listens on 127.0.0.1:$PORT. GET /up answers 200. POST /orders/N publishes one job for
//     the integer N to the process "app" and answers with a 2xx status.
//   - The job runs INSERT INTO done (id, release) VALUES (N, 'release-1') on the framework's own connection.
//   - Its servers are in DATABASE_URL (or PGHOST, PGPORT, PGUSER and PGDATABASE), REDIS_URL and CONSUMER_URL.
//     The tables "done" and "consumer_outbox" exist.
package frameworks
