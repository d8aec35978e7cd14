// Package library has the Lua with which the PHP and Node libraries read and change a queue while no host runs.
// It builds on the driver's own scripts, and the libraries get generated copies. names.lua documents the arguments.
package library

import (
	"embed"

	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

//go:embed *.lua
var files embed.FS

// QueueScript returns the script that counts, lists and clears a queue.
func QueueScript() string { return assemble("queue") }

// RecordsScript returns the script of the NestJS module, which keeps a record of each job.
func RecordsScript() string {
	return assemble("records", "records_queue", "records_run", "records_remove", "records_adopt")
}

func assemble(names ...string) string {
	const dispatch = "return operations[ARGV[3]](cjson.decode(ARGV[4]))\n"
	source := read("names") + script.Source("keys", "keys_gaps") + read("inspect")
	for _, name := range names {
		source += read(name)
	}
	return source + dispatch
}

func read(name string) string {
	text, err := files.ReadFile(name + ".lua")
	if err != nil {
		panic(err)
	}
	return string(text)
}
