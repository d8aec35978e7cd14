package testserver

import (
	"flag"
	"fmt"
	"os"
	"strconv"

	"go.uber.org/goleak"
)

// Runner is testing.M, as TestMain knows it.
type Runner interface{ Run() int }

type runner func() int

func (r runner) Run() int { return r() }

// Around returns a runner of m's tests that calls end after them.
func Around(m Runner, end func()) Runner {
	return runner(func() int {
		defer end()
		return m.Run()
	})
}

// LeakFree returns a runner of m's tests that fails when they leave goroutines behind.
func LeakFree(m Runner) Runner {
	return runner(func() int {
		code := m.Run()
		if err := goleak.Find(); err != nil && code == 0 {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return code
	})
}

// WaitInParallel lets that many of a package's tests run at once, unless the command line
// says how many. TestMain calls it first.
func WaitInParallel(tests int) {
	flag.Parse()
	said := false
	flag.Visit(func(f *flag.Flag) { said = said || f.Name == "test.parallel" })
	if said {
		return
	}
	if err := flag.Set("test.parallel", strconv.Itoa(tests)); err != nil {
		panic(err)
	}
}
