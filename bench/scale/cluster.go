// Members on loopback, each with a modelled disk.

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

type member struct {
	*etcd.Client
	name, clientURL, listenURL, peerURL string
	program                             string
	group                               string // the folder of its control group, if it has one
	disk                                *disk
	process                             *exec.Cmd
	cluster                             *cluster
}

type cluster struct {
	members []*member
	relayed bool // the peers talk through relays that delay by rttMs
	rttMs   float64
	linkMBs float64 // of each connection between peers, in each direction; 0: no limit
	clients []*etcd.Client
}

// Linux shares the processors among sessions, and members and disks stand for separate machines.
var ownSession = &syscall.SysProcAttr{Setsid: true}

var nextPort = 12000

// Adds a member with a disk of that size, without starting it.
func (c *cluster) add(gb float64) *member {
	url := func() string { nextPort++; return fmt.Sprint("http://127.0.0.1:", nextPort) }
	m := &member{name: fmt.Sprint(who, nextPort), clientURL: url(), listenURL: url(), program: program, cluster: c}
	m.peerURL, m.disk = m.listenURL, newDisk(top+"/"+m.name, gb)
	if c.relayed {
		m.peerURL = url()
		c.relay(m.peerURL, m.listenURL)
	}
	m.Client = m.connect()
	c.members = append(c.members, m)
	return m
}

func (m *member) connect() *etcd.Client {
	often := backoff.Config{BaseDelay: seconds(.05), Multiplier: 1, MaxDelay: seconds(.05)}
	soon := grpc.ConnectParams{Backoff: often, MinConnectTimeout: time.Minute}
	client := must(etcd.New(etcd.Config{Endpoints: []string{m.clientURL}, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithConnectParams(soon)}}))
	m.cluster.clients = append(m.cluster.clients, client)
	return client
}

func (m *member) start(state string) {
	var all []string
	for _, other := range m.cluster.members {
		all = append(all, other.name+"="+other.peerURL)
	}
	m.process = exec.Command(m.program, "--name="+m.name, "--data-dir="+m.disk.folder+"/data",
		"--listen-client-urls="+m.clientURL, "--advertise-client-urls="+m.clientURL, "--listen-peer-urls="+m.listenURL,
		"--initial-advertise-peer-urls="+m.peerURL, "--initial-cluster="+strings.Join(all, ","),
		"--initial-cluster-state="+state, "--quota-backend-bytes=68719476736",
		"--warning-apply-duration=1m", "--warning-unary-request-duration=1m")
	if m.group != "" {
		m.process = exec.Command("sh", append([]string{"-c", `echo $$ > "$0" && exec "$@"`, m.group + "/cgroup.procs"}, m.process.Args...)...)
	}
	log := must(os.OpenFile(m.disk.folder+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0600))
	m.process.Stdout, m.process.Stderr = log, log
	m.process.SysProcAttr = ownSession
	check(m.process.Start())
}

func (m *member) logged(text string) int {
	return strings.Count(string(must(os.ReadFile(m.disk.folder+".log"))), text)
}

func (m *member) servesWithin(ctx context.Context) bool {
	for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		if _, err := m.Get(within(1), "x"); err == nil {
			return true
		}
	}
	return false
}

func (m *member) await() {
	if !m.servesWithin(within(200)) {
		check(fmt.Errorf("%s does not serve after 200 s; %v", m.name, m.disk.counts))
	}
}

func (m *member) stop(how syscall.Signal) {
	m.process.Process.Signal(how)
	m.process.Wait()
}

func (m *member) status() *etcd.StatusResponse { return must(m.Status(within(60), m.clientURL)) }

func (m *member) cpu() float64 {
	words := strings.Fields(string(must(os.ReadFile(fmt.Sprintf("/proc/%d/stat", m.process.Process.Pid)))))
	return float64(must(strconv.Atoi(words[13]))+must(strconv.Atoi(words[14]))) / 100
}

func (m *member) memoryMB() int {
	found := regexp.MustCompile(`RssAnon:\s+(\d+)`).FindSubmatch(must(os.ReadFile(fmt.Sprintf("/proc/%d/status", m.process.Process.Pid))))
	if found == nil {
		return -1
	}
	return must(strconv.Atoi(string(found[1]))) / 1000
}

func newCluster(size int, gb float64, relayed bool) *cluster {
	c := &cluster{relayed: relayed}
	for range size {
		c.add(gb)
	}
	for _, m := range c.members {
		m.start("new")
	}
	for _, m := range c.members {
		m.await()
	}
	return c
}

func (c *cluster) roles() (leader, follower *member) {
	for range 100 {
		for i, m := range c.members {
			if s := m.status(); s.Leader == s.Header.MemberId {
				return m, c.members[(i+1)%len(c.members)]
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
	check(fmt.Errorf("no leader"))
	return
}

func (c *cluster) setDisks(s speed) {
	for _, m := range c.members {
		m.disk.speed = s
	}
}

func (c *cluster) end() {
	c.setDisks(speed{})
	for _, client := range c.clients {
		client.Close()
	}
	for _, m := range c.members {
		m.stop(syscall.SIGKILL)
		m.disk.end()
	}
}

// Leaves the first segment of Coracle's log, which alone is not written ahead.
func (c *cluster) age() {
	leader, _ := c.roles()
	for range 2 {
		fill(leader.Client, 900, 10000, podKey)
		time.Sleep(3 * time.Second)
	}
	for _, m := range c.members {
		m.disk.settled()
	}
}
