package main

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	kubernetesTools = "target/tools/kubernetes/bin/"
	configMaps      = 30
)

// An unchanged kube-apiserver that keeps its objects in a cluster.
type kubernetes struct {
	*cluster
	server  *process
	kubectl []string
}

func judgeKubernetes(judged system) {
	k := startKubernetes(startCluster(judged, noOptions))
	defer k.close()
	k.create("namespace demo")
	k.create("configmap setting-1 --from-literal=number=1")
	watch := start(k.path("watch"), k.commandLine("get configmaps --watch --output-watch-events "+
		"--no-headers -o custom-columns=TYPE:.type,NAME:.object.metadata.name")...)
	watch.waitForLines(1)

	fmt.Printf("kubectl watches, and creates %d ConfigMaps\n", configMaps)
	written, expected := make(chan struct{}), []string{"ADDED setting-1"}
	go func() {
		defer close(written)
		for number := 2; number <= configMaps; number++ {
			k.create(fmt.Sprintf("configmap setting-%d --from-literal=number=%d", number, number))
			expected = append(expected, fmt.Sprint("ADDED setting-", number))
		}
	}()
	watch.waitForLines(configMaps / 3)
	leader := k.leader()
	leader.kill()
	killedAt, seen := time.Now(), len(watch.lines())
	fmt.Printf("killed the leader, %s, after %d of them\n", filepath.Base(leader.directory), seen)
	// The next one may have been committed before.
	watch.waitForLines(min(seen+2, configMaps))
	fmt.Printf("two more have arrived %.1f s later; %s leads\n", time.Since(killedAt).Seconds(),
		filepath.Base(k.leader().directory))
	<-written
	check("the leader was killed while kubectl wrote", seen < configMaps-1, fmt.Sprint(seen))

	k.says(`patch configmap setting-1 -p {"data":{"number":"one"}}`)
	k.says("delete configmap setting-2")
	expected = append(expected, "MODIFIED setting-1", "DELETED setting-2")
	checkEqual("one unbroken watch has shown each change once, in order",
		words(watch.waitForLines(len(expected))...), words(expected...))
	watch.stop(syscall.SIGKILL)
	listed := strings.Fields(k.says("get configmaps -o name --chunk-size 7"))
	checkEqual("a list in pages has every ConfigMap", fmt.Sprint(len(listed)), fmt.Sprint(configMaps-1))
	checkEqual("an update is read back",
		k.says("get configmap setting-1 -o jsonpath={.data.number}"), "one")

	k.server.stop(syscall.SIGKILL)
	leader.start()
	leader.waitForRevision(1)
	checkEqual("the killed member has caught up, and has them too",
		fmt.Sprint(countLocally(leader, "/registry/configmaps/demo/")), fmt.Sprint(configMaps-1))
	fmt.Printf("it holds %d objects of Kubernetes\n", countLocally(leader, "/registry/"))
}

func startKubernetes(c *cluster) kubernetes {
	key := x509.MarshalPKCS1PrivateKey(value(rsa.GenerateKey(rand.Reader, 2048)))
	keyFile, tokenFile, token := c.path("accounts.key"), c.path("tokens.csv"), rand.Text()
	must(os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: key}), 0o600))
	must(os.WriteFile(tokenFile, []byte(token+",admin,admin,system:masters\n"), 0o600))
	address := c.reserveAddress()
	host, port, _ := strings.Cut(address, ":")

	fmt.Println("starting kube-apiserver of", words(value(run("", kubernetesTools+"kube-apiserver", "--version"))))
	k := kubernetes{cluster: c}
	k.server = start(c.path("kube-apiserver"), kubernetesTools+"kube-apiserver",
		"--etcd-servers=http://"+strings.Join(c.endpoints(), ",http://"),
		"--bind-address="+host, "--secure-port="+port, "--cert-dir="+c.path("certificates"),
		// The service `kubernetes` cannot have a loopback address as its endpoint.
		"--advertise-address="+host, "--endpoint-reconciler-type=none",
		"--service-cluster-ip-range=10.0.0.0/24", "--token-auth-file="+tokenFile,
		"--authorization-mode=RBAC", "--service-account-issuer=https://kubernetes.default.svc",
		"--service-account-key-file="+keyFile, "--service-account-signing-key-file="+keyFile)
	k.kubectl = []string{kubernetesTools + "kubectl", "--kubeconfig=" + os.DevNull,
		"--cache-dir=" + c.path("kubectl"), "--server=https://" + address, "--token=" + token,
		"--certificate-authority=" + c.path("certificates/apiserver.crt"), "--namespace=demo"}
	waitFor("kube-apiserver is ready", func() bool {
		k.server.requireAlive()
		_, err := run("", k.commandLine("get --raw /readyz")...)
		return err == nil
	})
	return k
}

// create repeats a call that fails, as a controller would. Its first attempt may have succeeded.
func (k kubernetes) create(arguments string) {
	isRepeated := false
	waitFor("kubectl create "+arguments, func() bool {
		_, err := run("", k.commandLine("create "+arguments)...)
		if err == nil || isRepeated && strings.Contains(err.Error(), "already exists") {
			return true
		}
		fmt.Printf("repeating kubectl create %s: %s\n", arguments, words(err.Error()))
		isRepeated = true
		return false
	})
}

func (k kubernetes) says(arguments string) string {
	return value(run("", k.commandLine(arguments)...))
}

func (k kubernetes) commandLine(arguments string) []string {
	return slices.Concat(k.kubectl, strings.Fields(arguments))
}

func countLocally(m *member, prefix string) int64 {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return value(m.client.Get(ctx, prefix,
		clientv3.WithPrefix(), clientv3.WithCountOnly(), clientv3.WithSerializable())).Count
}
