package main

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
)

// Debian's etcdctl, and a cluster. The expected output is the same for both systems.
type etcdctl struct{ *cluster }

func judgeEtcdctl(judged system) {
	e := etcdctl{startCluster(judged, noOptions)}
	defer e.close()
	fmt.Println(e.says("version"))
	e.judgeKeys()
	e.judgeWatch()
	e.judgeLeases()
	e.judgeLock()
	e.judgeElection()
}

func (e etcdctl) judgeKeys() {
	e.expect("put fruit/b banana", "OK")
	e.expect("put fruit/a cherry", "OK")
	e.expect("put fruit/b apple --prev-kv", "OK fruit/b banana")
	e.expect("get fruit/b", "fruit/b apple")
	e.expect("get fruit/b --rev 2", "fruit/b banana")
	e.expect("get fruit/ --prefix", "fruit/a cherry fruit/b apple")
	e.expect("get fruit/ --prefix --keys-only --limit 1", "fruit/a")
	e.expect("get fruit/ --prefix --sort-by VALUE --print-value-only", "apple cherry")

	txn := "value(\"fruit/a\") = \"cherry\"\n\nput fruit/a date\nget fruit/a\n\nget fruit/b\n\n"
	checkEqual("txn whose comparison holds", e.reads(txn, "txn"), "SUCCESS OK fruit/a date")
	checkEqual("txn whose comparison fails", e.reads(txn, "txn"), "FAILURE fruit/b apple")

	e.expect("del fruit/ --prefix --prev-kv", "2 fruit/a date fruit/b apple")
	e.expect("compaction 3", "compacted revision 3")
	e.expectPart("get fruit/b --rev 2", "Error: etcdserver: mvcc: required revision has been compacted")
	e.expectPart("get fruit/b --rev 99", "Error: etcdserver: mvcc: required revision is a future")
	e.expect("alarm list", "")
	e.expectPart("defrag", "Finished defragmenting")
	// A member publishes its client URL some time after it has begun to serve.
	waitFor("member list has each member's client URL", func() bool {
		members := e.says("member list")
		isMissing := func(endpoint string) bool { return !strings.Contains(members, "http://"+endpoint) }
		return !slices.ContainsFunc(e.endpoints(), isMissing)
	})
	checkEqual("member list", fmt.Sprint(strings.Count(e.says("member list"), "started")), "3")
	status := e.says("endpoint status")
	check("endpoint status shows one leader", strings.Count(status, "true") == 1, status)
}

func (e etcdctl) judgeWatch() {
	next := e.leader().waitForRevision(1) + 1
	watch := e.start("watch", fmt.Sprint("watch flags/ --prefix --prev-kv --rev ", next))
	e.says("put flags/dark on")
	e.says("put other 1")
	watch.waitForLines(3)
	// Whichever member serves the watch, it loses it once.
	for _, m := range e.members {
		e.restart(m)
	}
	e.says("put flags/dark off")
	e.says("del flags/dark")
	checkEqual("watch continues while each member is killed in turn", words(watch.waitForLines(13)...),
		"PUT flags/dark on PUT flags/dark on flags/dark off DELETE flags/dark off flags/dark")
	watch.stop(syscall.SIGKILL)
	e.expectPart("watch fruit/b --rev 2", "required revision has been compacted")
}

func (e etcdctl) judgeLeases() {
	lease := strings.Fields(e.says("lease grant 600"))[1]
	checkEqual("put --lease", e.says("put session here --lease "+lease), "OK")
	checkEqual("lease keep-alive", e.says("lease keep-alive --once "+lease),
		"lease "+lease+" keepalived with TTL(600)")
	status := e.says("lease timetolive --keys " + lease)
	check("lease timetolive", strings.Contains(status, "granted with TTL(600s)") &&
		strings.Contains(status, "keys([session])"), status)
	checkEqual("lease list", e.says("lease list"), "found 1 leases "+lease)
	checkEqual("lease revoke", e.says("lease revoke "+lease), "lease "+lease+" revoked")
	e.expect("get session", "")
	e.expectPart("put session here --lease 7", "Error: etcdserver: requested lease not found")
}

