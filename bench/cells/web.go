package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

type object = map[string]any

func (s *side) open(method, path string, body []byte, headers ...string) *http.Response {
	req := must(http.NewRequest(method, "http://"+s.addr+path, bytes.NewReader(body)))
	if strings.HasPrefix(path, "/v2") {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	r := must(s.web.Do(req))
	if r.StatusCode > 201 {
		text, _ := io.ReadAll(r.Body)
		panic(fmt.Sprintf("%s: %s %.200s", s.bin, r.Status, text))
	}
	return r
}

func (s *side) http(method, path string, body []byte, headers ...string) int {
	r := s.open(method, path, body, headers...)
	defer r.Body.Close()
	return int(must(io.Copy(io.Discard, r.Body)))
}

func web(g *rig) {
	g.step(func(s *side) {
		s.plain(1)
		s.fill("/a/", 20000, 256, 0)
		s.fill("/s/", 100, 256, 0)
		s.fill("/b/", 10, 1000000, 0)
		s.num["lease"] = s.grant(3000)
	})
	g.row("gRPC: a new connection for a get", func(s *side) int { return freshCall(s.addr, nil) })
	post := func(name, path string, body object, headers ...string) {
		text := must(json.Marshal(body))
		g.row("JSON: "+name, func(s *side) int { return s.http("POST", "/v3/"+path, text, headers...) })
	}
	list := func(p string) object { return object{"key": []byte(p), "range_end": end(p)} }
	post("small get", "kv/range", object{"key": one.Key})
	post("a new connection for a get", "kv/range", object{"key": one.Key}, "Connection", "close")
	post("small put", "kv/put", object{"key": smallPut.Key, "value": smallPut.Value})
	post("get 1 MB", "kv/range", object{"key": key("/b/", 0)})
	post("put 100 KB", "kv/put", object{"key": []byte("/k"), "value": value(0, 100000)})
	post("put 1 MB", "kv/put", object{"key": []byte("/k"), "value": value(0, 1000000)})
	post("list 100 keys", "kv/range", list("/s/"))
	post("list 20k keys", "kv/range", list("/a/"))
	post("list 10 x 1 MB", "kv/range", list("/b/"))
	post("128 puts", "kv/txn", object{"success": many(128, func(i int) object { return object{"request_put": object{"key": key("/p/", i), "value": value(i, 256)}} })})
	post("Status", "maintenance/status", object{})
	g.row("JSON: keepalive", func(s *side) int {
		return s.http("POST", "/v3/lease/keepalive", fmt.Appendf(nil, `{"ID":"%d"}`, s.num["lease"]))
	})
	readEvents := func(lines *bufio.Reader, n int) {
		for n > 0 {
			n -= bytes.Count(must(lines.ReadBytes('\n')), []byte(`"kv"`))
		}
	}
	for _, c := range []struct {
		name, prefix string
		events       int
	}{{"20k events", "/a/", vary(20000)}, {"10 x 1 MB", "/b/", 10}} {
		g.row("JSON: watch, replay "+c.name, func(s *side) int {
			create := list(c.prefix)
			create["start_revision"] = 1
			r := s.open("POST", "/v3/watch", must(json.Marshal(object{"create_request": create})))
			defer r.Body.Close()
			readEvents(bufio.NewReaderSize(r.Body, 1<<20), c.events)
			return 0
		})
	}
	g.row("JSON: watch, an event to 50 streams", func(s *side) int {
		if s.obj["streams"] == nil {
			s.obj["streams"] = many(50, func(int) *bufio.Reader {
				lines := bufio.NewReader(s.open("POST", "/v3/watch", must(json.Marshal(object{"create_request": list("/w")}))).Body)
				must(lines.ReadBytes('\n'))
				return lines
			})
		}
		s.call("KV/Put", &pb.PutRequest{Key: []byte("/w"), Value: smallPut.Value})
		for _, lines := range s.obj["streams"].([]*bufio.Reader) {
			readEvents(lines, 1)
		}
		return 0
	})
	for _, page := range []string{"/metrics", "/health", "/readyz", "/livez", "/version"} {
		g.row(page, func(s *side) int { return s.http("GET", page, nil) })
	}
	g.row("/metrics, gzip", func(s *side) int { return s.http("GET", "/metrics", nil, "Accept-Encoding", "gzip") })
}

func form(size int) []byte { return append([]byte("value="), value(0, size)...) }

func (s *side) fillV2(dir string, n int) {
	parallel(n, 50, func(i int) { s.http("PUT", fmt.Sprintf("/v2/keys/%s/%d/k%d", dir, i%100, i), form(100)) })
}

func (s *side) startV2() {
	s.bin = s.programs["etcd-v2"]
	s.members(1, "http", "--enable-v2")
	time.Sleep(1500 * time.Millisecond)
	s.http("PUT", "/v2/keys/one", form(100))
	s.http("PUT", "/v2/keys/large", form(100000))
	s.http("PUT", "/v2/keys/a/b/c/d/e/f/g/h", form(100))
	s.fillV2("tree", 10000)
}

func v2(g *rig) {
	g.step((*side).startV2)
	add := func(name, method, path string, body []byte) {
		g.row(name, func(s *side) int { return s.http(method, "/v2/"+path, body) })
	}
	add("get", "GET", "keys/one", nil)
	add("get, quorum", "GET", "keys/one?quorum=true", nil)
	add("get, 8 deep", "GET", "keys/a/b/c/d/e/f/g/h", nil)
	add("get 100 KB", "GET", "keys/large", nil)
	add("list 100 keys", "GET", "keys/tree/5", nil)
	add("list 100 folders of 100 keys, not recursive", "GET", "keys/tree", nil)
	add("list 10k keys", "GET", "keys/tree?recursive=true", nil)
	add("list 10k keys, sorted", "GET", "keys/tree?recursive=true&sorted=true", nil)
	add("set", "PUT", "keys/one", form(100))
	add("set, 8 deep", "PUT", "keys/a/b/c/d/e/f/g/h", form(100))
	add("set with a TTL", "PUT", "keys/ttl?ttl=600", form(100))
	add("refresh a TTL", "PUT", "keys/one?ttl=600&refresh=true&prevExist=true", nil)
	add("compare and swap", "PUT", "keys/one?prevValue="+string(value(0, 100)), form(100))
	add("append in order", "POST", "keys/queue", form(100))
	g.row("1,000 sets, 50 at once", func(s *side) int { s.fillV2("tree", 1000); return 0 })
	g.row("an event to 50 waiting watchers", func(s *side) int {
		waiting := many(50, func(int) *http.Response { return s.open("GET", "/v2/keys/w?wait=true", nil) })
		s.http("PUT", "/v2/keys/w", form(100))
		for _, r := range waiting {
			io.Copy(io.Discard, r.Body)
			r.Body.Close()
		}
		return 0
	})
	g.step(func(s *side) {
		r := s.open("PUT", "/v2/keys/mark", form(1))
		s.obj["index"] = r.Header.Get("X-Etcd-Index")
		r.Body.Close()
		s.fillV2("tree", 900)
		s.http("PUT", "/v2/keys/late/k", form(100))
	})
	g.row("wait from 900 changes ago", func(s *side) int {
		return s.http("GET", fmt.Sprint("/v2/keys/late?wait=true&recursive=true&waitIndex=", s.obj["index"]), nil)
	})
	g.once("delete a folder of 5,000 keys", func(s *side) { s.fillV2("gone", 5000) },
		func(s *side) int { return s.http("DELETE", "/v2/keys/gone?recursive=true", nil) })
	add("set 100 KB", "PUT", "keys/large", form(100000))
	add("members", "GET", "members", nil)
	add("stats/store", "GET", "stats/store", nil)
	for _, n := range []int{100, 1000} {
		g.step(func(s *side) {
			for s.num["waiting"] < int64(n) {
				r := s.open("GET", fmt.Sprint("/v2/keys/idle/", s.next("waiting"), "?wait=true"), nil)
				s.closers = append(s.closers, func() { r.Body.Close() })
			}
		})
		add(fmt.Sprintf("set, beside %d idle watchers of other keys", n), "PUT", "keys/one", form(100))
		g.row(fmt.Sprintf("200 sets, 50 at once, beside %d idle watchers", n), func(s *side) int { s.fillV2("tree", 200); return 0 })
	}
}
