// Package jobrecord has the tracking record of a job, and the rules that merge an [Update] into it.
//
// Updates arrive late, twice and out of order, and [Rules.Apply] gives the same state for every order. The rules call no
// store. Each store fills an [Entry] from its own form, and encodes the changed one.
package jobrecord
