package main

import (
	"slices"
	"syscall"
	"time"
)

// Each idle watch is answered, and asks again, once in this time.
const idleTime = 15 * time.Second

// gatewayOf returns the gateway that uses this member.
func (c *cluster) gatewayOf(m *member) *member {
	index := slices.Index(c.members, m)
	g := c.gateways[index]
	if node := int(g.ask("node")()); node != index+1 {
		fatal("%s has gone to node %d", g.directory, node)
	}
	return g
}

// pauseMs kills a member whose client holds a lock and makes one put after another. It returns the
// longest time without a success.
func pauseMs(c *cluster, m *member) float64 {
	revision := m.waitForRevision(1)
	answer := c.gatewayOf(m).ask("pause")
	m.waitForRevision(revision + 10)
	m.kill()
	// The puts go on, so the kill has not come too late.
	c.awaitProgress(c.others(m))
	return answer()
}

// idleClients notes what they cost the leader, to which all of them connect.
func idleClients(c *cluster, note func(string, float64)) {
	leader := c.leader()
	g := c.gatewayOf(leader)
	threads, resident := leader.status("Threads"), leader.status("VmRSS")
	count := g.ask("idle")()
	allWatch := func() bool { return leader.ask("watchers")() == count }
	waitFor("all clients watch on the leader", allWatch)
	used, begin := leader.cpuSeconds(), time.Now()
	time.Sleep(idleTime)
	note("CPU", 100*(leader.cpuSeconds()-used)/time.Since(begin).Seconds())
	note("threads", leader.status("Threads")-threads)
	note("KiB", (leader.status("VmRSS")-resident)/count)
	waitFor("all clients still watch on the leader", allWatch)
}

// raiseFileLimit lets children open as many files as they may. Go raises only its own limit.
func raiseFileLimit() {
	var limit syscall.Rlimit
	must(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	limit.Cur = limit.Max
	must(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit))
}
