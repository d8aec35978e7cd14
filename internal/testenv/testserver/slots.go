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
func (s slots) await(n int) (locks, error) {
	n = min(n, s.total)
	turn, err := s.lock("turn", syscall.LOCK_EX)
	if err != nil {
		return nil, err
	}
	defer turn.Close()
	for busy := true; ; busy = s.isBusy() {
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
}

// takeFree takes up to n slots without waiting.
func (s slots) takeFree(n int) (locks, error) {
	var taken locks
	for i := 0; i < s.total && len(taken) < n; i++ {
		file, err := s.lock(strconv.Itoa(i), syscall.LOCK_EX|syscall.LOCK_NB)
		if errors.Is(err, syscall.EWOULDBLOCK) {
			continue
		}
		if err != nil {
			taken.release()
			return nil, err
		}
		taken = append(taken, file)
	}
	return taken, nil
}

func (s slots) lock(name string, how int) (*os.File, error) {
	err := os.MkdirAll(s.dir, 0o700)
	if err != nil {
		return nil, err
	}
	file, err := os.OpenFile(filepath.Join(s.dir, name), os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return nil, err
	}
	err = syscall.Flock(int(file.Fd()), how)
	if err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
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
