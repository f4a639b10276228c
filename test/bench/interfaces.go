package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// interfaceRun is what bench interfaces is told.
type interfaceRun struct {
	config
	only         *regexp.Regexp
	small, large int // records
	topics       int // of the large cluster
}

func (r *interfaceRun) bind(f *flag.FlagSet) {
	f.StringVar(&r.bin, "bin", "bin", "directory with the programs raftsman and etcd")
	f.StringVar(&r.base, "base", "", "another raftsman program, such as the one before a change, to measure in turn")
	f.StringVar(&r.dir, "dir", "", "directory for the inputs and the clusters' data, which are removed again (default: a new one in the directory for temporary files)")
	f.IntVar(&r.rounds, "rounds", 3, "rounds, of which the median is shown")
	f.IntVar(&r.small, "small", 500_000, "records of about 100 bytes; 0 leaves them out")
	f.IntVar(&r.large, "large", 5000, "records of about 10 kB; 0 leaves them out")
	f.IntVar(&r.topics, "topics", 1000, "topics and consumer groups of the large cluster; 0 leaves out the administrative commands")
	r.only = regexp.MustCompile("")
	f.Func("only", "a regular expression for the names of the rows to measure", func(text string) (err error) {
		r.only, err = regexp.Compile(text)
		return err
	})
}

// interfaces times each way to move records against kcat, and the administrative commands.
func interfaces(ctx context.Context, args []string) error {
	var r interfaceRun
	f := flag.NewFlagSet("interfaces", flag.ContinueOnError)
	r.bind(f)
	if err := f.Parse(args); err != nil {
		return err
	}
	if f.NArg() > 0 {
		return fmt.Errorf("interfaces: %q is no flag", f.Arg(0))
	}
	if r.rounds < 1 || min(r.small, r.large, r.topics) < 0 {
		return errors.New("-rounds must be at least 1, and -small, -large and -topics must not be negative")
	}
	remove, err := r.makeDir()
	if err != nil {
		return err
	}
	defer remove()
	tables, err := r.measure(ctx)
	for _, t := range tables {
		t.print(os.Stdout)
	}
	return err
}

// measure returns what it has measured, also after an error.
func (r *interfaceRun) measure(ctx context.Context) ([]*figureTable, error) {
	cpu := &figureTable{title: "CPU time against kcat's", format: "%.2f"}
	wall := &figureTable{title: "Wall time in ms", format: "%.0f"}
	tables := []*figureTable{cpu, wall}
	var sets []*dataSet
	for _, set := range []*dataSet{{name: "100 B", count: r.small}, {name: "10 kB", count: r.large, items: largeItems}} {
		if set.count == 0 {
			continue
		}
		if err := set.write(r.dir); err != nil {
			return nil, err
		}
		defer os.RemoveAll(set.dir)
		sets = append(sets, set)
	}
	for range r.rounds {
		for _, set := range sets {
			if err := r.eachBuild(ctx, set.name, cpu, func(s *site) error { return r.timeWays(ctx, s, set) }); err != nil {
				return tables, err
			}
		}
		if r.topics == 0 {
			continue
		}
		for _, topics := range slices.Compact([]int{min(fewTopics, r.topics), r.topics}) {
			column := fmt.Sprintf("%d topics", topics)
			if err := r.eachBuild(ctx, column, wall, func(s *site) error { return r.timeCommands(ctx, s, topics) }); err != nil {
				return tables, err
			}
		}
	}
	return tables, nil
}

// eachBuild measures a new cluster of the base, if there is one, and then one of this build.
func (r *interfaceRun) eachBuild(ctx context.Context, column string, into *figureTable, measure func(*site) error) error {
	for _, build := range []struct{ program, column string }{{r.base, column + ", base"}, {r.binary("raftsman"), column}} {
		if build.program == "" {
			continue
		}
		program, err := filepath.Abs(build.program)
		if err != nil {
			return err
		}
		s, err := startSite(ctx, &r.config, program)
		if err != nil {
			return err
		}
		s.report = func(row string, figure float64, detail any) {
			into.add(row, build.column, figure)
			fmt.Fprintf(os.Stderr, "%s: %s: %.2f (%v)\n", build.column, row, figure, detail)
		}
		err = measure(s)
		s.remove()
		if err != nil {
			return fmt.Errorf("%s: %w", build.column, err)
		}
	}
	return nil
}

// timeWays reports each chosen way's CPU time as a multiple of kcat's on the same cluster.
func (r *interfaceRun) timeWays(ctx context.Context, s *site, set *dataSet) error {
	trials := &trials{site: s, set: set, spent: make(map[*way]cpuTime)}
	if err := trials.warmUp(ctx); err != nil {
		return err
	}
	for _, w := range ways {
		reference := w.reference()
		if w == reference || !r.only.MatchString(w.name) {
			continue
		}
		_, reported := trials.spent[reference]
		kcat, err := trials.cost(ctx, reference)
		if err != nil {
			return err
		}
		if !reported {
			s.report(reference.name+", in seconds", kcat.total().Seconds(), kcat)
		}
		own, err := trials.cost(ctx, w)
		if err != nil {
			return err
		}
		s.report(w.name, own.total().Seconds()/kcat.total().Seconds(), own)
	}
	return nil
}
