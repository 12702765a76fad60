// Runs etcd's own judges against examples/etcd, or against etcd as a control, and measures the two
// side by side. Start it with tests/examples/etcd/run. docs/internals/testing.md describes the
// judges.
package main

import (
	"flag"
	"fmt"
	"os"
	"time"
)

// The timeout of every wait, long enough for a busy host.
const patience = 2 * time.Minute

var (
	control = flag.Bool("control", false, "judges etcd itself instead of libraft")
	connect = flag.Bool("connect", false, "robustness: uses the store through Store::connect")
	onDisk  = flag.Bool("on-disk", false, "the members keep their keys on disk")
	only    = flag.String("only", "", "robustness: only the scenarios whose name contains this")
	rounds  = flag.Int("rounds", 0, "robustness, bench: how often each run is made (1, and 3)")
	rows    = flag.String("rows", "puts,grpc,latency,lock,memory,watchers",
		"bench: the rows; also client, failover and idle")
	seconds = flag.Float64("seconds", 2, "bench: the length of each run")
	keys    = flag.Int("keys", 1_000_000, "bench: the number of keys in the row `memory`")
)

var passed, failed int

func main() {
	judges := map[string]func(system){
		"robustness": judgeRobustness,
		"etcdctl":    judgeEtcdctl,
		"protocol":   judgeProtocol,
		"kubernetes": judgeKubernetes,
	}
	if len(os.Args) < 2 || judges[os.Args[1]] == nil && os.Args[1] != "bench" {
		fmt.Fprintln(os.Stderr, "usage: tests/examples/etcd/run robustness|etcdctl|protocol|kubernetes|bench")
		flag.PrintDefaults()
		os.Exit(2)
	}
	must(flag.CommandLine.Parse(os.Args[2:]))
	if flag.NArg() > 0 {
		fatal("unexpected argument %q", flag.Arg(0))
	}
	if *connect && (*control || os.Args[1] != "robustness") {
		fatal("-connect is only for robustness, without -control")
	}
	if os.Args[1] == "bench" {
		bench()
		return
	}
	judged := libraft
	if *control {
		judged = etcd
	} else if *connect {
		judged = libraftClient
	}
	fmt.Printf("%s, against three members of %s\n", os.Args[1], judged)
	judges[os.Args[1]](judged)
	fmt.Printf("%d passed, %d failed\n", passed, failed)
	if failed > 0 || passed == 0 {
		os.Exit(1)
	}
}

// check counts a test, and prints it as tests/run expects.
func check(name string, ok bool, details string) {
	if ok {
		passed++
		fmt.Printf("ok      %s\n", name)
	} else {
		failed++
		fmt.Printf("FAILED  %s\n        %s\n", name, details)
	}
}

func checkEqual(name, found, expected string) {
	check(name, found == expected, fmt.Sprintf("found %q, expected %q", found, expected))
}

// fatal ends the program. The kernel kills its children, and their folder is kept.
func fatal(format string, arguments ...any) {
	fmt.Printf("FAILED  "+format+"\n", arguments...)
	fmt.Println("the data and the logs are kept under target/tmp")
	os.Exit(1)
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func value[T any](result T, err error) T {
	must(err)
	return result
}

func waitFor(what string, condition func() bool) {
	for deadline := time.Now().Add(patience); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			fatal("waited %s for: %s", patience, what)
		}
	}
}
