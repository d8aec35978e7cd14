//go:build !unix

package usertoken

import "io/fs"

// Windows has no mode bits. The file inherits the access list of the user's profile, which is private.

func isOwn(fs.FileInfo) bool { return true }

func isShared(fs.FileInfo) bool { return false }
