package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap"
	"golang.org/x/time/rate"
)

const (
	// The workload makes this many revisions before, during and after each fault. That is more
	// than a log retains, so a member that was away needs a snapshot.
	phaseRevisions  = 100
	snapshotEntries = "30"
	// The search for a linearization is exponential in the writes whose outcome is unknown. A
	// history that it cannot decide proves nothing, so the scenario is run again.
	searchTimeout = time.Minute
	attemptsMax   = 3
)

var workloads = []struct {
	name    string
	traffic traffic.Traffic
}{{"etcd", traffic.EtcdPutDeleteLease}, {"Kubernetes", traffic.Kubernetes}}

var faults = []struct {
	name   string
	inject func(*cluster)
}{
	{"the leader is killed", func(c *cluster) { killAndRestart(c, c.leader()) }},
	{"the leader is paused", func(c *cluster) { pauseAndResume(c, c.leader()) }},
	{"a follower is killed, and one is paused", func(c *cluster) {
		killAndRestart(c, c.others(c.leader())[0])
		pauseAndResume(c, c.others(c.leader())[1])
	}},
	{"all members are killed", func(c *cluster) {
		c.killAll()
		for _, m := range c.members {
			m.start()
		}
		c.awaitProgress(c.members)
	}},
}

// What the clients saw, and what the members committed.
type history struct {
	config    validate.Config
	reports   []report.ClientReport
	committed []model.EtcdRequest
}

func judgeRobustness(judged system) {
	// With the default of 200 ms, a busy host makes too many outcomes unknown.
	traffic.RequestTimeout = time.Second
	for range max(*rounds, 1) {
		for _, workload := range workloads {
			var sound *history
			for _, fault := range faults {
				name := fmt.Sprintf("%s workload: %s", workload.name, fault.name)
				if strings.Contains(name, *only) {
					if h := judgeScenario(name, judged, workload.traffic, fault.inject); h != nil {
						sound = h
					}
				}
			}
			if sound != nil {
				judgeForgeries(workload.name, *sound)
			}
		}
	}
}

// judgeScenario returns the history if it has passed.
func judgeScenario(name string, judged system, load traffic.Traffic, inject func(*cluster)) *history {
	for attempt := 1; ; attempt++ {
		c := startCluster(judged, robustnessOptions)
		h := history{config: validate.Config{ExpectRevisionUnique: load.ExpectUniqueRevision()}}
		h.reports = runWorkload(c, load, inject)
		c.killAll()
		h.committed = committedRequests(c)

		log := zap.NewProductionConfig()
		log.OutputPaths = []string{c.path("validation.log")}
		result := h.validate(value(log.Build()))
		search := result.Linearization.Status
		if (search == validate.Timeout || search == validate.DeadlineExceeded) && attempt < attemptsMax {
			fmt.Printf("again   %s: %s\n", name, verdict(result))
			c.close()
			continue
		}
		summary, isSubstantial := h.summary()
		if !judged.isEtcd() {
			summary += fmt.Sprintf("; %d commands received as a snapshot", receivedAsSnapshot(c))
		}
		ok := hasPassed(result) && isSubstantial
		check(name, ok, "see validation.log")
		fmt.Printf("        %s\n        %s\n", verdict(result), summary)
		c.close()
		if !ok {
			return nil
		}
		return &h
	}
}

func robustnessOptions(of system, directory string) []string {
	if directory == "" {
		return []string{"--progress-ms", "100"}
	}
	if !of.isEtcd() {
		return []string{"--record", directory + ".commands", "--progress-ms", "100",
			"--snapshot-entries", snapshotEntries}
	}
	return []string{"--watch-progress-notify-interval", "100ms",
		"--snapshot-count", snapshotEntries, "--snapshot-catchup-entries", snapshotEntries}
}

