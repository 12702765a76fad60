package main

import (
	"context"
	"crypto/tls"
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
	// Clients reach the members through gateways: processes that use `Store::connect`, with TLS.
	libraftClient system = "libraft-connect"
	// With TLS for its peers and its clients.
	etcdTLS system = "etcd-tls"
)

const example = "target/etcd/release/libraft-etcd"

func (s system) isEtcd() bool { return s == etcd || s == etcdTLS }

// Three processes, each of which syncs its log. Both systems have their default election timeout
// of one second.
type cluster struct {
	system  system
	folder  string
	members []*member
	// Only for libraftClient. Each has begun with the member of the same index, and is never killed.
	gateways []*member
	sockets  []int
	// For all endpoints.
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

// More options for a member, by the system and the member's directory. That of a gateway is empty.
type options func(system, string) []string

func noOptions(system, string) []string { return nil }

// startCluster returns when each member serves linearizable reads.
func startCluster(of system, more options) *cluster {
	must(os.MkdirAll("target/tmp", 0o755))
	folder := value(filepath.Abs(value(os.MkdirTemp("target/tmp", string(of)+"-"))))
	c := &cluster{system: of, folder: folder, failedBefore: failed}
	peers := []string{c.reserveAddress(), c.reserveAddress(), c.reserveAddress()}
	// The members get only the cluster's key, and the gateways only the client's.
	var withClusterKey, withClientKey []string
	if of == libraftClient {
		keys := strings.Fields(value(run("", example, "--generate-keys")))
		withClusterKey, withClientKey = []string{"env", keys[0]}, []string{"env", keys[1]}
	}
	for index := range peers {
		m := c.newMember("member-", index)
		m.words = slices.Concat(withClusterKey, c.commandLine(m, index, peers), more(of, m.directory))
		m.start()
		c.members = append(c.members, m)
	}
	for _, m := range c.members {
		m.waitForRevision(1)
	}
	if of == libraftClient {
		for index, peer := range peers {
			g := c.newMember("gateway-", index)
			words := []string{example, "--connect", peer, "--clients", g.endpoint}
			g.words = slices.Concat(withClientKey, words, more(of, ""))
			g.start()
			g.waitForRevision(1)
			c.gateways = append(c.gateways, g)
		}
	}
	c.client = c.connect(c.endpoints()...)
	return c
}

func (c *cluster) newMember(prefix string, index int) *member {
	m := &member{directory: c.path(fmt.Sprint(prefix, index+1)), endpoint: c.reserveAddress()}
	m.client = c.connect(m.endpoint)
	return m
}

func (c *cluster) commandLine(m *member, index int, peers []string) []string {
	if !c.system.isEtcd() {
		words := []string{example, "--node", fmt.Sprint(index + 1),
			"--directory", m.directory, "--clients", m.endpoint}
		if *onDisk {
			words = append(words, "--store-directory", m.directory+".store")
		}
		for other, peer := range peers {
			words = append(words, "--member", fmt.Sprintf("%d=%s", other+1, peer))
		}
		return words
	}
	var all, more []string
	scheme := "http://"
	if c.system == etcdTLS {
		scheme = "https://"
		// If HTTP shares the port, gRPC with TLS takes a slower path.
		more = []string{"--auto-tls", "--peer-auto-tls",
			"--listen-client-http-urls", scheme + c.reserveAddress()}
	}
	for other, peer := range peers {
		all = append(all, fmt.Sprintf("node-%d=%s", other+1, scheme+peer))
	}
	clients, peer := scheme+m.endpoint, scheme+peers[index]
	return append([]string{"target/tools/bin/etcd", "--name", fmt.Sprint("node-", index+1),
		"--data-dir", m.directory, "--initial-cluster", strings.Join(all, ","),
		"--listen-client-urls", clients, "--advertise-client-urls", clients,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--log-level", "error"},
		more...)
}

func (c *cluster) connect(endpoints ...string) *clientv3.Client {
	// By default, a client waits for a second and more before it tries a member again.
	soon := backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1, MaxDelay: time.Second}
	parameters := grpc.ConnectParams{Backoff: soon, MinConnectTimeout: patience}
	config := clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithConnectParams(parameters)}}
	if c.system == etcdTLS {
		// Each member has signed its own certificate.
		config.TLS = &tls.Config{InsecureSkipVerify: true}
	}
	return value(clientv3.New(config))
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

// endpoints returns where the workloads go: to the gateways, if there are any.
func (c *cluster) endpoints() (endpoints []string) {
	servers := c.members
	if c.gateways != nil {
		servers = c.gateways
	}
	for _, m := range servers {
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
	for _, m := range slices.Concat(c.members, c.gateways) {
		m.client.Close()
	}
	for _, g := range c.gateways {
		g.kill()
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
