//go:build unix && !linux

package builtin

import "golang.org/x/sys/unix"

func readPipe(fd uintptr, data []byte) (int, error) { return unix.Read(int(fd), data) }

func writePipe(fd uintptr, data []byte) (int, error) { return unix.Write(int(fd), data) }
