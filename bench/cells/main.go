// Cells measures what each operation costs two implementations of etcd, in short alternating turns.
//
//	cells [-rows REGEXP] [-seed N] [-turns N] [-bystander] OURS THEIRS
//
// OURS and THEIRS are JSON objects with the paths of their programs, by the names that ../sweep.py gives.
// It prints one line of JSON for each row, which ../sweep.py turns into a table. Answers of unary
// calls are counted and not decoded, so that the elapsed time is the server's and the transport's.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

var (
	rowsFlag  = flag.String("rows", "", "only the rows that match")
	turnsFlag = flag.Int("turns", 4, "turns of each side")
	turnFlag  = flag.Duration("turn", 40*time.Millisecond, "CPU time of the slower side's turn")
	byFlag    = flag.Bool("bystander", false, "also time another client's small reads; its CPU is then included")
	callsFlag = flag.String("calls", "", "be the Go twin of ../library_calls.c, at this endpoint")
	seedFlag  = flag.Int64("seed", 1, "varies the sizes, and the order of the keys")
	wanted    *regexp.Regexp
	ctx       = context.Background()
	lastPort  atomic.Int32
	scratch   string
)

// A row ends after one turn if that took this much CPU time for each of -turns.
const longTurn = 250 * time.Millisecond

func must[T any](v T, err error) T { check(err); return v }
func check(err error) {
	if err != nil {
		panic(err)
	}
}

// address is a free one below the ephemeral ports, which a client's connection could take meanwhile.
func address() string {
	for {
		port := 21000 + lastPort.Add(1)
		if port >= 32768 {
			panic("no free port")
		}
		if l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)); err == nil {
			l.Close()
			return l.Addr().String()
		}
	}
}

// A side is the processes of one implementation, and a client of them.
type side struct {
	bin, dir, addr string
	addrs, env     []string
	programs       map[string]string
	ours, theirs   *side
	all, measured  []*exec.Cmd
	measuredLock   sync.Mutex    // against observe
	exited         time.Duration // the CPU time of measured processes that have exited
	cli            *clientv3.Client
	closers        []func()
	num            map[string]int64
	obj            map[string]any
	web            *http.Client
}

func (s *side) spawn(args ...string) *exec.Cmd {
	return s.launch(exec.Command(s.bin, args...))
}