func (e etcdctl) judgeLock() {
	// The holder must keep its lease through an election, however long that takes.
	first := e.start("lock-1", "lock --ttl 600 cron")
	held := first.waitForLines(1)[0]
	second := e.start("lock-2", "lock --ttl 10 cron")
	e.waitForKeys("cron/", 2)
	third := e.start("lock-3", "lock --ttl 600 cron")
	queue := e.waitForKeys("cron/", 3)
	e.restart(e.leader())
	check("lock has one holder, also after the leader is killed",
		held == queue[0] && len(second.lines())+len(third.lines()) == 0, words(queue...))

	first.stop(syscall.SIGINT)
	checkEqual("lock passes to the next waiter on release", second.waitForLines(1)[0], queue[1])
	checkEqual("lock keeps the last waiter waiting", words(third.lines()...), "")
	second.stop(syscall.SIGKILL)
	checkEqual("lock passes on when its holder is killed", third.waitForLines(1)[0], queue[2])
	third.stop(syscall.SIGINT)
	e.expect("lock cron echo ran", "ran")
}

func (e etcdctl) judgeElection() {
	ada := e.start("elect-1", "elect chief ada")
	checkEqual("elect chooses the first candidate", ada.waitForLines(2)[1], "ada")
	observer := e.start("elect-observer", "elect --listen chief")
	observer.waitForLines(2)
	bob := e.start("elect-2", "elect chief bob")
	queue := e.waitForKeys("chief/", 2)
	e.restart(e.leader())
	checkEqual("elect keeps its choice after the leader is killed", words(bob.lines()...), "")

	ada.stop(syscall.SIGINT)
	checkEqual("elect chooses the next when the first resigns", bob.waitForLines(2)[1], "bob")
	checkEqual("elect --listen sees both", words(observer.waitForLines(4)...),
		words(queue[0], "ada", queue[1], "bob"))
	observer.stop(syscall.SIGKILL)
	bob.stop(syscall.SIGINT)
}

// restart kills a member, and starts it again when the others serve without it.
func (e etcdctl) restart(m *member) {
	m.kill()
	e.others(m)[0].waitForRevision(1)
	m.start()
	for _, m := range e.members {
		m.waitForRevision(1)
	}
}

// waitForKeys returns them in the order of their creation.
func (e etcdctl) waitForKeys(prefix string, count int) (keys []string) {
	waitFor(fmt.Sprint(count, " keys under ", prefix), func() bool {
		keys = strings.Fields(e.says("get --prefix --keys-only --sort-by CREATE " + prefix))
		return len(keys) == count
	})
	return keys
}

func (e etcdctl) expect(arguments, expected string) {
	checkEqual(arguments, e.says(arguments), expected)
}

func (e etcdctl) expectPart(arguments, part string) {
	found := e.says(arguments)
	check(arguments+": "+part, strings.Contains(found, part), found)
}

// says returns the output and any error, on one line.
func (e etcdctl) says(arguments string) string {
	return e.reads("", arguments)
}

func (e etcdctl) reads(input, arguments string) string {
	output, err := run(input, e.commandLine(arguments)...)
	if err != nil {
		return words(output, err.Error())
	}
	return words(output)
}

func (e etcdctl) start(name, arguments string) *process {
	return start(e.path(name), e.commandLine(arguments)...)
}

func (e etcdctl) commandLine(arguments string) []string {
	timeout := patience.String()
	return append([]string{"target/tools/bin/etcdctl", "--endpoints", strings.Join(e.endpoints(), ","),
		"--dial-timeout", timeout, "--command-timeout", timeout}, strings.Fields(arguments)...)
}

// words joins texts, with one space for any white space.
func words(texts ...string) string {
	return strings.Join(strings.Fields(strings.Join(texts, " ")), " ")
}
