package main

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
)

// One run on a new cluster. It appends to the series that it names.
type trial struct {
	system system
	// The rows that need it.
	rows    []string
	measure func(*cluster, func(series string, sample float64))
}

// The samples of each round, by names such as "etcd puts".
type samples map[string][]float64

// A line of the table. The target applies to libraft's value, or to its ratio to etcd's.
type line struct {
	row, title, format string
	ours, theirs       float64
	target             string
	isMet              func(ours, ratio float64) bool
}

func bench() {
	raiseFileLimit()
	chosen, all, begin := strings.Split(*rows, ","), samples{}, time.Now()
	for _, row := range chosen {
		if !slices.ContainsFunc(all.lines(), func(l line) bool { return l.row == row }) {
			fatal("there is no row %q: see -help", row)
		}
	}
	needed := func(trials []trial) []trial {
		return slices.DeleteFunc(trials, func(t trial) bool {
			return !slices.ContainsFunc(t.rows, func(row string) bool { return slices.Contains(chosen, row) })
		})
	}
	count, trials := cmp.Or(*rounds, 3), needed(shortTrials())
	for range count {
		all.run(trials)
		// Neither system always runs first.
		slices.Reverse(trials)
	}
	all.run(needed([]trial{
		{libraft, []string{"memory"}, memory},
		{etcd, []string{"memory"}, memory},
		{libraftClient, []string{"idle"}, idleClients},
	}))

	version, _, _ := strings.Cut(value(run("", "target/tools/bin/etcd", "--version")), "\n")
	fmt.Printf("\nthree durable members on %d cores, beside %s; medians of %d runs of %g s; %.0f s in all\n",
		runtime.NumCPU(), words(strings.Replace(version, "Version:", "", 1)), count, *seconds,
		time.Since(begin).Seconds())
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\tlibraft\tetcd\tratio\ttarget\t")
	for _, l := range all.lines() {
		if slices.Contains(chosen, l.row) {
			l.print(table)
		}
	}
	must(table.Flush())
}

// The two systems alternate.
func shortTrials() []trial {
	each := func(names ...string) func(*cluster, func(string, float64)) {
		return func(c *cluster, note func(string, float64)) {
			for _, name := range names {
				note(name, measure(c, name))
			}
		}
	}
	throughGRPC := func(c *cluster, note func(string, float64)) { note("grpc", putsPerSecond(c.leader())) }
	return []trial{
		{libraft, []string{"grpc"}, throughGRPC},
		{etcd, []string{"puts", "grpc", "watchers"}, each("puts")},
		{libraft, []string{"puts", "watchers"}, each("puts")},
		{etcd, []string{"watchers"}, each("watched-puts")},
		{libraft, []string{"watchers"}, each("watched-puts")},
		{etcd, []string{"latency"}, each("put", "get")},
		{libraft, []string{"latency"}, each("put", "get")},
		{etcd, []string{"lock"}, each("lock")},
		{libraft, []string{"lock"}, each("lock")},
		{etcdTLS, []string{"client"}, each("put", "puts")},
		{libraftClient, []string{"client"}, each("put", "puts")},
		{libraftClient, []string{"failover"}, func(c *cluster, note func(string, float64)) {
			note("leader killed", pauseMs(c, c.leader()))
		}},
		{libraftClient, []string{"failover"}, func(c *cluster, note func(string, float64)) {
			note("follower killed", pauseMs(c, c.others(c.leader())[0]))
		}},
	}
}

func memory(c *cluster, note func(string, float64)) {
	fill(c.leader())
	for range 3 {
		note("snapshot", measure(c, "snapshot"))
	}
	for _, m := range c.members {
		note("memory", m.status("VmHWM")/1024)
	}
}

// measure runs in the process of libraft's leader, or as a client of the leader.
func measure(c *cluster, name string) float64 {
	switch leader := c.leader(); {
	case c.system.isEtcd():
		return clientMeasurements[name](leader)
	case c.system == libraftClient:
		return c.gatewayOf(leader).ask(name)()
	default:
		return leader.ask(name)()
	}
}

// ask starts a measurement of examples/etcd/src/bench.rs. The result waits for its answer.
func (m *member) ask(name string) func() float64 {
	before := len(m.lines())
	value(fmt.Fprintln(m.input, name, *seconds))
	return func() float64 {
		answer := m.waitForLines(before + 1)[before]
		sample, err := strconv.ParseFloat(answer, 64)
		if err != nil {
			fatal("%s", answer)
		}
		return sample
	}
}

func (s samples) run(trials []trial) {
	for _, t := range trials {
		c := startCluster(t.system, func(of system, _ string) []string {
			return map[system][]string{libraft: {"--bench"}, libraftClient: {"--bench"}}[of]
		})
		t.measure(c, func(series string, sample float64) {
			name := fmt.Sprint(t.system, " ", series)
			s[name] = append(s[name], sample)
			fmt.Fprintf(os.Stderr, "%-32s %12.3f\n", name, sample)
		})
		c.close()
	}
}