func awaitPort(addr string) {
	for range 1000 {
		if c, err := net.Dial("tcp", addr); err == nil {
			c.Close()
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
	panic("nothing listens at " + addr)
}

func (s *side) members(n int, scheme string, flags ...string) {
	var peers, cluster []string
	for i := range n {
		s.addrs = append(s.addrs, address())
		peers = append(peers, "http://"+address())
		cluster = append(cluster, fmt.Sprintf("m%d=%s", i, peers[i]))
	}
	for i := range n {
		url := scheme + "://" + s.addrs[i]
		s.measured = append(s.measured, s.spawn(append([]string{"--name", fmt.Sprint("m", i), "--data-dir", fmt.Sprint("data", i),
			"--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", peers[i],
			"--initial-advertise-peer-urls", peers[i], "--initial-cluster", strings.Join(cluster, ",")}, flags...)...))
	}
	s.addr = s.addrs[0]
	awaitPort(s.addr)
}

func (s *side) dial(c clientv3.Config) *clientv3.Client {
	if c.Endpoints == nil {
		c.Endpoints = []string{s.addr}
	}
	c.Logger, c.DialTimeout, c.MaxCallSendMsgSize = zap.NewNop(), 20*time.Second, 64<<20
	cli := must(clientv3.New(c))
	s.closers = append(s.closers, func() { cli.Close() })
	return cli
}

func (s *side) plain(n int, flags ...string) {
	s.members(n, "http", flags...)
	s.cli = s.dial(clientv3.Config{})
	s.awaitLeader()
}

func (s *side) awaitLeader() {
	var err error
	for range 100 {
		c, cancel := context.WithTimeout(ctx, time.Second)
		_, err = s.cli.Put(c, "/one", "value")
		cancel()
		if err == nil {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	panic(err)
}

func (s *side) next(name string) int64 { s.num[name]++; return s.num[name] }

func (s *side) cpu() time.Duration {
	sum := s.exited
	for _, c := range s.measured {
		var t unix.Timespec
		check(unix.ClockGettime(int32(^c.Process.Pid<<3|2), &t))
		sum += time.Duration(t.Nano())
	}
	return sum
}

// memoryOf includes the children, in which a drill works.
func memoryOf(pid string) (sum int64) {
	text, _ := os.ReadFile("/proc/" + pid + "/status")
	if _, rest, ok := strings.Cut(string(text), "RssAnon:"); ok {
		sum = must(strconv.ParseInt(strings.Fields(rest)[0], 10, 64)) << 10
	}
	children, _ := os.ReadFile("/proc/" + pid + "/task/" + pid + "/children")
	for child := range strings.FieldsSeq(string(children)) {
		sum += memoryOf(child)
	}
	return sum
}

func (s *side) memory() (sum int64) {
	s.measuredLock.Lock()
	defer s.measuredLock.Unlock()
	for _, c := range s.measured {
		sum += memoryOf(strconv.Itoa(c.Process.Pid))
	}
	return sum
}

// busy tells a server that waits for a core or the disk from one that has nothing to do.
func (s *side) busy() bool {
	for _, c := range s.measured {
		for _, name := range must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", c.Process.Pid))) {
			if text, _ := os.ReadFile(name); strings.Contains(string(text), ") R ") || strings.Contains(string(text), ") D ") {
				return true
			}
		}
	}
	return false
}

// settle waits for the work that a write leaves behind: both servers flush after 100 ms.
func (s *side) settle() {
	if len(s.measured) == 0 {
		return
	}
	time.Sleep(90 * time.Millisecond)
	for range 200 {
		before := s.cpu()
		time.Sleep(40 * time.Millisecond)
		if s.cpu()-before < 1500*time.Microsecond && !s.busy() {
			return
		}
	}
}

type counting struct{}

func (counting) Name() string { return "proto" }
func (counting) Marshal(v any) (mem.BufferSlice, error) {
	b, err := proto.Marshal(v.(proto.Message))
	return mem.BufferSlice{mem.SliceBuffer(b)}, err
}
func (counting) Unmarshal(b mem.BufferSlice, v any) error { *v.(*int) += b.Len(); return nil }

var counted = []grpc.CallOption{grpc.ForceCodecV2(counting{}), grpc.MaxCallRecvMsgSize(1 << 30), grpc.WaitForReady(true)}

func invoke(conn *grpc.ClientConn, method string, req proto.Message, more ...grpc.CallOption) (n int) {
	c, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	check(conn.Invoke(c, "/etcdserverpb."+method, req, &n, append(more, counted...)...))
	return n
}

func (s *side) call(method string, req proto.Message, more ...grpc.CallOption) int {
	return invoke(s.cli.ActiveConnection(), method, req, more...)
}

func (s *side) drain(method string, req proto.Message) (n int) {
	c, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	st := must(s.cli.ActiveConnection().NewStream(c, &grpc.StreamDesc{ServerStreams: true}, "/etcdserverpb."+method, counted...))
	check(st.SendMsg(req))
	check(st.CloseSend())
	for {
		if err := st.RecvMsg(&n); err == io.EOF {
			return n
		} else {
			check(err)
		}
	}
}

func (s *side) rev() int64 { return must(s.cli.Get(ctx, "/one")).Header.Revision }

func parallel(n, workers int, f func(i int)) {
	var wg sync.WaitGroup
	var next atomic.Int64
	var failure atomic.Value
	for range workers {
		wg.Go(func() {
			defer func() {
				if r := recover(); r != nil {
					failure.Store(fmt.Sprint(r))
				}
			}()
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				f(i)
			}
		})
	}
	wg.Wait()
	if r := failure.Load(); r != nil {
		panic(r)
	}
}

// Letters and digits at random: they compress by about a quarter.
var noise = func() []byte {
	r, b := rand.New(rand.NewSource(1)), make([]byte, 4<<20)
	for i := range b {
		b[i] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"[r.Intn(62)]
	}
	return b
}()

// vary moves a size by up to a fifth, so that nobody tunes to one input. Equal sizes stay equal.
func vary(n int) int {
	mixed := (uint64(*seedFlag)*0x9e3779b97f4a7c15 + uint64(n)) * 0xbf58476d1ce4e5b9
	return n * (800 + int(mixed>>32%401)) / 1000
}

func value(i, size int) []byte {
	size = vary(size)
	at := i * 104729 % (len(noise) - size)
	return noise[at : at+size]
}
func key(prefix string, i int) []byte { return fmt.Appendf(nil, "%s%08d", prefix, i) }
func end(prefix string) []byte        { return []byte(clientv3.GetPrefixRangeEnd(prefix)) }

// fill writes keys in a scattered order, the same on both sides. From 10,000 on, n varies.
func (s *side) fill(prefix string, n, size int, lease int64) {
	if n >= 10000 {
		n = vary(n)
	}
	order := rand.New(rand.NewSource(*seedFlag + int64(n))).Perm(n)
	each := max(1, min(128, 1<<20/(size+len(prefix)+30)))
	parallel((n+each-1)/each, 8, func(t int) {
		var ops []*pb.RequestOp
		for _, i := range order[t*each : min(n, t*each+each)] {
			ops = append(ops, putOp(&pb.PutRequest{Key: key(prefix, i), Value: value(i, size), Lease: lease}))
		}
		s.call("KV/Txn", &pb.TxnRequest{Success: ops})
	})
}

// A rig is a group of rows on one pair of sides. Its steps run only if a later row is wanted.
type rig struct {
	name    string
	sides   [2]*side
	pending []func(*side)
	broken  any
}

func (g *rig) step(f func(*side)) { g.pending = append(g.pending, f) }

type row struct {
	prepare func(*side) // before each turn; a turn is then one call
	op      func(*side) int
	after   func(*side) // at the end of the row
	floor   bool        // etcd has no such operation, so their side does the least that it could take
}

func (g *rig) row(name string, op func(*side) int) { g.run(name, row{op: op}) }
func (g *rig) once(name string, prepare func(*side), op func(*side) int) {
	g.run(name, row{prepare: prepare, op: op})
}
func (g *rig) unary(name, method string, req proto.Message, more ...grpc.CallOption) {
	g.row(name, func(s *side) int { return s.call(method, req, more...) })
}

type result struct {
	Name      string     `json:"name"`
	Error     string     `json:"error,omitempty"`
	CPU       [2]float64 `json:"cpu"`
	Elapsed   [2]float64 `json:"elapsed"`
	Memory    [2]int64   `json:"memory"`
	Answer    [2]int     `json:"answer"`
	Turns     []float64  `json:"turns"`
	Bystander [2]float64 `json:"bystander"`
	Floor     bool       `json:"floor"`
}

func (g *rig) both(f func(*side)) { parallel(2, 2, func(i int) { f(g.sides[i]) }) }

func (g *rig) run(name string, r row) {
	out := result{Name: g.name + "/" + name, Floor: r.floor}
	if !wanted.MatchString(out.Name) {
		return
	}
	defer func() {
		if e := recover(); e != nil {
			out.Error = fmt.Sprint(e)
		}
		check(json.NewEncoder(os.Stdout).Encode(out))
	}()
	if g.broken != nil {
		panic(g.broken)
	}
	if len(g.pending) > 0 {
		g.broken = "the group could not be set up"
		for _, f := range g.pending {
			g.both(f)
		}
		g.pending, g.broken = nil, nil
		g.both((*side).settle)
	}
	if r.after != nil {
		defer g.both(r.after)
	}
	calls, turns := 1, *turnsFlag
	if r.prepare == nil {
		// A busy machine stretches the elapsed time, so a turn is measured in CPU time, within bounds.
		var slowest time.Duration
		for _, s := range g.sides {
			r.op(s)
			start, cpu, n := time.Now(), s.cpu(), time.Duration(0)
			for ; n == 0 || time.Since(start) < *turnFlag/2; n++ {
				r.op(s)
			}
			slowest = max(slowest, (s.cpu()-cpu)/n, time.Since(start)/n/3)
		}
		calls = max(1, int(*turnFlag/slowest))
		if slowest > 5**turnFlag {
			turns = max(2, turns/2)
		}
		g.both((*side).settle)
	} else {
		turns = max(2, turns/2)
	}
	var cpu, elapsed, waits [2][]float64
	var began [2]time.Duration
	closeTurn := func(i int) { cpu[i] = append(cpu[i], (g.sides[i].cpu()-began[i]).Seconds()/float64(calls)) }
	for t := 0; t < turns; t++ {
		if r.prepare != nil {
			g.both(func(s *side) { r.prepare(s); s.settle() })
		}
		for i, s := range g.sides {
			if r.prepare == nil && t > 0 {
				closeTurn(i) // what a turn leaves behind is done during the other side's
			}
			stop := s.observe(&out.Memory[i], &waits[i])
			began[i] = s.cpu()
			for range calls {
				start := time.Now()
				out.Answer[i] = r.op(s)
				elapsed[i] = append(elapsed[i], time.Since(start).Seconds())
			}
			stop()
		}
		if r.prepare != nil || t == turns-1 {
			g.both(func(s *side) { s.settle(); closeTurn(slices.Index(g.sides[:], s)) })
		}
		if r.prepare != nil && cpu[0][t]+cpu[1][t] > (time.Duration(*turnsFlag)*longTurn).Seconds() {
			turns = t + 1
		}
	}
	for i := range 2 {
		for _, c := range cpu[i] {
			out.CPU[i] += c / float64(turns)
		}
		slices.Sort(elapsed[i])
		out.Elapsed[i] = elapsed[i][(len(elapsed[i])-1)/2]
		if slices.Sort(waits[i]); len(waits[i]) > 0 {
			out.Bystander[i] = waits[i][(len(waits[i])-1)/2]
		}
	}
	for t := range turns {
		out.Turns = append(out.Turns, cpu[0][t]/cpu[1][t])
	}
}

// observe samples the memory during a turn, and with -bystander the longest wait of another client.
func (s *side) observe(peak *int64, waits *[]float64) (stop func()) {
	var wg sync.WaitGroup
	done := make(chan bool)
	every := func(d time.Duration, f func()) {
		for {
			f()
			select {
			case <-done:
				f()
				return
			case <-time.After(d):
			}
		}
	}
	wg.Go(func() { every(10*time.Millisecond, func() { *peak = max(*peak, s.memory()) }) })
	if *byFlag && s.cli != nil {
		if s.obj["bystander"] == nil {
			s.obj["bystander"] = s.dial(clientv3.Config{})
		}
		other, longest := s.obj["bystander"].(*clientv3.Client), 0.0
		other.Get(ctx, "/one")
		wg.Go(func() {
			every(time.Millisecond, func() {
				start := time.Now()
				other.Get(ctx, "/one")
				longest = max(longest, time.Since(start).Seconds())
			})
			*waits = append(*waits, longest)
		})
	}
	return func() { close(done); wg.Wait() }
}

func play(name string, programs [2]map[string]string, f func(*rig)) {
	g := &rig{name: name}
	for i, paths := range programs {
		g.sides[i] = &side{bin: paths["etcd"], programs: paths, dir: must(os.MkdirTemp(scratch, name)), num: map[string]int64{}, obj: map[string]any{},
			web: &http.Client{Timeout: 5 * time.Minute, Transport: &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 200}}}
	}
	for _, s := range g.sides {
		s.ours, s.theirs = g.sides[0], g.sides[1]
	}
	f(g)
	for _, s := range g.sides {
		for _, c := range s.all {
			c.Process.Kill()
			c.Wait()
		}
		for _, c := range s.closers {
			c()
		}
		os.RemoveAll(s.dir)
	}
}

func main() {
	flag.Parse()
	if *callsFlag != "" {
		serveCalls(*callsFlag)
		return
	}
	if flag.NArg() != 2 {
		fmt.Fprintln(os.Stderr, "usage: cells [flags] OURS THEIRS")
		os.Exit(2)
	}
	wanted = regexp.MustCompile(*rowsFlag)
	smallPut.Value = value(0, 256)
	scratch = must(os.MkdirTemp("", "cells"))
	defer os.RemoveAll(scratch)
	var programs [2]map[string]string
	for i := range programs {
		check(json.Unmarshal([]byte(flag.Arg(i)), &programs[i]))
	}
	for _, group := range groups() {
		play(group.name, programs, group.rows)
	}
}

type group struct {
	name string
	rows func(*rig)
}

func groups() []group {
	return []group{{"range", ranges}, {"history", history}, {"txn", txns}, {"delete", deletes}, {"big", bigValues},
		{"upkeep", upkeep}, {"lease", leases}, {"lock", locks}, {"watch", watches}, {"three", three},
		{"auth", logins("")}, {"jwt-RS256", logins("RS256")}, {"jwt-ES256", logins("ES256")},
		{"tls-rsa", handshakes("rsa", false)}, {"tls-ecdsa", handshakes("ecdsa", false)},
		{"mtls-rsa", handshakes("rsa", true)}, {"mtls-ecdsa", handshakes("ecdsa", true)},
		{"http", web}, {"v2", v2}, {"grpc-proxy", proxies("grpc-proxy")}, {"gateway", proxies("gateway")},
		{"threads", threads}, {"cold", cold}, {"library", library}, {"etcdctl", shortCommands}, {"etcdctl-v2", v2Commands},
		{"output-small", output(smallValues)}, {"output-large", output(largeValues)},
		{"files-small", files(smallValues)}, {"files-large", files(largeValues)},
		{"backup-small", backups(smallValues)}, {"backup-large", backups(largeValues)}}
}
