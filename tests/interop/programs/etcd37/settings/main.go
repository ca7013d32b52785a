// Says what etcd makes of its settings, for many spellings in one process. It calls the code with
// which etcd starts, up to the point where a port or a data directory would be opened.
//
// Each line of the input is {"args": [...], "environment": [...]}. Each line of the output is
// {"refused": REASON}, or the value of every setting by the name of its flag. For some refusals
// etcd ends the process, and there is no answer.
package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"
	_ "unsafe" // for go:linkname

	"go.uber.org/zap"

	"go.etcd.io/etcd/client/pkg/v3/logutil"
	"go.etcd.io/etcd/client/pkg/v3/tlsutil"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/pkg/v3/featuregate"
	"go.etcd.io/etcd/server/v3/embed"
	_ "go.etcd.io/etcd/server/v3/etcdmain"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
)

// The first fields of etcdmain's config, which is not exported.
type config struct {
	embed.Config
	flags *flag.FlagSet
}

//go:linkname newConfig go.etcd.io/etcd/server/v3/etcdmain.newConfig
func newConfig() *config

//go:linkname parse go.etcd.io/etcd/server/v3/etcdmain.(*config).parse
func parse(c *config, args []string) error

//go:linkname parseRetention go.etcd.io/etcd/server/v3/embed.parseCompactionRetention
func parseRetention(mode, retention string) (time.Duration, error)

type meaning map[string]any

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func texts(urls []url.URL) []string {
	return types.URLs(urls).StringSlice()
}

// The values of the flags that point into the configuration, which a file fills too.
func plainValues(c *config) meaning {
	m := meaning{}
	c.flags.VisitAll(func(f *flag.Flag) {
		if getter, ok := f.Value.(flag.Getter); ok {
			m[f.Name] = getter.Get()
		}
	})
	return m
}

func otherValues(c *config) meaning {
	discovery := c.DiscoveryCfg
	gates := []string{}
	for gate := range c.ServerFeatureGate.(featuregate.MutableFeatureGate).GetAll() {
		if c.ServerFeatureGate.Enabled(gate) {
			gates = append(gates, string(gate))
		}
	}
	return meaning{
		"listen-peer-urls":                     texts(c.ListenPeerUrls),
		"listen-client-urls":                   texts(c.ListenClientUrls),
		"listen-client-http-urls":              texts(c.ListenClientHttpUrls),
		"listen-metrics-urls":                  texts(c.ListenMetricsUrls),
		"initial-advertise-peer-urls":          texts(c.AdvertisePeerUrls),
		"advertise-client-urls":                texts(c.AdvertiseClientUrls),
		"initial-cluster-state":                c.ClusterState,
		"max-concurrent-streams":               c.MaxConcurrentStreams,
		"cors":                                 slices.Collect(maps.Keys(c.CORS)),
		"host-whitelist":                       slices.Collect(maps.Keys(c.HostWhitelist)),
		"cipher-suites":                        c.CipherSuites,
		"log-outputs":                          c.LogOutputs,
		"log-level":                            logutil.ConvertToZapLevel(c.LogLevel).String(),
		"client-cert-allowed-hostname":         c.ClientTLSInfo.AllowedHostnames,
		"client-cert-allowed-cn":               c.ClientTLSInfo.AllowedCNs,
		"peer-cert-allowed-hostname":           c.PeerTLSInfo.AllowedHostnames,
		"peer-cert-allowed-cn":                 c.PeerTLSInfo.AllowedCNs,
		"metrics-skip-client-san-verification": c.ClientTLSInfo.SkipClientSANVerify,
		"discovery-endpoints":                  discovery.Endpoints,
		"discovery-insecure-transport":         discovery.Secure.InsecureTransport,
		"discovery-insecure-skip-tls-verify":   discovery.Secure.InsecureSkipVerify,
		"discovery-cert":                       discovery.Secure.Cert,
		"discovery-key":                        discovery.Secure.Key,
		"discovery-cacert":                     discovery.Secure.Cacert,
		"discovery-user":                       discovery.Auth.Username,
		"discovery-password":                   discovery.Auth.Password,
		"feature-gates":                        gates,
	}
}

// What etcd derives or checks later in its start.
func derivedValues(c *config) meaning {
	m := meaning{"initial-cluster": ""}
	must(tlsutil.GetCipherSuites(c.CipherSuites))
	must(0, membership.ValidateMaxLearnerConfig(c.MaxLearners, nil, false))
	if c.AutoCompactionRetention == "" {
		c.AutoCompactionRetention = "0"
	}
	m["auto-compaction-retention"] = must(parseRetention(c.AutoCompactionMode, c.AutoCompactionRetention))
	if c.Dir == "" {
		m["data-dir"] = c.Name + ".etcd"
	}
	if c.DNSCluster == "" && len(c.DiscoveryCfg.Endpoints) == 0 {
		members := must(types.NewURLsMap(c.InitialCluster))
		cluster := must(membership.NewClusterFromURLsMap(zap.NewNop(), c.InitialClusterToken, members))
		m["initial-cluster"] = members.String()
		m["cluster-id"] = uint64(cluster.ID())
	}
	addresses := []string{}
	for _, u := range c.ListenClientUrls {
		addresses = append(addresses, u.Host+u.Path)
	}
	m["client-addresses"] = addresses
	return m
}

func read(args, environment []string) (m meaning) {
	defer func() {
		if reason := recover(); reason != nil {
			m = meaning{"refused": fmt.Sprint(reason)}
		}
	}()
	os.Clearenv()
	for _, pair := range environment {
		name, value, _ := strings.Cut(pair, "=")
		must(0, os.Setenv(name, value))
	}
	c := newConfig()
	defaultCluster := c.InitialCluster
	c.flags.Init("etcd", flag.PanicOnError)
	c.flags.SetOutput(io.Discard)
	must(0, parse(c, args))
	_, _ = c.UpdateDefaultClusterFromName(defaultCluster) // etcd goes on without a default route
	m = plainValues(c)
	maps.Copy(m, otherValues(c))
	maps.Copy(m, derivedValues(c))
	return m
}

func main() {
	in, out := json.NewDecoder(bufio.NewReader(os.Stdin)), json.NewEncoder(os.Stdout)
	os.Stdout = os.Stderr // --log-outputs=stdout must not write between the answers
	for in.More() {
		var spelling struct{ Args, Environment []string }
		must(0, in.Decode(&spelling))
		must(0, out.Encode(read(spelling.Args, spelling.Environment)))
	}
}