func (s samples) lines() []line {
	middle := func(name string) float64 { return median(s[name]) }
	worst := func(name string) float64 { return slices.Max(append([]float64{0}, s[name]...)) }
	both := func(of func(string) float64, series string) (float64, float64) {
		return of("libraft " + series), of("etcd " + series)
	}
	costPercent := func(of string) float64 {
		return 100 * (middle(of+" puts")/middle(of+" watched-puts") - 1)
	}
	ratioAtMost := func(limit float64) func(_, _ float64) bool {
		return func(_, ratio float64) bool { return ratio <= limit }
	}
	below := func(limit float64) func(_, _ float64) bool {
		return func(ours, _ float64) bool { return ours < limit }
	}
	puts, etcdPuts := both(middle, "puts")
	put, etcdPut := both(middle, "put")
	get, etcdGet := both(middle, "get")
	lock, etcdLock := both(middle, "lock")
	peak, etcdPeak := both(worst, "memory")
	delay, etcdDelay := both(worst, "snapshot")
	client := func(series string) string { return fmt.Sprint(libraftClient, " ", series) }
	withTLS := func(series string) string { return fmt.Sprint(etcdTLS, " ", series) }
	// etcd is not measured.
	none := math.NaN()
	return []line{
		{"puts", "puts of 256 B, 1,024 in flight, in the process", "%.0f/s", puts, etcdPuts,
			"ratio >= 10", func(_, ratio float64) bool { return ratio >= 10 }},
		{"grpc", "the same through gRPC, with the same client", "%.0f/s", middle("libraft grpc"),
			etcdPuts, "ratio > 1", func(_, ratio float64) bool { return ratio > 1 }},
		{"latency", "one put in flight, in the process", "%.3f ms", put, etcdPut,
			"ratio <= 0.5", ratioAtMost(0.5)},
		{"latency", "a linearizable get", "%.3f ms", get, etcdGet, "ratio <= 0.25", ratioAtMost(0.25)},
		{"lock", "a contended lock changes its holder", "%.3f ms", lock, etcdLock,
			"ratio <= 0.5", ratioAtMost(0.5)},
		{"memory", fmt.Sprintf("%d keys of 100 B: peak resident memory", *keys), "%.0f MiB",
			peak, etcdPeak, "< 400 MiB", below(400)},
		{"memory", "the longest put during a snapshot of them", "%.1f ms", delay, etcdDelay,
			"< 50 ms", below(50)},
		{"watchers", "10,000 watchers of other keys cost a put", "%+.1f%%",
			costPercent("libraft"), costPercent("etcd"), "< 10%", below(10)},
		{"client", "puts of 256 B, 1,024 in flight, from a client with TLS", "%.0f/s",
			middle(client("puts")), middle(withTLS("puts")),
			"ratio >= 5", func(_, ratio float64) bool { return ratio >= 5 }},
		{"client", "one put in flight, from a client with TLS", "%.3f ms",
			middle(client("put")), middle(withTLS("put")), "ratio <= 0.6", ratioAtMost(0.6)},
		{"failover", "the client's node, the leader, is killed: the longest pause", "%.0f ms",
			worst(client("leader killed")), none, "< 300 ms", below(300)},
		{"failover", "the same with a follower; no lock was lost in either case", "%.0f ms",
			worst(client("follower killed")), none, "< 300 ms", below(300)},
		{"idle", "2,000 idle clients with a watch each: more threads in the node", "%.0f",
			middle(client("threads")), none, "< 20", below(20)},
		{"idle", "its resident memory for each", "%.1f KiB",
			middle(client("KiB")), none, "< 100 KiB", below(100)},
		{"idle", "its use of one core", "%.1f%%", middle(client("CPU")), none, "", nil},
	}
}

func (l line) print(table *tabwriter.Writer) {
	ratio, outcome := l.ours/l.theirs, "met"
	if l.isMet == nil {
		outcome = ""
	} else if !l.isMet(l.ours, ratio) {
		outcome = "NOT MET"
	}
	theirs, shown := fmt.Sprintf(l.format, l.theirs), fmt.Sprintf("%.2f", ratio)
	if math.IsNaN(l.theirs) {
		theirs, shown = "-", "-"
	}
	if l.row == "watchers" {
		// Each value is already a ratio, and may be near zero.
		shown = "-"
	}
	fmt.Fprintf(table, "%s\t"+l.format+"\t%s\t%s\t%s\t%s\n",
		l.title, l.ours, theirs, shown, l.target, outcome)
}

// median is 0 without samples.
func median(samples []float64) float64 {
	if len(samples) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(samples))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
