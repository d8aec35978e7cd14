// Package track records what happens to jobs, and reads and changes those records.
package track
