package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"regexp"
	"runtime/pprof"
	"slices"
	"syscall"
)

// options are the command line.
type options struct {
	broker   string
	reps     int
	rows     string
	who      string
	scale    float64
	out      string
	from     string
	against  string
	docs     bool
	summary  bool
	markdown bool
	profiles string

	// These options are set only in a child process.
	child   string
	addr    string
	profile string
}

func main() {
	log.SetFlags(0)
	var o options
	flag.StringVar(&o.broker, "broker", "redis", "the kind of broker")
	flag.IntVar(&o.reps, "reps", 5, "repetitions; contenders take turns within each")
	flag.StringVar(&o.rows, "rows", "", "only rows whose name matches this regular expression")
	flag.StringVar(&o.who, "who", "", "only contenders whose name matches this regular expression; ratios need the limit")
	flag.BoolVar(&o.summary, "summary", false, "only the rows that docs/benchmarks.md shows")
	flag.Float64Var(&o.scale, "scale", 1, "factor on all sizes")
	flag.StringVar(&o.out, "out", "", "write the machine and every sample to this JSON file")
	flag.StringVar(&o.from, "from", "", "measure nothing, print the tables of this JSON file")
	flag.StringVar(&o.against, "against", "", "compare with the release whose source is in this directory; -rows selects families")
	flag.BoolVar(&o.docs, "docs", false, "measure nothing, write the tables of results/ into the documents")
	flag.BoolVar(&o.markdown, "markdown", false, "print the tables as Markdown")
	flag.StringVar(&o.profiles, "profiles", "", "write a CPU profile of each trial into this directory")
	flag.StringVar(&o.child, "child", "", "internal: the trial to run, as JSON")
	flag.StringVar(&o.addr, "addr", "", "internal: the child's broker")
	flag.StringVar(&o.profile, "profile", "", "internal: the child's CPU profile")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, o); err != nil {
		log.Fatal("bench: ", err)
	}
}

func run(ctx context.Context, o options) error {
	switch {
	case o.child != "":
		return runChild(ctx, o)
	case o.against != "":
		return compareWithRelease(ctx, o)
	case o.docs:
		return updateDocuments()
	case o.from != "":
		r, err := readReport(o.from)
		if err != nil {
			return err
		}
		f, err := familyOf(r.Options.Broker)
		if err != nil {
			return err
		}
		r.print(os.Stdout, f, o.markdown)
		return nil
	}
	return measure(ctx, o)
}

// measure runs the rows of one kind of broker on a server of its own.
func measure(ctx context.Context, o options) (err error) {
	f, err := familyOf(o.broker)
	if err != nil {
		return fmt.Errorf("-broker: %w", err)
	}
	match, err := regexp.Compile(o.rows)
	if err != nil {
		return fmt.Errorf("-rows: %w", err)
	}
	who, err := regexp.Compile(o.who)
	if err != nil {
		return fmt.Errorf("-who: %w", err)
	}
	rows := scaled(selected(f.rows, match, who), o.scale)
	if o.summary {
		rows = slices.DeleteFunc(rows, func(r row) bool {
			return !slices.ContainsFunc(f.summary, func(h headline) bool { return h.row == r.Row })
		})
	}
	if len(rows) == 0 {
		return errors.New("-rows and -who: nothing matches both")
	}
	server, err := f.start(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, server.stop()) }()
	b := &bench{family: f, broker: server, progress: os.Stderr, profiles: o.profiles}

	r := &report{Options: reportOptions{o.broker, o.reps, o.scale, o.rows, o.who}}
	r.Machine, err = describeMachine(ctx, server)
	if err != nil {
		return err
	}
	r.Samples, err = b.run(ctx, rows, o.reps)
	// A run that was interrupted keeps what it measured.
	r.Machine.LoadAtEnd = loadAverage()
	r.print(os.Stdout, f, o.markdown)
	if o.out != "" {
		return errors.Join(err, r.write(o.out))
	}
	return err
}

func runChild(ctx context.Context, o options) error {
	var t trial
	if err := json.Unmarshal([]byte(o.child), &t); err != nil {
		return err
	}
	if o.profile != "" {
		file, err := os.Create(o.profile)
		if err != nil {
			return err
		}
		defer file.Close()
		if err := pprof.StartCPUProfile(file); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	f, err := familyOf(o.broker)
	if err != nil {
		return err
	}
	v, err := runTrial(ctx, f, o.addr, t)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(v)
}
