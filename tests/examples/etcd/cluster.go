package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

type system string

const (
	libraft system = "libraft"
	etcd    system = "etcd"
)

// Three processes, each of which syncs its log. Both systems have their default election timeout
// of one second.
type cluster struct {
	system  system
	folder  string
	members []*member
	sockets []int
	// For all members.
	client       *clientv3.Client
	failedBefore int
}

type member struct {
	*process // nil while the member is down
	words    []string
	// Its data. The other files have this name and an extension.
	directory string
	endpoint  string
	client    *clientv3.Client
}

// More options for a member, by the system and the member's directory.
type options func(system, string) []string

func noOptions(system, string) []string { return nil }

// startCluster returns when each member serves linearizable reads.
func startCluster(of system, more options) *cluster {
	must(os.MkdirAll("target/tmp", 0o755))
	folder := value(filepath.Abs(value(os.MkdirTemp("target/tmp", string(of)+"-"))))
	c := &cluster{system: of, folder: folder, failedBefore: failed}
	peers := []string{c.reserveAddress(), c.reserveAddress(), c.reserveAddress()}
	for index := range peers {
		m := &member{directory: c.path(fmt.Sprint("member-", index+1)), endpoint: c.reserveAddress()}
		m.words = append(commandLine(of, m, index, peers), more(of, m.directory)...)
		m.start()
		m.client = connect(m.endpoint)
		c.members = append(c.members, m)
	}
	c.client = connect(c.endpoints()...)
	for _, m := range c.members {
		m.waitForRevision(1)
	}
	return c
}

func commandLine(of system, m *member, index int, peers []string) []string {
	if of == libraft {
		words := []string{"target/etcd/release/libraft-etcd", "--node", fmt.Sprint(index + 1),
			"--directory", m.directory, "--clients", m.endpoint}
		for other, peer := range peers {
			words = append(words, "--member", fmt.Sprintf("%d=%s", other+1, peer))
		}
		return words
	}
	var all []string
	for other, peer := range peers {
		all = append(all, fmt.Sprintf("node-%d=http://%s", other+1, peer))
	}
	clients, peer := "http://"+m.endpoint, "http://"+peers[index]
	return []string{"target/tools/bin/etcd", "--name", fmt.Sprint("node-", index+1),
		"--data-dir", m.directory, "--initial-cluster", strings.Join(all, ","),
		"--listen-client-urls", clients, "--advertise-client-urls", clients,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--log-level", "error"}
}

func connect(endpoints ...string) *clientv3.Client {
	// By default, a client waits for a second and more before it tries a member again.
	soon := backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1, MaxDelay: time.Second}
	parameters := grpc.ConnectParams{Backoff: soon, MinConnectTimeout: patience}
	return value(clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithConnectParams(parameters)}}))
}

// reserveAddress holds a port with a socket that does not listen, also while its server is down.
func (c *cluster) reserveAddress() string {
	socket := value(syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0))
	c.sockets = append(c.sockets, socket)
	must(syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	must(syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	return fmt.Sprint("127.0.0.1:", value(syscall.Getsockname(socket)).(*syscall.SockaddrInet4).Port)
}

func (c *cluster) path(name string) string {
	return filepath.Join(c.folder, name)
}

func (c *cluster) endpoints() (endpoints []string) {
	for _, m := range c.members {
		endpoints = append(endpoints, m.endpoint)
	}
	return endpoints
}

func (c *cluster) others(than *member) []*member {
	return slices.DeleteFunc(slices.Clone(c.members), func(m *member) bool { return m == than })
}

func (c *cluster) leader() (leader *member) {
	waitFor("an election", func() bool {
		for _, m := range c.members {
			if m.process == nil {
				continue
			}
			m.requireAlive()
			status, err := attempt(func(ctx context.Context) (*clientv3.StatusResponse, error) {
				return m.client.Status(ctx, m.endpoint)
			})
			if err == nil && status.Leader == status.Header.MemberId {
				leader = m
				return true
			}
		}
		return false
	})
	return leader
}

func (c *cluster) killAll() {
	for _, m := range c.members {
		if m.process != nil {
			m.kill()
		}
	}
}

// close deletes the folder, unless a check has failed since the start.
func (c *cluster) close() {
	c.client.Close()
	for _, m := range c.members {
		m.client.Close()
	}
	c.killAll()
	for _, socket := range c.sockets {
		must(syscall.Close(socket))
	}
	if failed > c.failedBefore {
		fmt.Println("the data and the logs are kept in", c.folder)
		return
	}
	must(os.RemoveAll(c.folder))
}

func (m *member) start() {
	m.process = start(m.directory, m.words...)
}

func (m *member) kill() {
	m.stop(syscall.SIGKILL)
	m.process = nil
}

// waitForRevision returns the revision of the first linearizable read that has reached `least`.
func (m *member) waitForRevision(least int64) (revision int64) {
	waitFor(fmt.Sprintf("%s reaches revision %d", m.directory, least), func() bool {
		m.requireAlive()
		response, err := attempt(func(ctx context.Context) (*clientv3.GetResponse, error) {
			return m.client.Get(ctx, "revision")
		})
		if err == nil {
			revision = response.Header.Revision
		}
		return revision >= least
	})
	return revision
}

// attempt makes a call that its caller repeats if it takes too long.
func attempt[T any](call func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	return call(ctx)
}