// runWorkload runs etcd's clients for keys, watches and compaction around one fault. Each member
// also has a watch of all keys, which must reach the last revision.
func runWorkload(c *cluster, load traffic.Traffic, inject func(*cluster)) []report.ClientReport {
	// Some of etcd's loops do not end with their context.
	watchdog := time.AfterFunc(3*patience, func() { fatal("the workload in %s hangs", c.folder) })
	defer watchdog.Stop()
	ctx, log, endpoints := context.Background(), zap.NewNop(), c.endpoints()
	ids, begin := identity.NewIDProvider(), time.Now()
	clients, watchers := client.NewSet(ids, begin), client.NewSet(ids, begin)
	must(traffic.CheckEmptyDatabaseAtStart(ctx, log, endpoints, clients))

	lastRevision, watched := make(chan int64, 1), make(chan error)
	go func() {
		watched <- client.CollectClusterWatchEvents(ctx, client.CollectClusterWatchEventsParam{
			Lg: log, Endpoints: endpoints, MaxRevisionChan: lastRevision, ClientSet: watchers})
	}()

	var running sync.WaitGroup
	profile, finish := traffic.KeyValueHigh, make(chan struct{})
	limiter := rate.NewLimiter(rate.Limit(profile.MaximalQPS), profile.BurstableQPS)
	keys, objects := traffic.NewKeyStore(10, "key"), traffic.NewKubernetesStorage()
	must(traffic.SimulateKeyValueTraffic(ctx, &running, &profile, endpoints, clients, load,
		traffic.RunTrafficLoopParam{
			QPSLimiter: limiter, IDs: ids, LeaseIDStorage: identity.NewLeaseIDStorage(),
			KeyStore: keys, Storage: objects, Finish: finish,
			NonUniqueRequestConcurrencyLimiter: traffic.NewConcurrencyLimiter(
				profile.MaxNonUniqueRequestConcurrency),
		}))
	must(traffic.SimulateWatchTraffic(ctx, &running, &traffic.WatchDefault, endpoints, clients, load,
		traffic.RunWatchLoopParam{Config: traffic.WatchDefault, QPSLimiter: limiter,
			KeyStore: keys, Storage: objects, Finish: finish, Logger: log}))
	compaction := traffic.CompactionDefault
	must(traffic.SimulateCompactionTraffic(ctx, &running, &compaction, endpoints, clients, load,
		traffic.RunCompactLoopParam{Period: compaction.Period, Finish: finish}))

	c.awaitProgress(c.members)
	inject(c)
	// The workload's clients reconnect after a pause, so go on until all have had the time.
	c.awaitProgress(c.members)
	close(finish)
	running.Wait()

	// The validators need a last write that succeeds.
	last := value(clients.NewClient(endpoints))
	waitFor("the last write", func() bool {
		_, err := last.Put(ctx, "last", fmt.Sprint(ids.NewRequestID()))
		return err == nil
	})
	reports := clients.Reports()
	lastRevision <- report.OperationsMaxRevision(reports)
	must(<-watched)
	return slices.Concat(reports, watchers.Reports())
}

func killAndRestart(c *cluster, m *member) {
	m.kill()
	c.awaitProgress(c.others(m))
	m.start()
	c.awaitProgress(c.members)
}

// Clients keep sending to the paused member, which finds their requests when it resumes.
func pauseAndResume(c *cluster, m *member) {
	m.signal(syscall.SIGSTOP)
	c.awaitProgress(c.others(m))
	m.signal(syscall.SIGCONT)
	c.awaitProgress(c.members)
}

// All gateways must serve too, so one whose member is down has to go to another.
func (c *cluster) awaitProgress(members []*member) {
	members = slices.Concat(members, c.gateways)
	revision := int64(1)
	for _, m := range members {
		revision = m.waitForRevision(revision)
	}
	for _, m := range members {
		m.waitForRevision(revision + phaseRevisions)
	}
}

func (h history) validate(log *zap.Logger) validate.RobustnessResult {
	return validate.ValidateAndReturnVisualize(log, h.config, h.reports, h.committed, searchTimeout)
}

// hasPassed demands success from every check. `result.Error()` also accepts one that was skipped.
func hasPassed(result validate.RobustnessResult) bool {
	checks := []validate.Result{
		result.Assumptions, result.Linearization.Result, result.Watch, result.Serializable}
	return !slices.ContainsFunc(checks, func(r validate.Result) bool {
		return r.Status != validate.Success
	})
}

func verdict(result validate.RobustnessResult) string {
	if result.Assumptions.Status != validate.Success {
		return "assumptions: " + result.Assumptions.String()
	}
	word := func(r validate.Result) string {
		if r.Status == validate.Unknown {
			return "skipped"
		}
		// The rest is the definition of the guarantee.
		text, _, _ := strings.Cut(r.String(), " - ")
		return text
	}
	return fmt.Sprintf("linearizability: %s; watch: %s; serializable: %s",
		word(result.Linearization.Result), word(result.Watch), word(result.Serializable))
}

// summary also says whether each check had something to examine.
func (h history) summary() (string, bool) {
	var answered, unanswered, oldReads, compactions, watches, events, progress int
	for _, request := range h.committed {
		if request.Type == model.Compact {
			compactions++
		}
	}
	for _, r := range h.reports {
		for _, operation := range r.KeyValue {
			request := operation.Input.(model.EtcdRequest)
			if operation.Output.(model.MaybeEtcdResponse).Error != "" {
				unanswered++
				continue
			}
			answered++
			if request.Type == model.Range && request.Range.Revision != 0 {
				oldReads++
			}
		}
		watches, events = watches+len(r.Watch), events+r.WatchEventCount()
		for _, watch := range r.Watch {
			for _, response := range watch.Responses {
				if response.IsProgressNotify {
					progress++
				}
			}
		}
	}
	return fmt.Sprintf("%d requests answered (%d reads at a revision), %d failed, %d committed "+
			"(%d compactions); %d watches, %d events, %d progress notifications",
			answered, oldReads, unanswered, len(h.committed), compactions, watches, events, progress),
		answered >= phaseRevisions && events >= phaseRevisions && oldReads > 0
}
