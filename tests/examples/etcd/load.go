package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// The same as in examples/etcd/src/bench.rs.
const (
	keyCount   = 100_000
	inFlight   = 1024
	watchers   = 10_000
	contenders = 8
)

var payload = strings.Repeat("v", 256)

// The measurements of examples/etcd/src/bench.rs, through etcd's client.
var clientMeasurements = map[string]func(*member) float64{
	"puts":         putsPerSecond,
	"watched-puts": watchedPutsPerSecond,
	"put": func(m *member) float64 {
		return medianMs(func(number int64) { put(m, number) })
	},
	"get": func(m *member) float64 {
		put(m, 0)
		return medianMs(func(int64) { value(m.client.Get(context.Background(), key(0))) })
	},
	"lock":     handoverMs,
	"snapshot": longestPutDuringSnapshotMs,
}

func key(number int64) string {
	return fmt.Sprintf("keys/%011d", number*7919%keyCount)
}

func put(m *member, number int64) {
	value(m.client.Put(context.Background(), key(number), payload))
}

func putsPerSecond(m *member) float64 {
	var count atomic.Int64
	begin := time.Now()
	inParallel(inFlight, func() {
		for isRunning(begin) {
			put(m, count.Add(1))
		}
	})
	return float64(count.Load()) / time.Since(begin).Seconds()
}

func watchedPutsPerSecond(m *member) float64 {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	// etcd's own client would wait for each watch before it creates the next.
	stream := value(pb.NewWatchClient(m.client.ActiveConnection()).Watch(ctx))
	go func() {
		for number := range int64(watchers) {
			create := &pb.WatchCreateRequest{Key: []byte(key(number) + "/other")}
			must(stream.Send(&pb.WatchRequest{
				RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}))
		}
	}()
	for range watchers {
		if response := value(stream.Recv()); !response.Created || response.Canceled {
			fatal("a watch was not created: %s", response)
		}
	}
	return putsPerSecond(m)
}

func medianMs(call func(int64)) float64 {
	var samples []float64
	for begin := time.Now(); isRunning(begin); {
		called := time.Now()
		call(int64(len(samples)))
		samples = append(samples, msSince(called))
	}
	return median(samples)
}

// From the holder's call of Unlock until the next holder's Lock returns.
func handoverMs(m *member) float64 {
	var guard sync.Mutex
	var released time.Time
	var samples []float64
	ctx, begin := context.Background(), time.Now()
	inParallel(contenders, func() {
		session := value(concurrency.NewSession(m.client))
		defer session.Close()
		for lock := concurrency.NewMutex(session, "lock"); isRunning(begin); {
			must(lock.Lock(ctx))
			guard.Lock()
			if !released.IsZero() {
				samples = append(samples, msSince(released))
			}
			released = time.Now()
			guard.Unlock()
			must(lock.Unlock(ctx))
		}
	})
	return median(samples)
}

// etcd keeps its state in a file. Its snapshot is a copy of that file, which a client receives.
func longestPutDuringSnapshotMs(m *member) (longest float64) {
	var isTaken atomic.Bool
	go func() {
		snapshot := value(m.client.SnapshotWithVersion(context.Background())).Snapshot
		defer snapshot.Close()
		value(io.Copy(io.Discard, snapshot))
		isTaken.Store(true)
	}()
	for number := int64(0); !isTaken.Load(); number++ {
		called := time.Now()
		put(m, number)
		longest = max(longest, msSince(called))
	}
	return longest
}

// fill puts keys of 16 bytes with values of 100, in transactions of 125.
func fill(m *member) {
	const batch = 125
	var next atomic.Int64
	inParallel(8, func() {
		for end := next.Add(batch); end-batch < int64(*keys); end = next.Add(batch) {
			var puts []clientv3.Op
			for number := end - batch; number < min(end, int64(*keys)); number++ {
				puts = append(puts, clientv3.OpPut(fmt.Sprintf("fill/%011d", number), payload[:100]))
			}
			value(m.client.Txn(context.Background()).Then(puts...).Commit())
		}
	})
	m.waitForRevision(int64(*keys / batch))
}

func inParallel(count int, work func()) {
	var running sync.WaitGroup
	for range count {
		running.Go(work)
	}
	running.Wait()
}

func isRunning(begin time.Time) bool {
	return time.Since(begin).Seconds() < *seconds
}

func msSince(moment time.Time) float64 {
	return time.Since(moment).Seconds() * 1000
}
