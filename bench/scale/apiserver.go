// A real kube-apiserver, which KUBE_APISERVER names, on three members.

package main

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/encoding/protowire"
)

// One in so many Pods has a label, so that a short answer shows that the API server's cache is filled.
const sampleOneIn = 1000

func field(number protowire.Number, parts ...string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), strings.Join(parts, "")))
}

// A Pod in the API server's encoding. Most of its bytes are one annotation, which is cheap to decode.
func putPod(i int) etcd.Op {
	namespace, name, _ := strings.Cut(strings.TrimPrefix(podKey(i), podPrefix), "/")
	metadata := field(1, field(1, name), field(3, namespace), field(5, fmt.Sprintf("00000000-0000-0000-0000-%012d", i)),
		field(11, field(1, "sample"), field(2, fmt.Sprint(i%sampleOneIn == 0))),
		field(12, field(1, "filler"), field(2, strings.Repeat("x", podBytes-170))))
	spec := field(2, field(2, field(1, "main"), field(2, "image")))
	return etcd.OpPut(podKey(i), "k8s\x00"+field(1, field(1, "v1"), field(2, "Pod"))+field(2, metadata, spec))
}

func (c *cluster) startAPIServer() (stop func()) {
	key := x509.MarshalPKCS1PrivateKey(must(rsa.GenerateKey(rand.Reader, 2048)))
	check(os.WriteFile(top+"/accounts.key", pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: key}), 0600))
	check(os.WriteFile(top+"/tokens", []byte("bench,bench,1,system:masters\n"), 0600))
	var urls []string
	for _, m := range c.members {
		urls = append(urls, m.clientURL)
	}
	server := exec.Command(os.Getenv("KUBE_APISERVER"), "--etcd-servers="+strings.Join(urls, ","), "--cert-dir="+top,
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
		"--service-cluster-ip-range=10.8.0.0/24", "--token-auth-file="+top+"/tokens", "--service-account-issuer=https://127.0.0.1",
		"--service-account-key-file="+top+"/accounts.key", "--service-account-signing-key-file="+top+"/accounts.key",
		// These plugins would keep a second copy of all Pods, which they get from the API server itself.
		"--disable-admission-plugins=PodSecurity,ResourceQuota")
	server.Stderr = must(os.OpenFile(top+"/apiserver.log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0600))
	server.SysProcAttr = ownSession
	check(server.Start())
	return func() { server.Process.Kill(); server.Wait() }
}

var apiClient = http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}

// Empty if there is no answer.
func askAPIServer(path string) string {
	request := must(http.NewRequest("GET", "https://127.0.0.1:6443"+path, nil))
	request.Header.Set("Authorization", "Bearer bench")
	answer, err := apiClient.Do(request)
	if err != nil {
		return ""
	}
	defer answer.Body.Close()
	body, _ := io.ReadAll(answer.Body)
	return string(body)
}

// Only the cache answers such a list, and it refuses until it has all Pods.
func awaitSamples(count int) {
	for strings.Count(askAPIServer("/api/v1/pods?resourceVersion=0&labelSelector=sample%3Dtrue"), `"sample":"true"`) != count {
		time.Sleep(250 * time.Millisecond)
	}
}

var ourAPIServerSeconds float64 // Coracle runs first

// Kubernetes' published limit of Pods. It needs 10 GB of memory and limit=1500.
func apiserver() {
	samples := int(option("pods", 150000)) / sampleOneIn
	mb := float64(samples*sampleOneIn*podBytes) / 1e6
	c := newCluster(3, 2+3*mb/1000, false)
	defer c.end()
	c.restart(syscall.SIGTERM, (*disk).mountDirectly)
	leader, _ := c.roles()
	fillWith(leader.Client, samples*sampleOneIn, podBytes, putPod)
	for _, m := range c.members {
		m.await()
		m.capMemory(option("cap", 3000))
	}
	load := func() (took float64, stop func()) {
		begin := time.Now()
		stop = c.startAPIServer()
		awaitSamples(samples)
		return since(begin), stop
	}
	c.setDisks(chosenSpeed(ordinary))
	start := c.reboot(syscall.SIGTERM)
	took, stop := load()
	cold := start + took
	say("from the reboot until the API server has all Pods: %.1f s", cold)
	for _, m := range c.members {
		say("a member: %v; %s", m.disk.counts, m.groupMemory())
	}
	stop()
	c.setDisks(speed{})
	warm, stop := load()
	defer stop()
	floor := mb / chosenSpeed(ordinary).mbs
	say("on running members with unlimited disks: %.1f s; reading the values in a row takes %.1f s", warm, floor)
	goal(cold-warm < 2*floor, "the store adds at most twice the time to read it")
	if who == "coracle" {
		ourAPIServerSeconds = cold
	} else if cold < ourAPIServerSeconds {
		missed = append(missed, "the API server has all Pods sooner than on etcd")
	}
	c.setDisks(chosenSpeed(ordinary))
	c.killLeaders(samples)
}

// Each member is killed as the leader, because any of them may serve the watch.
func (c *cluster) killLeaders(samples int) {
	for i, m := range c.members {
		if leader, _ := c.roles(); leader != m {
			must(leader.MoveLeader(within(60), m.status().Header.MemberId))
		}
		m.stop(syscall.SIGKILL)
		survivor := c.members[(i+1)%len(c.members)]
		survivor.await()
		fillWith(survivor.Client, 1, podBytes, func(int) etcd.Op { return putPod((samples + i) * sampleOneIn) })
		awaitSamples(samples + i + 1)
		m.disk.speed = speed{}
		m.start("existing")
		m.await()
		m.disk.speed = survivor.disk.speed
	}
	lists := regexp.MustCompile(`watch_cache_initializations_total{.*resource="pods"} \d+`).FindString(askAPIServer("/metrics"))
	say("after three killed leaders: %s", lists)
	goal(strings.HasSuffix(lists, " 1"), "a killed leader causes no second list")
}
