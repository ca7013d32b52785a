// Measures Coracle beside etcd on slow disks, on long links, with large stores and under overload.
//
//	scale CORACLE ETCD EXPERIMENT [name=number ...]
//
// CORACLE and ETCD are the two servers; "-" leaves one out. bench/scale.sh builds and runs this program.
package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

var experiments = map[string]func(){
	"churn": churn,
	"join":  join,
	"large": large,
	"save":  save,
	"tail":  tail,
	"wear":  wear,

	"lists":     coldLists,
	"watch":     coldWatch,
	"recovery":  recovery,
	"apiserver": apiserver,

	"burst":      burst,
	"congestion": congestion,
	"narrow":     narrow,
	"links":      links,
	"overload":   overload,
	"reads":      reads,
	"syncs":      syncs,
}

var (
	top          string   // the folder for disk images and logs
	program, who string   // the server under test, and its name in the output
	missed       []string // goals
	firstMounts  *os.File // the mount namespace in which the user started this program
)

func check(err error) {
	if err != nil {
		_, file, line, _ := runtime.Caller(1)
		fmt.Printf("SET-UP FAILED at %s:%d: %v\n", file, line, err)
		os.Exit(2)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		_, file, line, _ := runtime.Caller(1)
		check(fmt.Errorf("%s:%d: %w", file, line, err))
	}
	return value
}

func run(words ...string) {
	if out, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
		check(fmt.Errorf("%v: %s", words, out))
	}
}

// The number that the command line gives as name=number.
func option(name string, usual float64) float64 {
	for _, word := range os.Args[4:] {
		if text, ok := strings.CutPrefix(word, name+"="); ok {
			return must(strconv.ParseFloat(text, 64))
		}
	}
	return usual
}

func say(format string, values ...any) { fmt.Printf(who+": "+format+"\n", values...) }

// Only Coracle is held to the goals.
func goal(met bool, text string) {
	if !met && who == "coracle" && !slices.Contains(missed, text) {
		missed = append(missed, text)
	}
}

func seconds(s float64) time.Duration { return time.Duration(s * 1e9) }
func since(t time.Time) float64       { return time.Since(t).Seconds() }

// Runs this program again in new namespaces, so that no mount, port or process outlives it.
func enterNamespaces() {
	runtime.LockOSThread()
	folder := must(os.MkdirTemp("", "scale."))
	inner := exec.Command("unshare", append([]string{"-n", "-m", "-p", "-f", "--kill-child", "--mount-proc",
		must(os.Executable())}, os.Args[1:]...)...)
	inner.Env = append(os.Environ(), "SCALE_TOP="+folder)
	inner.Stdout, inner.Stderr = os.Stdout, os.Stderr
	inner.ExtraFiles = []*os.File{must(os.Open("/proc/self/ns/mnt"))}
	inner.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	inner.Run()
	top = folder
	removeGroups()
	if option("logs", 0) == 0 {
		os.RemoveAll(folder)
	} else {
		fmt.Fprintln(os.Stderr, "logs:", folder)
	}
	os.Exit(inner.ProcessState.ExitCode())
}

func main() {
	if len(os.Args) == 2 && os.Args[1] == "serve-disk" {
		serveDisk()
		return
	}
	if len(os.Args) < 4 || experiments[os.Args[3]] == nil {
		check(fmt.Errorf("usage: bench/scale.sh %v [name=number ...]", slices.Sorted(maps.Keys(experiments))))
	}
	if top = os.Getenv("SCALE_TOP"); top == "" {
		enterNamespaces()
	}
	firstMounts = os.NewFile(3, "mounts")
	time.AfterFunc(seconds(option("limit", 460)), func() { check(fmt.Errorf("out of time; raise limit=")) })
	run("ip", "link", "set", "lo", "up")
	for i, name := range []string{"coracle", "etcd"} {
		if who, program = name, os.Args[1+i]; program != "-" {
			experiments[os.Args[3]]()
		}
	}
	if len(missed) > 0 {
		fmt.Println("MISSED:", strings.Join(missed, "; "))
		os.Exit(1)
	}
	fmt.Println("no goal missed")
}

func within(s float64) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), seconds(s))
	context.AfterFunc(ctx, cancel)
	return ctx
}

// Up to a millisecond late.
func sleepUntil(due time.Time) { time.Sleep(time.Until(due)) }
