package testserver

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"
	"time"
)

const (
	// slotsPerCore is high because most tests wait for leases and timeouts.
	slotsPerCore = 8
	// busySlotsPerCore of them are given out while the machine is busy.
	busySlotsPerCore = 3
	// busyThreadsPerCore is the number of runnable threads above which the machine is busy.
	busyThreadsPerCore = 2
	// busyLoadPerCore is the load average above which it is busy unless half of its cores are idle.
	busyLoadPerCore = 5
	// turnInterval is the time between two attempts of a process to get its turn.
	turnInterval = 25 * time.Millisecond
)

// slots limit the tests that run at once in all processes. A slot is a lock on a file, so a killed
// process frees its slots.
type slots struct {
	dir       string
	total     int
	whileBusy int
	isBusy    func() bool // takes a moment, which paces the attempts of a waiting test
	// onePerProcess lets a process that holds nothing go ahead at once, as the job server of make does.
	// Otherwise each of a package's short serial tests would queue behind the long tests of others.
	onePerProcess bool
}

func machineSlots() slots {
	total, err := strconv.Atoi(os.Getenv("CONSUMER_TEST_SLOTS"))
	if err != nil || total < 1 {
		total = slotsPerCore * runtime.GOMAXPROCS(0)
	}
	return slots{
		dir:           filepath.Join(os.TempDir(), fmt.Sprint("consumer-slots-", os.Getuid())),
		total:         total,
		whileBusy:     max(1, total*busySlotsPerCore/slotsPerCore),
		isBusy:        machineIsBusy,
		onePerProcess: true,
	}
}

// forHeavyTests returns a slot for each heavy test that fits into a busy machine, and half as many
// again while it is not busy.
func (s slots) forHeavyTests() slots {
	fitting := max(1, s.whileBusy/heavyShare)
	return slots{dir: filepath.Join(s.dir, "heavy"), total: fitting + fitting/2, whileBusy: fitting, isBusy: s.isBusy}
}

// await waits for n slots. One process waits at a time, so small requests cannot starve a large one.
// As soon as mayGoAhead is true, it returns those that are free.
func (s slots) await(n int, mayGoAhead func() bool) (locks, error) {
	n = min(n, s.total)
	turn, err := s.awaitTurn(mayGoAhead)
	if err != nil {
		return nil, err
	}
	defer turn.release()
	for busy := true; !mayGoAhead(); busy = s.isBusy() {
		free, err := s.takeFree(s.total)
		if err != nil {
			return nil, err
		}
		inUse := s.total - len(free)
		hasRoom := !busy || inUse < s.whileBusy
		if hasRoom && len(free) >= n {
			free[n:].release()
			return free[:n], nil
		}
		free.release()
	}
	return s.takeFree(n)
}

// awaitTurn returns no lock if mayGoAhead becomes true first. It polls, because a blocked flock cannot be interrupted.
func (s slots) awaitTurn(mayGoAhead func() bool) (locks, error) {
	for !mayGoAhead() {
		// The sleep comes first, or the process that has just had its turn would always get the next one.
		time.Sleep(turnInterval)
		turn, err := s.tryLock("turn")
		if len(turn) > 0 || err != nil {
			return turn, err
		}
	}
	return nil, nil
}

// takeFree takes up to n slots without waiting.
func (s slots) takeFree(n int) (locks, error) {
	var taken locks
	for i := 0; i < s.total && len(taken) < n; i++ {
		slot, err := s.tryLock(strconv.Itoa(i))
		if err != nil {
			taken.release()
			return nil, err
		}
		taken = append(taken, slot...)
	}
	return taken, nil
}

// tryLock returns no lock if the file is locked already.
func (s slots) tryLock(name string) (locks, error) {
	err := os.MkdirAll(s.dir, 0o700)
	if err != nil {
		return nil, err
	}
	file, err := os.OpenFile(filepath.Join(s.dir, name), os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return nil, err
	}
	err = syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if err == nil {
		return locks{file}, nil
	}
	file.Close()
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, nil
	}
	return nil, err
}

// locks are locked files.
type locks []*os.File

func (l locks) release() {
	for _, file := range l {
		// Closing is not enough while a child process that is starting has a copy of the descriptor.
		syscall.Flock(int(file.Fd()), syscall.LOCK_UN)
		file.Close()
	}
}

// machineIsBusy counts runnable threads for a tenth of a second, because the load average alone
// reacts too slowly. A system that does not report them counts as busy.
func machineIsBusy() bool {
	const samples = 4
	cores := runtime.GOMAXPROCS(0)
	sum := 0
	var load, longerLoad float64
	for range samples {
		time.Sleep(25 * time.Millisecond)
		text, err := os.ReadFile("/proc/loadavg")
		if err != nil {
			return true
		}
		var runnable int
		_, err = fmt.Sscanf(string(text), "%f %f %f %d/", &load, &longerLoad, &longerLoad, &runnable)
		if err != nil {
			return true
		}
		sum += runnable - 1 // without this thread
	}
	if load > float64(busyLoadPerCore*cores) {
		return sum > samples*cores/2
	}
	return sum > samples*busyThreadsPerCore*cores
}
