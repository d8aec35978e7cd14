// Package postgres, for applications, is the PostgreSQL transport. Jobs are rows of the table consumer_jobs,
// which `consumer db migrate` or [Driver.Migrate] creates.
//
// Pass [Transport] to a program that reads a config file. Without one, use [Open] for a URL or [NewFromPool]
// for a pool that the application already has.
//
// docs/reference/postgres.md is the manual, and docs/internals/postgres.md explains the design.
package postgres
