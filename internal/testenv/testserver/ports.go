package testserver

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"syscall"
)

// Servers listen below the ephemeral port range (from 32768 on Linux, 49152 elsewhere), because an
// outgoing connection could take the port of a restarting server.
const firstPort, endPort = 17000, 25000

// reserved holds the UDP sockets that reserve this process's port numbers.
var reserved struct {
	sync.Mutex
	numbers []net.PacketConn
}

// FreePorts returns n distinct free loopback ports. They stay reserved across all test processes
// until this process exits.
func FreePorts(n int) ([]string, error) {
	var free []string
	for _, offset := range rand.Perm(endPort - firstPort) {
		if len(free) == n {
			return free, nil
		}
		if port := strconv.Itoa(firstPort + offset); reserve(port) {
			free = append(free, port)
		}
	}
	return nil, fmt.Errorf("only %d of %d ports are free from %d to %d", len(free), n, firstPort, endPort-1)
}

// reserve claims a port number by binding its UDP port, which no broker uses. It fails if the TCP
// port is in use.
func reserve(port string) bool {
	addr := net.JoinHostPort("127.0.0.1", port)
	number, err := net.ListenPacket("udp", addr)
	if err != nil {
		return false
	}
	if !canBind(number.LocalAddr().(*net.UDPAddr).Port) {
		number.Close()
		return false
	}
	reserved.Lock()
	defer reserved.Unlock()
	reserved.numbers = append(reserved.numbers, number)
	return true
}

// canBind reports whether a loopback TCP port is free. No process may start meanwhile, because its copy
// of the socket would keep the port in use after the call.
func canBind(port int) bool {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return false
	}
	defer syscall.Close(socket)
	return syscall.Bind(socket, &syscall.SockaddrInet4{Port: port, Addr: [4]byte{127, 0, 0, 1}}) == nil
}

// FreeAddress is FreePorts for one loopback address.
func FreeAddress() (string, error) {
	free, err := FreePorts(1)
	if err != nil {
		return "", err
	}
	return net.JoinHostPort("127.0.0.1", free[0]), nil
}
